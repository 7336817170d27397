"""Traces as people and spreadsheets save them: what is read, and what is refused with its line."""

import codecs
import os
from pathlib import Path

import pytest

from kvbench.config.csv_source import whole_number
from kvbench.config.pods import load_pods
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError
from kvbench.config.trace import GPU_MODEL, Trace, load_trace_workload, read_trace
from kvbench.manual import ROOT

NODES = "sn,cpu_milli,memory_mib,gpu,model\nn0,32000,262144,0,\nn1,96000,393216,8,G2\nn2,64000,262144,2,T4\n"
PODS = (
    "name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos,pod_phase,creation_time,deletion_time,scheduled_time\n"
    "p0,12000,16384,1,1000,,LS,Running,0,12537496,0\n"
    "p2,6000,12288,1,460,G2|T4,LS,Running,427061,12902960,427061\n"
    "p1,4000,8192,0,0,,BE,Pending,427060,427070,\n"
)
NODES_FILE, PODS_FILE = "openb_node_list_all_node.csv", "openb_pod_list_default.csv"


def write(folder: Path, pods: str | bytes = PODS, nodes: str | bytes = NODES) -> Path:
    for name, content in ((NODES_FILE, nodes), (PODS_FILE, pods)):
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return folder


def read(folder: Path, *settings: str) -> Trace:
    return read_trace(load_trace_workload("pods-openb", settings, str(folder)))


def test_pods_come_in_the_order_of_their_creation(tmp_path: Path) -> None:
    trace = read(write(tmp_path))
    assert trace.names == ("p0", "p1", "p2") and trace.skipped == ()
    assert [(node.node.name, node.gpus) for node in trace.nodes] == [("n0", 0), ("n1", 8), ("n2", 2)]
    assert dict(trace.nodes[1].node.resources) == {"cpu": 96_000, "memory": 384 << 30}
    assert (GPU_MODEL, "G2") in trace.nodes[1].node.labels
    first, second, third = (trace.specs[spec] for spec in trace.spec_of)
    assert (first.gpus, first.share, second.gpus, third.share) == (1, 1000, 0, 460)
    assert dict(first.pod.requests) == {"cpu": 12_000, "memory": 16 << 30}
    assert first.pod.affinity is None and third.pod.affinity is not None
    assert third.pod.affinity[0][0].values == ("G2", "T4")


@pytest.mark.parametrize(
    "saved",
    [
        codecs.BOM_UTF8 + PODS.encode(),
        PODS.encode("utf-16"),
        PODS.replace(",", "\t").encode("utf-16-le"),
        PODS.replace("\n", "\r\n").encode(),
        PODS.replace(",", ";").encode(),
        b"sep=;\r\n" + PODS.replace(",", ";").encode(),
        b'"Pods of our cluster"\n\n' + PODS.encode() + b",,,,,,,,,,\n\n",
        PODS.replace("name,cpu_milli", '"Name", CPU milli ').replace("12000", '"12000.0"').encode(),
        PODS.replace("12000", "12 000").replace("427061", "427061.00").encode(),
    ],
)
def test_the_way_in_which_a_file_was_saved_makes_no_difference(tmp_path: Path, saved: bytes) -> None:
    (tmp_path / "other").mkdir()
    expected, found = read(write(tmp_path)), read(write(tmp_path / "other", saved))
    assert found.specs == expected.specs and found.names == expected.names
    assert found.spec_of.tolist() == expected.spec_of.tolist()


@pytest.mark.parametrize(
    ("before", "after", "said"),
    [
        ("p2,6000", "p2,six", r':3: cpu_milli "six" is not a whole number; --set trace.skip_broken_rows=true'),
        ("p2,6000", "p2,", r":3: cpu_milli is empty"),
        ("p2,6000", '"p2","6,000"', r'"6,000" may be 6 or 6000: write it without separators'),
        ("427061,12902960", "4.27E+05,12902960", r"was shortened by a spreadsheet"),
        ("p2,6000", "p0,6000", r':3: "p0" also appears in line 2'),
        ("1,460", "1,4600", r"gpu_milli has to be 1 to 1,000, not 4,600"),
        ("G2|T4", "G2|T5", r'gpu_spec names "T5", which no node has; valid choices: G2, T4'),
        ("p2,6000,", "p2,6000,0,0,", r":3: has 13 values for 11 columns"),
    ],
)
def test_a_broken_row_is_named_and_the_rest_kept_on_request(tmp_path: Path, before: str, after: str, said: str) -> None:
    folder = write(tmp_path, PODS.replace(before, after))
    with pytest.raises(ConfigError, match=said):
        read(folder)
    trace = read(folder, "trace.skip_broken_rows=true")
    assert trace.names == ("p0", "p1") and len(trace.skipped) == 1 and ":3: " in trace.skipped[0]


