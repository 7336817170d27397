"""kvbench's kernels, and which of them plain Python calls."""

import ast
from importlib import import_module

from kvbench.jit.kernels import Kernel
from kvbench.jit.sources import PACKAGE_ROOT


def is_compiled(function):
    return any(ast.unparse(mark).startswith(("kernel", "entry", "compiled_form")) for mark in function.decorator_list)


def functions():
    """Every function's syntax tree, with its module's name."""
    for path in sorted(PACKAGE_ROOT.rglob("[a-z]*.py")):
        module = ".".join(path.relative_to(PACKAGE_ROOT.parent).with_suffix("").parts)
        yield from (
            (module, node) for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.FunctionDef)
        )


def called_from_python():
    """Kernels by their names in the cache, each with a caller. ``rt``'s plain functions run only interpreted."""
    every = list(functions())
    names = {function.name for _, function in every if is_compiled(function)}
    found = {}
    for module, function in every:
        if is_compiled(function) or module.startswith("kvbench.rt."):
            continue
        for path in (ast.unparse(node.func).split(".") for node in ast.walk(function) if isinstance(node, ast.Call)):
            value = import_module(module) if path[-1] in names else None
            for name in path:
                value = getattr(value, name, None)
            if isinstance(value, Kernel):
                found[f"{value.__module__.removeprefix('kvbench.')}.{value.__name__}"] = f"{module}.{function.name}"
    return found
