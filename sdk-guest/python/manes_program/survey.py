"""What the sources of a program say about its models, variables, memory and servers."""

import ast
import re
from collections.abc import Iterator
from typing import Any

from manes._program.frameworks import FRAMEWORKS

from manes_program import bundle, libraries, state
from manes_program.clients import Clients
from manes_program.entries import commands
from manes_program.sources import Sources
from manes_program.syntax import calls_in, keyword, last_name, literal, nodes_in
from manes_program.tracked import Tracked

_MODEL_IN_DATA = re.compile(r"^[\s\"-]*(?:llm|model)\"?\s*[:=]\s*[\"']?([\w.:/-]+)", re.MULTILINE)
#: The classes of LlamaIndex and LangChain, which have the same default model.
_EMBEDDINGS = ("OpenAIEmbedding", "OpenAIEmbeddings")
_STORES = {"BaseStore", "InMemoryStore", "InjectedStore", "StoreBackend", "get_store", "store"}
_OF_THREADS = re.compile(r"Agent$|Annotated|Saver|checkpoint|^create_\w*agent$|[hH]istory|interrupt|MessagesState")
_INTERRUPTS = {
    "HumanInTheLoopMiddleware",
    "interrupt",
    "interrupt_after",
    "interrupt_before",
    "interrupt_on",
}


def of(sources: Sources) -> dict[str, object]:
    """Returns the fields of ``Survey`` in the host, except for the obstacles."""
    trees = [outline.tree for outline in sources.outlines.values()]
    nodes = [node for tree in trees for node in nodes_in(tree)]
    clients = Clients(trees)
    models = clients.models()
    scripts = {"__main__", *(function for _, function in commands.console_scripts(sources.project))}
    function = "__main__" if sources.function in scripts else sources.function
    # Templates pass empty lists of interrupts.
    used = (node for node in nodes if not isinstance(node, ast.keyword) or literal(node.value) != [])
    words = {last_name(node) or getattr(node, "arg", "") for node in used}
    packages = {each.module.partition(".")[0] for each in sources.imports}
    has_graph = any(name.startswith(("langgraph", "langchain", "deepagents")) for name in packages)
    has_agent = any(
        each.remembers and libraries.uses(sources.imports, each.module) for each in FRAMEWORKS
    )
    # With a checkpointer, such a graph would begin each turn with the results of the last one.
    is_stateless = (
        "StateGraph" in words
        and not (sources.project / "langgraph.json").exists()
        and not any(_OF_THREADS.search(word or "") for word in words)
        and "messages" not in sources.texts
        and not any(isinstance(node, ast.AnnAssign) and "messages" in last_name(node.target) for node in nodes)
    )
    # Some tools of libraries read the variable of their service.
    services = {word.lower() for name in words for word in re.findall("^[A-Z][a-z]+", name or "")}
    verdicts = bundle.data_files(sources, Tracked(sources))
    data = [*verdicts.get(bundle.PACKED, []), *verdicts.get(bundle.UNTRACKED, [])]
    has_mcp = any("mcp" in " ".join(each.targets).lower() for each in sources.imports)
    variables = sorted({*(name for node in nodes for name in _variables(node)), *_computed(sources)})
    texts = [text for tree in trees for text in _texts(tree)]
    texts.sort(key=lambda text: not clients.has_address or text not in models)
    return {
        "texts": [
            *(models.get(text, text) for text in texts),
            *(
                name
                for file in data
                for name in _MODEL_IN_DATA.findall(file.read_text(errors="replace"))
            ),
        ],
        "packages": sorted(packages | services & {"brave", "exa", "firecrawl", "serper", "tavily"}),
        "variables": variables,
        "key_variables": clients.keys(variables),
        "urls": sorted(text for text in sources.texts if re.fullmatch(r"https?://\S+", text)),
        "has_own_address": clients.has_own_address(),
        "remembers": (has_graph or has_agent) and not is_stateless,
        "keep": state.to_keep(trees, function),
        "changed": state.changed(trees),
        "uses_store": has_graph and (bool(words & _STORES) or "langmem" in packages),
        "asks": (has_graph and bool(words & _INTERRUPTS)) or (function == "__main__" and commands.confirms(nodes)),
        "mcp": dict(_servers(nodes)) if has_mcp else {},
    }


