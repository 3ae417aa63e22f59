"""Decides of which statements each side may have its own copy."""

import ast
import re
from collections.abc import Iterator

from manes_program.own import statements
from manes_program.own.graph import Graph, Place, Symbol
from manes_program.syntax import Function, calls_in, is_main_guard, last_name

#: Calls that give an equal result on both sides, and have no effect.
_PURE = re.compile(
    r"(os\.)?(getenv|getcwd|environ\.get|path\.\w+)|re\.compile|json\.(dumps|loads)"
    r"|bool|dict|float|frozenset|int|len|list|max|min|range|set|sorted|str|sum|tuple"
    r"|(.*\.)?(Decimal|Field|NewType|Path|TypeVar|TypedDict|ZoneInfo|absolute|cwd|date|dedent|dirname|format"
    r"|items|join|joinpath|keys|lower|namedtuple|replace|resolve|[lr]?strip|split|timedelta|upper"
    r"|values|with_name|from_messages|from_template|\w*PromptTemplate|\w*Settings|\w+Error"
    # Loggers and the clients of models keep nothing that the other side could miss.
    r"|Console|get_?[lL]ogger|get_tracer|init_chat_model|init_embeddings|with_structured_output"
    r"|Chat(Anthropic|Bedrock\w*|DeepSeek|Google\w+|Groq|MistralAI|Ollama)|\w*OpenAI|(Async)?Anthropic"
    r"|\w+Embeddings)"
)
_CHANGING = frozenset(
    "add append clear discard extend insert pop popitem remove reverse setdefault sort update".split()
)


def has_only_pure_calls(node: ast.AST) -> bool:
    """Returns whether all calls in a node are known to have no effect."""
    return all(_PURE.fullmatch(ast.unparse(call.func)) for call in calls_in(node))


class Sharing:
    """Judges the statements of the unchanged program."""

    def __init__(self, graph: Graph) -> None:
        self._graph = graph
        self._changers: dict[Symbol, Place | None] = {}
        self._functions = [
            (place, node)
            for place, statement in graph.nodes.items()
            for node in ast.walk(statement)
            if isinstance(node, Function | ast.Lambda) or is_main_guard(node)
        ]

    def allows(self, place: Place) -> bool:
        """Returns whether a statement is an import, a definition, a setting or a constant."""
        node = self._graph.nodes[place]
        if isinstance(node, ast.ClassDef):
            return not self.changer((place[0], node.name), follows=False)
        if statements.is_passive(node) or statements.is_setting(node):
            return True
        calls = (each for each in ast.walk(node) if isinstance(each, ast.Call))
        is_pure = all(self._is_pure(place, call) for call in calls) and not is_main_guard(node)
        return is_pure and not any(
            self.changer((place[0], name)) for name in statements.binds(node)
        )

    def _is_pure(self, place: Place, call: ast.Call) -> bool:
        if _PURE.fullmatch(ast.unparse(call.func)) or statements.is_logging(call):
            return True
        symbols = (each for each in self._graph.reads[place] if each[1] == last_name(call))
        nodes = [
            self._graph.nodes[at] for each in symbols for at in self._graph.binders.get(each, ())
        ]
        records = filter(statements.is_data_class, nodes)
        return any(not any(isinstance(n, Function) for n in ast.walk(each)) for each in records)

    def changer(self, symbol: Symbol, follows: bool = True) -> Place | None:
        """Returns a statement with a function that may change a variable, also through an alias."""
        if symbol not in self._changers:
            self._changers[symbol] = self._find_changer(
                symbol, follows and self._is_mutable(symbol)
            )
        return self._changers[symbol]

    def _is_mutable(self, symbol: Symbol) -> bool:
        values = (
            getattr(self._graph.nodes[at], "value", None) for at in self._graph.binders[symbol]
        )
        return not all(isinstance(each, ast.Constant | ast.JoinedStr) for each in values)

    def _find_changer(self, symbol: Symbol, follows: bool) -> Place | None:
        aliases = (
            each for node in self._graph.nodes.values() for each in getattr(node, "names", ())
        )
        names = {symbol[1], *(a.asname for a in aliases if getattr(a, "name", "") == symbol[1])}
        pending = [
            (place, function, name)
            for place, function in self._functions
            if symbol in self._graph.reads[place]
            for name in filter(None, names)
        ]
        seen = set()
        while pending:
            place, function, name = step = pending.pop()
            if step not in seen:
                seen.add(step)
                if any(_changes(node, name) for node in ast.walk(function)):
                    return place
                pending += self._aliases(place, function, name) if follows else []
        return None

    def _aliases(
        self, place: Place, function: ast.AST, name: str
    ) -> Iterator[tuple[Place, ast.AST, str]]:
        """Yields the variables, parameters and functions that get a value or a part of it."""
        for node in ast.walk(function):
            match node:
                case (
                    ast.Assign([target, *_], value)
                    | ast.AnnAssign(target, _, ast.expr() as value)
                    | ast.NamedExpr(target, value)
                    | ast.For(target, value)
                    | ast.comprehension(target, value)
                ) if _is_part(value, name):
                    stored = (n for n in ast.walk(target) if isinstance(n, ast.Name))
                    yield from (
                        (place, function, n.id) for n in stored if isinstance(n.ctx, ast.Store)
                    )
                case ast.Return(ast.expr() as value) if _is_part(value, name):
                    yield from (
                        (at, each, getattr(function, "name", "")) for at, each in self._functions
                    )
                case ast.Call(_, given, named) if any(
                    _is_part(each, name) for each in [*given, *(each.value for each in named)]
                ):
                    for at, each in self._functions:
                        if isinstance(each, Function) and each.name == last_name(node):
                            yield from (
                                (at, each, p.arg) for p in each.args.args if p.arg != "self"
                            )


def _is_part(node: ast.AST, name: str) -> bool:
    match node:
        case ast.Name(found) | ast.Attribute(attr=found) if found == name:
            return True
        case (
            ast.Attribute(inner) | ast.Subscript(inner) | ast.Await(inner) | ast.GeneratorExp(inner)
        ):
            return _is_part(inner, name)
        case ast.Call(ast.Name("enumerate" | "next" | "reversed" | "zip"), parts) | ast.BoolOp(
            _, parts
        ):
            return any(_is_part(each, name) for each in parts)
        case ast.Call(function) if last_name(function) in ("get", "items", "values", name):
            return _is_part(function, name)
    return False


def _changes(node: ast.AST, name: str) -> bool:
    match node:
        case ast.Global(names):
            return name in names
        case (
            ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del())
        ):
            return _is_part(node, name)
        case ast.Call(ast.Attribute(owner, method)):
            return method in _CHANGING and _is_part(owner, name)
    return False
