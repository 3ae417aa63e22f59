"""What to do about libraries that do not fit into a component."""

from collections import Counter
from collections.abc import Mapping

from manes._program.advice import NATIVE

from manes_program.outline import Import

#: Large packages whose main clients need gRPC, and so cannot work. They stay only if there is room.
DISPENSABLE = frozenset(["google-cloud-aiplatform", "langchain-google-vertexai"])
NO_ROOM = "the component has no room for the package {}, whose clients need gRPC"

_LISTED = 6


def advice(imports: list[Import], sizes: Mapping[str, int]) -> str:
    """Names the largest libraries. ``sizes`` has the bytes that each target of an import has added."""
    libraries: dict[str, Counter[str]] = {}
    unclaimed = dict(sizes)
    for each in imports:
        places = libraries.setdefault(each.module.partition(".")[0], Counter())
        places[each.place] += sum(unclaimed.pop(target, 0) for target in each.targets)
    lines = ["These add the most, each with the libraries that it is the first to import:"]
    for name, places in sorted(libraries.items(), key=lambda each: -each[1].total())[:_LISTED]:
        if mib := places.total() >> 20:
            place = places.most_common(1)[0][0] or "loaded by a framework"
            lines.append(f"{mib:5} MiB  {name} ({place})")
    lines.append(
        "Remove the imports that this agent does not need, split the program into several agents, "
        f"or {NATIVE}."
    )
    return "\n".join(lines)
