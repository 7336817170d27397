"""What pyproject.toml cannot say: the commit in the version, and the machine code that `make wheel` adds."""

import json
import os
import shutil
from pathlib import Path
from runpy import run_path
from tempfile import TemporaryDirectory

from setuptools import setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

module = run_path("kvbench/revision.py")
revision = module["revision"]()


def write_revision(root: str) -> None:
    Path(root, "kvbench", module["FILE_NAME"]).write_text(json.dumps(revision._asdict()))


class BuildPackage(build_py):
    def run(self) -> None:
        super().run()
        if not self.editable_mode:
            write_revision(self.build_lib)
            if kernels := os.environ.get("KVBENCH_WHEEL_KERNELS"):
                shutil.copytree(kernels, Path(self.build_lib, "kvbench", "_kernels"))


class BuildSources(sdist):
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        write_revision(base_dir)


# setuptools never empties its build folder, so modules that were renamed since would be packed too.
with TemporaryDirectory(prefix="kvbench-build-") as build_folder:
    setup(
        version=run_path("kvbench/__init__.py")["__version__"] + revision.local_version,
        cmdclass={"build_py": BuildPackage, "sdist": BuildSources},
        options={"build": {"build_base": build_folder}},
    )
