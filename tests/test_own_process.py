"""kvbench's child processes run the same kvbench."""

import subprocess

from kvbench.own_process import module_command


def test_another_checkout_in_the_current_folder_is_not_used(tmp_path, monkeypatch):
    (tmp_path / "kvbench.py").write_text("print('another one')")
    monkeypatch.chdir(tmp_path)
    assert subprocess.check_output([*module_command("kvbench"), "--version"]).startswith(b"kvbench, version")
