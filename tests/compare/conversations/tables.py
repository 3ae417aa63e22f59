"""The results as Markdown."""

from dataclasses import dataclass

from contestants import Run


@dataclass
class Row:
    work: str
    measured: str
    reference: str
    #: A ratio, a count or an amount: the figure that the target is about.
    result: str
    target: str
    is_met: bool


def line(*cells: str) -> str:
    return "| " + " | ".join(" ".join(cell.replace("|", "/").split()) for cell in cells) + " |"


def print_table(title: str, columns: list[str], rows: list[list[str]]) -> None:
    print(f"\n{title}\n", line(*columns), "|---" * len(columns) + "|", *(line(*row) for row in rows), sep="\n")


def figures(run: Run) -> list[str]:
    if not run.wall_s:
        return ["-"] * 7
    return [
        f"{run.wall_s:.2f}",
        f"{run.processor_s:.2f}",
        f"{run.mcp_processor_s:.2f}" if run.mcp_processor_s else "",
        f"{run.peak_mib:,.0f}",
        *(f"{count:,}" for count in (run.counts.peak, run.counts.requests, run.counts.refused)),
    ]


def print_results(runs: dict[str, Run], rows: list[Row]) -> None:
    columns = ["time, s", "processor, s", "MCP program, s", "peak memory, MiB", "peak in flight", "requests", "429s"]
    print_table("Waiting conversations", ["", *columns], [[name, *figures(run)] for name, run in runs.items()])
    print_table(
        "Targets for waiting conversations. A **bold** result misses its target.",
        ["work", "measured", "reference", "result", "target"],
        [[r.work, r.measured, r.reference, r.result if r.is_met else f"**{r.result}**", r.target] for r in rows],
    )
    if problems := [f"- {name}: {' '.join(run.problem.split())}" for name, run in runs.items() if run.problem]:
        print("", *problems, sep="\n")
