"""What kernels are compiled from: an import that is overlooked would leave stale code in use."""

import ast
from pathlib import Path

import pytest

from kvbench.jit.ahead import CONTROL, LOAD_ENGINE, SNAPSHOT_READER, STORE, Group
from kvbench.jit.sources import PACKAGE_ROOT, path_of, source
from tests.jit.inventory import functions, is_compiled


def imported(path):
    """The names that a file imports, in whichever way."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        if isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path} has a relative import"
            yield from (node.module, *(f"{node.module}.{each.name}" for each in node.names))


@pytest.mark.interpreted
def test_every_import_that_python_sees_is_found():
    for path in PACKAGE_ROOT.rglob("*.py"):
        module = ".".join(path.relative_to(PACKAGE_ROOT.parent).with_suffix("").parts)
        own = {name for name in imported(path) if name.startswith("kvbench.") and not name.startswith("kvbench.jit")}
        assert set(filter(path_of, own)) <= source(module).imports, f"{module}: write 'from kvbench... import ...'"


@pytest.mark.interpreted
def test_no_parameter_of_a_kernel_escapes_the_type_checker():
    parameters = [(module, f.name, each) for module, f in functions() if is_compiled(f) for each in f.args.args]
    untyped = [(module, name) for module, name, each in parameters if ast.unparse(each.annotation) == "Any"]
    assert [each for each in untyped if not each[0].startswith("kvbench.rt.compiled")] == []  # intrinsics take types


def test_the_compiled_form_of_a_module_counts_as_its_source():
    assert "kvbench.rt.compiled.buffer" in source("kvbench.rt.buffer").imports


@pytest.mark.parametrize("group", [CONTROL, LOAD_ENGINE, SNAPSHOT_READER, STORE], ids=lambda group: str(group.what))
def test_groups_name_functions_that_are_there(group: Group) -> None:
    """They are named by text, which no tool follows when a module gets another name."""
    tree = ast.parse((PACKAGE_ROOT / Path(*group.module.split("."))).with_suffix(".py").read_text())
    assert group.function in [node.name for node in tree.body if isinstance(node, ast.FunctionDef)]