def _texts(node: ast.AST) -> Iterator[str]:
    """Yields the words that may be chosen as a model. Tables and comparisons only list models."""
    match node:
        case ast.Constant(str(text)) if re.fullmatch(r"\S{2,100}", text):
            yield text
        case ast.Compare() | ast.JoinedStr() | ast.Subscript(ast.Name("Literal")):
            pass
        case ast.Dict(_, items):
            yield from (text for item in items for text in _texts(item))
        case ast.Call() if last_name(node) in ("encoding_for_model", "startswith"):
            pass
        case ast.Call(args=[]) if last_name(node) in _EMBEDDINGS and not _may_name_model(node):
            yield "text-embedding-ada-002"
        case _:
            yield from (text for inner in ast.iter_child_nodes(node) for text in _texts(inner))


def _may_name_model(call: ast.Call) -> bool:
    return any(each.arg in (None, "model", "model_name") for each in call.keywords)


def _variables(node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Subscript(owner, ast.Constant(str(name)), ast.Load()) if (
            last_name(owner) == "environ"
        ):
            yield name
        case ast.Call(function, [ast.Constant(str(name)), *_]):
            if ast.unparse(function).endswith(("getenv", "environ.get")):
                yield name
        case ast.ClassDef(bases=bases, body=body) if "BaseSettings" in map(last_name, bases):
            prefixes = (literal(keyword(call, "env_prefix")) for call in calls_in(node))
            prefix = next(filter(None, prefixes), "")
            fields = (last_name(each.target) for each in body if isinstance(each, ast.AnnAssign))
            yield from (f"{prefix}{field}".upper() for field in fields)


def _computed(sources: Sources) -> Iterator[str]:
    """A file that computes the name of a variable probably has that name among its texts."""
    for file, outline in sources.outlines.items():
        if re.search(rb"(getenv\(|environ\.get\(|environ\[)[a-z_]+[],)]", file.read_bytes()):
            yield from (text for text in outline.texts if re.fullmatch(r"[A-Z][A-Z\d]*(_[A-Z\d]+)+", text))


def _servers(nodes: list[ast.AST]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields a name and the keys of a section for the literal settings of each MCP client."""
    for node in nodes:
        if isinstance(node, ast.Dict):
            given = {
                literal(key): _setting(value)
                for key, value in zip(node.keys, node.values, strict=True)
                if isinstance(key, ast.Constant)
            }
        elif isinstance(node, ast.Call):
            given = {each.arg: _setting(each.value) for each in node.keywords}
        else:
            continue
        match given:
            case {"command": str(program), "args": [*arguments]}:
                yield (
                    _name([program, *map(str, arguments)]),
                    {"command": [program, *map(str, arguments)]},
                )
            case {"url": str(url)} if re.match(r"https?://.*\b(mcp|sse)\b", url):
                yield _name([url.split("/")[2].rpartition(".")[0]]), {"url": url}


def _setting(node: ast.expr) -> Any:
    """Returns a literal. In a list, the user has to fill in what the program computes."""
    if isinstance(node, ast.List) and literal(node) is None:
        return [literal(each) or f"<{last_name(each) or 'value'}>" for each in node.elts]
    return literal(node)


def _name(words: list[str]) -> str:
    """Returns ``time`` for ``uvx mcp-server-time``."""
    named = next(
        (word for word in words[1:] if not word.startswith("-") and word != "run"), words[0]
    )
    parts = re.findall(r"[a-z]+", named.rpartition("/")[2].lower())
    dull = ("api", "js", "latest", "mcp", "py", "server")
    return "-".join(part for part in parts if part not in dull) or "server"
