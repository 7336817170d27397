"""What a KubeSchedulerConfiguration of the user's says of choices, as options of kvbench's engines."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, TypeVar

from kvbench.config.source import ConfigError
from kvbench.kubernetes.settings import RESOURCES
from kvbench.sched.columns import Options

SCHEDULER = "default-scheduler"
"""What pods ask for that name none."""
STRATEGIES = {"LeastAllocated": False, "MostAllocated": True}
PERCENTAGE = "percentageOfNodesToScore"
Content = dict[str, Any]
Part = TypeVar("Part", list[Any], Content)


def options_in(content: Content, options: Options) -> Options:
    """``options`` with what ``content`` says in their place. Raises ConfigError for rules that the engines lack."""
    profiles = part(content, "profiles", list[Any]()) or [Content()]
    named = [each for each in profiles if isinstance(each, dict) and each.get("schedulerName", SCHEDULER) == SCHEDULER]
    if not named:
        raise ConfigError(f"the configuration has no profile {SCHEDULER}, which is the one that pods ask for: add it")
    profile = named[0]
    if lacking := [*other_rules(content, profile)]:
        raise ConfigError(
            f"the configuration sets {', '.join(lacking)}, for which kvbench cannot check the choices: leave that out,"
            " or measure this scheduler with kvbench run --target kubernetes?config=FILE"
        )
    percentage = next((each[PERCENTAGE] for each in (profile, content) if each.get(PERCENTAGE) is not None), 0)
    if type(percentage) is not int or not 0 <= percentage <= 100:
        raise ConfigError(f"the configuration's {PERCENTAGE} is {percentage}: give a whole number from 0 to 100")
    strategy = next((strategy_of(each) for each in part(profile, "pluginConfig", list[Any]()) if is_fit(each)), "")
    return replace(options, percentage=percentage, most_allocated=STRATEGIES.get(strategy, False))


def part(content: Content, name: str, empty: Part) -> Part:
    """A list or table of the configuration, ``empty`` where it is not there."""
    found = content.get(name)
    if found is None:
        return empty
    if not isinstance(found, type(empty)):
        raise ConfigError(f"the configuration's {name} is not a {'list' if isinstance(empty, list) else 'table'}")
    return found


def other_rules(content: Content, profile: Content) -> Iterator[str]:
    """What changes choices in a way that kvbench's engines do not know."""
    if content.get("extenders"):
        yield "extenders"
    # Pods do not give way here, so it does not matter what would make them.
    yield from (f"plugins.{point}" for point, those in part(profile, "plugins", Content()).items()
                if those and point != "postFilter")  # fmt: skip
    for each in part(profile, "pluginConfig", list[Any]()):
        name = each.get("name") if isinstance(each, dict) else each
        if name != "DefaultPreemption" and not (is_fit(each) and strategy_of(each) in STRATEGIES):
            yield f"pluginConfig of {name}"


def is_fit(plugin: Any) -> bool:
    """Whether these are the arguments of NodeResourcesFit."""
    return isinstance(plugin, dict) and plugin.get("name") == "NodeResourcesFit"


def strategy_of(plugin: Content) -> str:
    """By what NodeResourcesFit scores; empty where it has more arguments than kvbench knows."""
    arguments = part(plugin, "args", Content())
    strategy = part(arguments, "scoringStrategy", Content())
    if set(arguments) - {"apiVersion", "kind", "scoringStrategy"} or strategy.get("resources", RESOURCES) != RESOURCES:
        return ""
    return str(strategy.get("type", "LeastAllocated"))
