"""Tables of the bundled workloads and studies, the server settings and the columns of result files."""

from kvbench.artifact import schema
from kvbench.config.study import load_study, packaged_studies
from kvbench.config.workload import load_workload
from kvbench.config.workload_files import packaged_workloads
from kvbench.manual.markdown import table
from kvbench.targets import servers


def settings_table() -> str:
    """The flags that ``snapshots=`` and ``fsync=`` become."""
    header, *settings = servers.settings_table()
    rows = [
        (target, f"`{option}`", f"`{flags}`" if flags.startswith("-") else flags, cost)
        for target, option, flags, cost in settings
    ]
    return table(header, rows)


def workloads_table() -> str:
    """The bundled workloads and their questions."""
    rows = [(f"`{name}`", load_workload(name).question) for name in packaged_workloads()]
    return table(("workload", "question"), rows)


def studies_table() -> str:
    """The bundled studies and their questions."""
    rows = [(f"[{name}](../analysis/{name}/README.md)", load_study(name).question) for name in packaged_studies()]
    return table(("study", "question"), rows)


def columns_tables() -> str:
    """A section for each tabular file of an artifact."""
    times = {
        schema.time_column("TIME", name): (kind, unit, f"{meaning}; TIME is one of {', '.join(schema.TIMES)}")
        for name, (kind, unit, meaning) in schema.TIME_COLUMNS.items()
    }
    files = {
        schema.INTERVALS: {**schema.INTERVAL_COLUMNS, **times},
        schema.RESOURCES: schema.RESOURCE_COLUMNS,
        schema.PODS: schema.POD_COLUMNS,
    }
    sections = []
    for file, columns in files.items():
        rows = [(f"`{name}`", *described) for name, described in columns.items()]
        sections.append(f"## {file}\n\n{table(('column', 'type', 'unit', 'meaning'), rows)}")
    return "\n\n".join(sections)
