"""Says why a program fits the native mode better than the sandbox."""

import ast
import re
import sys
from collections.abc import Iterator

from manes._program.frameworks import FRAMEWORKS

from manes_program import native
from manes_program.outline import Import, Need
from manes_program.packages import Installed
from manes_program.sources import Sources
from manes_program.syntax import keyword, last_name, literal, nodes_in

PROCESSES = "starts processes"
SOCKETS = "opens sockets"
MACHINE_CODE = "needs machine code"
_UNKNOWN = "is not known to work in the sandbox"

#: Modules that load, and whose purpose the sandbox does not serve.
POINTLESS = {
    **dict.fromkeys("multiprocessing pexpect playwright selenium subprocess".split(), PROCESSES),
    **dict.fromkeys(
        "aiosmtplib asyncpg ftplib grpc imaplib langgraph.checkpoint.mongodb langgraph.checkpoint.postgres "
        "langgraph.checkpoint.redis langgraph.store.postgres motor neo4j poplib psycopg psycopg2 pymongo pymysql "
        "redis smtplib socket websockets".split(),
        SOCKETS,
    ),
}
#: Libraries that work in the sandbox, beside the frameworks.
_HELD = (
    "aiohttp annotated_types anthropic anyio autogen_core autogen_ext.models boto3 botocore capabilities certifi click "
    "colorama dateutil dotenv fastapi flask google.genai httpx itsdangerous jinja2 jsonschema langchain "
    "langchain_anthropic langchain_core langchain_mcp_adapters langchain_openai langgraph_sdk langsmith manes "
    "markupsafe mcp openai orjson pydantic pydantic_core pydantic_settings regex requests rich starlette tenacity "
    "tiktoken tqdm typer typing_extensions urllib3 uvicorn werkzeug yaml"
).split()
_HELD_STARTS = tuple(f"{name}." for name in [*_HELD, *(each.module for each in FRAMEWORKS)])
#: The parts of these libraries that load others, or that run code.
_REACHING_FURTHER = re.compile(
    r"\.(code_executors|common_tools|document_loaders|knowledge|readers|utilities|vector_?stores)\b"
    r"|DuckDuckGo|Shell|VectorStore|VisitWebpage"
)
_CALLS = {
    PROCESSES: re.compile(r"os\.(exec[lv]\w*|fork|popen|system)|.*\.(create_subprocess_\w+|ProcessPoolExecutor)"),
    SOCKETS: re.compile(r"asyncio\.(open_connection|start_server)|.*\.ws_connect"),
}


def misfits(sources: Sources, installed: Installed, suspects: dict[str, str]) -> list[str]:
    """Returns a reason for each library or call, with its first place. The certain ones come first."""
    found: dict[str, tuple[str, str]] = {}
    for each in sorted(sources.imports, key=lambda each: -each.need):
        top = each.module.partition(".")[0]
        # Without Manes, the program would use an optional package that is installed.
        if each.need is not Need.OPTIONAL or top in installed.modules or top in POINTLESS:
            for target in [f"{each.module}.{name}" for name in each.names] or [each.module]:
                if top not in found and (misfit := _misfit(target, each, suspects, installed)):
                    found.setdefault(misfit[0], (each.place, misfit[1]))
    for file, outline in sources.outlines.items():
        for line, name, why in _calls(outline.tree):
            found.setdefault(name, (f"{file.relative_to(sources.project)}:{line}", why))
    reasons = [f"{place}: {name} {why}" for name, (place, why) in found.items()]
    return sorted(reasons, key=lambda reason: reason.endswith(_UNKNOWN))


def _misfit(target: str, wanted: Import, suspects: dict[str, str], installed: Installed) -> tuple[str, str] | None:
    """Returns the library that an imported name belongs to, and what is wrong with it."""
    top, *_ = parts = target.split(".")
    for name in (".".join(parts[: count + 1]) for count in range(len(parts))):
        if name in POINTLESS:
            return name, POINTLESS[name]
        if name in suspects and name in native.LACKING:
            return name, "is missing in the sandbox"
        if (name in suspects or name in native.HOPELESS) and name not in _HELD:
            return name, MACHINE_CODE
    if top in sys.stdlib_module_names or top == "__main__":
        return None
    if f"{target}.".startswith(_HELD_STARTS):
        return (target, _UNKNOWN) if _REACHING_FURTHER.search(target) else None
    needed = (each.name for each in installed.closure(installed.owners(wanted.module)))
    package = max((name for name in needed if name in native.HOPELESS), default=None)
    return top, f"depends on {package}, which {MACHINE_CODE}" if package else _UNKNOWN


def _calls(tree: ast.Module) -> Iterator[tuple[int, str, str]]:
    for call in (each for each in nodes_in(tree) if isinstance(each, ast.Call)):
        name = f"{last_name(getattr(call.func, 'value', None))}.{last_name(call)}"
        yield from ((call.lineno, name.lstrip("."), why) for why, names in _CALLS.items() if names.fullmatch(name))
        if last_name(call) == "Crew" and literal(keyword(call, "memory")):
            yield call.lineno, "the memory of a crew", MACHINE_CODE
