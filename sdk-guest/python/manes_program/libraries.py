"""Decides which modules and packages go into the component of a program."""

import re
import sys
from collections.abc import Iterator

from manes_program import Problem
from manes_program.outline import Import, Need
from manes_program.packages import Installed
from manes_program.sources import Sources

#: Modules that cannot work in a component, and whose import would not show it.
_IMPOSSIBLE = {
    "aiohttp": "it needs sockets; use httpx",
    "tiktoken": "it has machine code and downloads its tables; use the token counts of the model's answer",
}
#: Modules of the standard library that CPython 3.14 for WASI lacks.
_LACKING = (
    "bz2 cgi ctypes curses distutils fcntl grp imghdr imp lzma mmap pty pwd readline resource "
    "termios tkinter tty"
)

#: Modules that another one needs, although no metadata says so.
_NEEDS = {
    "manes.frameworks.langgraph": "langgraph.graph",
    "manes.frameworks.openai_agents": "agents",
    "manes.frameworks.pydantic_ai": "pydantic_ai",
    "pydantic_ai.models.anthropic": "anthropic",
    "pydantic_ai.models.openai": "openai",
    "pydantic.EmailStr": "email_validator",
    "zoneinfo": "tzdata",
}
#: The frameworks that import a provider for a text such as "openai:gpt-4o", and what they import.
_LOADERS = {
    "langchain": "langchain_{}",
    "langgraph.prebuilt.create_react_agent": "langchain_{}",
    "pydantic_ai": "pydantic_ai.models.{}",
}
_MODEL_NAMES = {
    "openai": r"(azure_)?openai\b|azure:|gpt-|o\d\b",
    "anthropic": r"anthropic\b|claude-",
}


def is_standard(module: str) -> bool:
    """Returns whether each component can import a module without a package."""
    name = module.partition(".")[0]
    return name in (*sys.stdlib_module_names, "__main__") and name not in _LACKING.split()


def imports(sources: Sources, installed: Installed) -> list[Import]:
    """Returns what the component has to import. Fails for what is missing or cannot work."""
    found = [each for each in sources.imports if _is_present(each, installed)]
    found += map(Import, _providers(sources, installed))
    found += [Import(other) for module, other in _NEEDS.items() if uses(found, module)]
    if uses(found, "anthropic") and any(
        "beta" in each.attributes for each in sources.outlines.values()
    ):
        found.append(Import("anthropic.resources.beta"))
    if uses(sources.imports, "zoneinfo") and "tzdata" not in installed.modules:
        print("warning: the sandbox has time zones only if the package tzdata is installed")
    return found


def uses(imports: list[Import], module: str) -> bool:
    """Returns whether one of the imports names a module or something in it."""
    names = (f"{each.module}.{name}." for each in imports for name in each.names or [""])
    return any(name.startswith(f"{module}.") for name in names)


def _is_present(wanted: Import, installed: Installed) -> bool:
    name = wanted.module.partition(".")[0]
    if name in _IMPOSSIBLE:
        if wanted.need is Need.OPTIONAL:
            return False
        raise Problem(f"{wanted.place}: {name} cannot work in the sandbox: {_IMPOSSIBLE[name]}")
    if (
        name in (*sys.stdlib_module_names, "__main__", "manes", "capabilities")
        or name in installed.modules
    ):
        return True
    if installed.site:
        advice = f"install its package into {installed.site.parents[2]}, and not as an editable one"
    else:
        advice = "run `python3 -m venv .venv`, and install its package with `.venv/bin/pip install`"
    message = f"{wanted.place}: the module {name} is not installed; {advice}"
    if wanted.need is Need.CERTAIN:
        raise Problem(message)
    if wanted.need is Need.POSSIBLE:
        print(f"warning: {message}")
    return False


def _providers(sources: Sources, installed: Installed) -> Iterator[str]:
    """Yields the modules of the providers whose models the program names."""
    named = {
        name
        for name, start in _MODEL_NAMES.items()
        if any(re.match(start, text) for text in sources.texts)
    }
    named |= {found[1] for text in sources.texts if (found := re.fullmatch(r"([a-z_]+):\S*", text))}
    for framework, pattern in _LOADERS.items():
        if uses(sources.imports, framework):
            chosen = [name for name in sorted(named) if pattern.format(name) in installed.modules]
            # The name of the model may come from outside the program.
            usual = [name for name in _MODEL_NAMES if name in installed.modules]
            is_explicit = any(uses(sources.imports, pattern.format(name)) for name in usual)
            yield from map(pattern.format, chosen or ([] if is_explicit else usual[:1]))
            if pattern.startswith("langchain"):
                yield "langchain.chat_models"
