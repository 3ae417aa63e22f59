"""What a program passes to the clients of its models, also through variables."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator

from manes_program.syntax import Function, calls_in, keyword, last_name, literal, nodes_in

_CLIENT = re.compile("Anthropic|Chat|Groq|LLM|Model|OpenAI|Provider|completion|model")
_HAS_OWN_ADDRESS = re.compile(r"Azure.*(OpenAI|Chat)|Bedrock|Vertex")
_ADDRESSES = ("api_base", "azure_endpoint", "base_url", "openai_api_base")
#: The classes of models whose own names do not show their provider, by a word in the class.
_PROVIDERS = ("ollama", "groq", "mistral", "openrouter", "together", "fireworks")
_HOSTS = {
    "api.anthropic.com": "anthropic",
    "api.deepseek.com": "deepseek",
    "api.groq.com": "groq",
    "api.openai.com": "openai",
    "api.x.ai": "xai",
    "generativelanguage.googleapis.com": "gemini",
    "openrouter.ai": "openrouter",
}
#: Their models have names such as ``openai/gpt-oss``, which look like those of another provider.
_RESELLERS = ("groq", "openrouter")
_WITH_KEY = re.compile(
    r"(Anthropic|DeepSeek|GenerativeAI|Groq|OpenAI|OpenRouter)(Provider)?$|genai\.(Client|configure)$"
    r"|\b(a?completion|init_chat_model)$"
)


class Clients:
    """A variable's name counts for the whole program."""

    def __init__(self, trees: list[ast.Module]) -> None:
        self._calls = [call for tree in trees for call in calls_in(tree)]
        self._clients = [each for each in self._calls if _is_client(each)]
        self._values: dict[str, list[ast.expr]] = defaultdict(list)
        for node in (node for tree in trees for node in nodes_in(tree)):
            for name, value in _assignments(node):
                self._values[name].append(value)
        constants = (each.value for tree in trees for each in nodes_in(tree) if isinstance(each, ast.Constant))
        self._hosts = {_host(each) for each in constants if isinstance(each, str) and each.startswith("https://")}
        #: If so, a text that merely looks like the name of a model must not become the default.
        self.has_address = bool(self._providers())

    def keys(self, variables: list[str]) -> list[str]:
        """Returns the variable with the model's key. With several, a guess could send one to another service."""
        calls = [each for each in self._clients if _WITH_KEY.search(ast.unparse(each.func))]
        given = list(map(_key, calls))
        found = {_variable(each) for value in given for each in self._origins(value)} - {""}
        if any(not keyword(call, "api_key", "openai_api_key") for call in calls):
            # The variable `api_key` is only a guess, and may belong to a tool.
            found &= {"API_KEY", "LLM_API_KEY"}
        # A field of pydantic's settings has the name of its variable.
        found = found or {last_name(each).upper() for each in given if isinstance(each, ast.Attribute)} & set(variables)
        return sorted(found) if len(found) == 1 and all(given) else []

    def has_own_address(self) -> bool:
        """Returns whether the names of the models may not tell who gets the requests."""
        providers = self._providers()
        is_resold = not providers.isdisjoint(_RESELLERS)
        is_open = any(_variable(each) for call in self._calls for each in self._origins(_model(call)))
        is_unknown = "" in providers or len(providers) > 1 or (is_resold and is_open)
        is_unknown |= bool(providers) and not self.models()
        return is_unknown or any(_HAS_OWN_ADDRESS.search(last_name(each)) for each in self._calls)

    def models(self) -> dict[str, str]:
        """Returns ``PROVIDER:NAME`` for each name whose client shows its provider."""
        found, providers = {}, self._providers()
        only = next(iter(providers)) if len(providers) == 1 else ""
        for call in self._calls:
            own = literal(keyword(call, "model_provider"))
            own = own or next((each for each in _PROVIDERS if each in last_name(call).lower()), "")
            first = call.args[0] if own and call.args and literal(call.args[0]) else None
            for each in self._origins(_model(call) or first) if own or only else ():
                default = each.args[1] if isinstance(each, ast.Call) and _variable(each) and each.args[1:] else each
                if isinstance(name := literal(default), str) and name:
                    found[name] = f"{own or only}:{name}"
        return found

    def _providers(self) -> set[str]:
        """Returns the provider of each address, or an empty text if that is unknown."""
        given = (each for call in self._clients for each in self._origins(keyword(call, *_ADDRESSES)))
        found = {_host(str(literal(each))) for each in given}
        for call in self._clients:
            if last_name(call) in ("AsyncGroq", "Groq"):
                found.add("groq")
            elif last_name(call) == "OpenRouterProvider" or literal(keyword(call, "provider")) == "openrouter":
                found.add("openrouter")
        # The address may reach a client through the environment, or the program posts to it by itself.
        return found or ({""} if self._hosts.intersection(_RESELLERS) else set())

    def _origins(self, node: ast.expr | None) -> Iterator[ast.expr]:
        """Yields the expressions from which a value may come."""
        pending = [node] if node else []
        for each in pending:
            inner = self._values.get(last_name(each), []) if isinstance(each, ast.Name | ast.Attribute) else []
            inner = each.values if isinstance(each, ast.BoolOp) else inner
            pending += [one for one in inner if one not in pending]
            if not inner or inner == [each]:
                yield each


def _host(address: str) -> str:
    return _HOSTS.get(address.removeprefix("https://").partition("/")[0], "")


def _is_client(call: ast.Call) -> bool:
    owner = last_name(call.func.value) if isinstance(call.func, ast.Attribute) else ""
    return owner == "genai" or bool(_CLIENT.search(last_name(call)))


def _key(call: ast.Call) -> ast.expr | None:
    is_unpacked = any(each.arg is None for each in call.keywords)
    return keyword(call, "api_key", "openai_api_key") or (ast.Name("api_key") if is_unpacked else None)


def _model(call: ast.Call) -> ast.expr | None:
    return keyword(call, "model", "model_id", "model_name")


def _assignments(node: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    match node:
        case ast.Assign([target], value) | ast.AnnAssign(target, _, ast.expr() as value):
            yield last_name(target), value
        case _ if isinstance(node, Function):
            yield from zip((each.arg for each in node.args.args[::-1]), node.args.defaults[::-1], strict=False)


def _variable(node: ast.expr) -> str:
    """Returns the environment variable that an expression reads."""
    match node:
        case ast.Subscript(owner, ast.Constant(str(name))) | ast.Call(owner, [ast.Constant(str(name)), *_]):
            return name if ast.unparse(owner).endswith(("environ", "environ.get", "getenv")) else ""
    return ""
