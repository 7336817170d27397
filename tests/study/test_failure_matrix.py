"""The table of failures and stores."""

import json
from dataclasses import replace
from pathlib import Path

from kvbench.artifact import schema
from kvbench.compare.comparison import of_summary
from kvbench.study import documents, pictures
from kvbench.study.findings import find
from tests.compare.test_fault_costs import cost, met
from tests.study import stored


def test_a_run_that_lost_data_is_shown_although_it_does_not_count(tmp_path: Path) -> None:
    with stored.write(tmp_path, replicates=2, picture="failures") as folder:
        for run in folder.path.glob("r0*"):
            is_lossy = run.name.startswith("r02-zookeeper")
            with (run / schema.EVENTS).open("a") as events:
                check = {"kind": schema.CHECKED, "t_ns": 0, "verdict": "violated" if is_lossy else "ok", "sentence": ""}
                print(json.dumps(check), file=events)
            manifest = json.loads((run / schema.MANIFEST).read_text())
            (run / schema.MANIFEST).write_text(json.dumps(manifest | {"exit_code": 4 * is_lossy}))
        findings = find(folder)
    runs = [
        met("etcd", 1, cost(0.1, 0), cost(1.0, 10)), met("etcd", 2, cost(0.1, 0), cost(2.0, 30)),
        met("zookeeper", 1, cost(9.0, 1500, unavailable_to_s=None)),
    ]  # fmt: skip
    findings = replace(findings, groups=(replace(findings.groups[0], comparison=of_summary({"runs": runs})),))
    ((titles, (row,)),) = documents.tables(findings)
    assert dict(zip(titles, row, strict=True)) == {
        "failure": "put",
        "etcd": "1.50 s (1.00 s to 2.00 s)\n20 failed, nothing lost",
        "zookeeper?members=3": "9.00 s or more\n1,500 failed, LOST or WRONG in 1 of 2",
    }
    assert documents.sentence(findings).startswith("4 runs, LOST or WRONG in 1 of 4.")
    assert pictures.draw(findings).startswith(b"\x89PNG")