@pytest.mark.parametrize(
    ("pods", "said"),
    [
        (PODS.replace("gpu_milli", "gpu_mili"), r':1: the column "gpu_milli" is missing; did you mean "gpu_mili"\?'),
        ("once upon a time\n", r"has no header row; the expected columns are name, cpu_milli"),
        ("", r"has no header row"),
        (PODS.split("\n")[0], r"has no pod"),
        (PODS.replace("p0", "p\u00fc").encode("latin-1"), r":2: is not UTF-8 text"),
        (PODS.replace("name,cpu_milli", "name,cpu_milli,cpu_milli"), r'has the column "cpu_milli" twice'),
    ],
)
def test_what_is_no_trace_is_refused(tmp_path: Path, pods: str | bytes, said: str) -> None:
    with pytest.raises(ConfigError, match=said):
        read(write(tmp_path, pods))


def test_a_folder_without_the_files_says_which_they_are(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=rf"has no file {NODES_FILE}: the trace's files are at github.com"):
        read(tmp_path)
    folder = write(tmp_path)
    (folder / PODS_FILE).rename(folder / "openb_pod_list_gpuspec33.csv")
    with pytest.raises(ConfigError, match=r'did you mean "openb_pod_list_gpuspec33.csv"\?; .*--set trace.pods=FILE'):
        read(folder)
    assert len(read(folder, "trace.pods=openb_pod_list_gpuspec33.csv").names) == 3
    with pytest.raises(ConfigError, match="is a file; give the folder"):
        read(folder / NODES_FILE)
    with pytest.raises(ConfigError, match="there is no such folder"):
        read(folder / "gone")
    with pytest.raises(ConfigError, match="pods-openb: needs a trace: --trace FOLDER"):
        read_trace(load_trace_workload("pods-openb"))


def test_other_commands_say_which_one_takes_a_trace() -> None:
    for load in (load_pods, load_for_run):
        with pytest.raises(ConfigError, match="kvbench schedule pods-openb --trace FOLDER"):
            load("pods-openb")
    with pytest.raises(ConfigError, match="has pods of its own"):
        load_trace_workload("pods-spread", folder="somewhere")
    with pytest.raises(ConfigError, match=r'cannot have "most-alocated"; did you mean "most-allocated"'):
        load_trace_workload("pods-openb", ("trace.policies=most-alocated",))


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("12000", 12_000), ("+5", 5), ("12000.0", 12_000), ("12000,00", 12_000), ("1,234,567", 1_234_567),
        ("12 000", 12_000), ("12\u00a0000", 12_000), ("1.2537496E+7", 12_537_496), ("0.000", 0),
    ],
)  # fmt: skip
def test_numbers_as_spreadsheets_write_them(text: str, value: int) -> None:
    assert whole_number(text) == value


@pytest.mark.parametrize("text", ["12,000", "12.000", "1.25E+07", "0.460", "12.5", "twelve", "1,23,456", "--1", "inf"])
def test_numbers_that_may_be_two_or_none_are_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^(may be|was shortened|is not)"):
        whole_number(text)


def test_the_published_trace_is_read_whole() -> None:
    samples = Path(os.environ.get("KVBENCH_SAMPLES") or ROOT.parent / "shared" / "data")
    if not (samples / "openb").is_dir():
        pytest.skip("the trace is not on this machine; KVBENCH_SAMPLES names the folder that holds openb/")
    trace = read(samples / "openb")
    assert (len(trace.nodes), len(trace.names), sum(node.gpus for node in trace.nodes)) == (1523, 8152, 6212)
    assert sum(trace.specs[spec].gpus * trace.specs[spec].share for spec in trace.spec_of) == 6_086_800


def test_gpu_models_and_creation_times_are_optional(tmp_path: Path) -> None:
    pods = "name,cpu_milli,memory_mib,num_gpu,gpu_milli\nb,1,1,2,1000\na,1,1,0,0\n"
    assert read(write(tmp_path, pods)).names == ("b", "a")
    with pytest.raises(ConfigError, match='did you mean "gpu_specs"'):
        read(write(tmp_path, PODS.replace("gpu_spec", "gpu_specs")))


@pytest.mark.parametrize("caption", ["total", "Gesamt"])
def test_a_row_of_totals_is_no_node(tmp_path: Path, caption: str) -> None:
    write(tmp_path, nodes=f"{NODES}{caption},192000,917504,10,\n")
    with pytest.raises(ConfigError, match=f':5: "{caption}" is a row of totals'):
        read(tmp_path)
    assert len(read(tmp_path, "trace.skip_broken_rows=true").nodes) == 3
    assert len(read(write(tmp_path, nodes=f"{NODES}big,192000,917504,10,T4\n")).nodes) == 4
