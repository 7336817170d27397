"""The live view in a terminal: the page's content without charts and buttons."""

from rich.console import Group, RenderableType
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from kvbench.live.state import Service, State
from kvbench.run.display import milliseconds


def render(state: State) -> RenderableType:
    """A headline, and a panel for each service."""
    panels = Table.grid(expand=True)
    for _ in state.services:
        panels.add_column(ratio=1)
    panels.add_row(*map(_panel, state.services))
    headline = Text(state.headline, "bold yellow" if state.mood == "fault" else "bold")
    return Group(headline, panels, Text(f"{state.target}  {state.progress}", "dim"))


def one_line(service: Service) -> str:
    """A service's state for logs and pipes."""
    nodes = ", ".join(f"{node.name} {node.role}" for node in service.nodes)
    return f"{service.name}: Healthy: {service.healthy} ({service.reason}), {_figures(service)}; {nodes}"


def _figures(service: Service) -> str:
    return f"{service.rate:,.0f} {service.unit}, p99 {milliseconds(service.p99_ms and service.p99_ms * 1e6)}"


def _panel(service: Service) -> Panel:
    colour = "green" if service.healthy else "red"
    nodes = Table.grid(padding=(0, 2))
    for node in service.nodes:
        style = "red" if not node.is_up else "bold" if node.role == "leader" else ""
        nodes.add_row(Text(node.name), Text(node.role), Text(node.detail), style=style)
    lines = Text(f"Healthy: {service.healthy}", f"bold {colour}"), Text(service.reason, "dim"), Text(_figures(service))
    return Panel(Group(*lines, nodes), title=service.name, title_align="left", border_style=colour)
