"""The workflows of docs/ci.md, carried out here: their own lines in a shell, local stand-ins for what a CI brings."""

import os
import re
import subprocess
import sys
from pathlib import Path

import yaml

from kvbench.cache_folder import cache_folder

PAGE = Path(__file__).resolve().parents[2] / "docs" / "ci.md"
GITHUB, GITLAB = (yaml.safe_load(text) for text in re.findall(r"^```yaml\n(.*?)^```", PAGE.read_text(), re.M | re.S))
BIN = Path(sys.executable).parent
STAND_INS = {"actions/checkout@v7", "actions/setup-python@v7", "actions/cache@v5", "actions/upload-artifact@v7"}
RATE = 200
SERVER = f"""#!/bin/sh
exec {sys.executable} {Path(__file__).with_name("throttled_server.py")} "$2" SETTINGS
"""


def git(folder, *arguments):
    command = ["git", "-C", str(folder), "-c", "user.name=t", "-c", "user.email=t@t", *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def repository(folder, speed=1.0, fail_every=0):
    """A clone with a change checked out, whose server has ``speed`` times the throughput and fails every n-th put."""
    origin = folder / "origin"
    origin.mkdir(parents=True)
    git(origin, "init", "-q", "-b", "main")
    (origin / "requirements.txt").write_text("# kvbench is there already\n")
    (origin / "server.in").write_text(SERVER)
    for settings, comment in ((f"{RATE} 0", "main"), (f"{speed * RATE:.0f} {fail_every}", "change")):
        make = f"server: # {comment}\n\tsed 's/SETTINGS/{settings}/' server.in > server\n\tchmod +x server\n"
        (origin / "Makefile").write_text(make)
        git(origin, "add", ".")
        git(origin, "commit", "-qm", comment)
        if comment == "main":
            git(origin, "checkout", "-q", "-b", "change")
    clone = folder / "clone"
    git(folder, "clone", "-q", "--branch", "change", str(origin), str(clone))
    (clone / ".kvbench").mkdir()
    (clone / ".kvbench" / "kernels").symlink_to(cache_folder() / "kernels")
    return clone


class Job:
    """One job in a clone. ``first_on_path``: a folder of programs to find before all others."""

    def __init__(self, clone, first_on_path=BIN):
        self.clone = clone
        self.environment = os.environ | {"PATH": f"{first_on_path}:{BIN}:{os.environ['PATH']}"}
        self.environment.pop("PYTHONDONTWRITEBYTECODE", None)
        self.said = ""

    def run(self, lines):
        """The exit code of a script as a CI runs it."""
        done = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", lines], cwd=self.clone, env=self.environment, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
        )  # fmt: skip
        self.said += done.stdout
        return done.returncode

    def github(self):
        """The exit code of the first step that fails, or 0."""
        job = GITHUB["jobs"]["gate"]
        self.environment |= {
            name: value.replace("${{ github.workspace }}", str(self.clone)) for name, value in job["env"].items()
        }
        self.environment |= {
            "GITHUB_BASE_REF": "main",
            "GITHUB_SHA": git(self.clone, "rev-parse", "HEAD"),
            "GITHUB_STEP_SUMMARY": str(self.clone / "step-summary.md"),
        }
        failed = 0
        for step in job["steps"]:
            if failed and step.get("if") != "${{ !cancelled() }}":
                continue
            if "run" in step:
                code = self.run(step["run"])
                failed = failed or code
            else:
                assert step["uses"] in STAND_INS
                assert step["uses"] != "actions/upload-artifact@v7" or (self.clone / step["with"]["path"]).is_dir()
        return failed

    def gitlab(self):
        """The exit code of the script."""
        job = GITLAB["gate"]
        self.environment |= {
            name: str(value).replace("$CI_PROJECT_DIR", str(self.clone)) for name, value in job["variables"].items()
        }
        self.environment |= {
            "CI_MERGE_REQUEST_DIFF_BASE_SHA": git(self.clone, "merge-base", "HEAD", "origin/main"),
            "CI_COMMIT_SHA": git(self.clone, "rev-parse", "HEAD"),
        }
        code = self.run("\n".join(job["script"]))
        assert self.run("\n".join(job["after_script"])) == 0, self.said
        kept = [*job["artifacts"]["paths"], job["artifacts"]["reports"]["junit"]]
        assert all((self.clone / path).exists() for path in kept)
        return code
