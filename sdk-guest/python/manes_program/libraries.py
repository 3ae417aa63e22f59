"""Decides which modules and packages go into the component of a program."""

import re
import sys
from collections.abc import Iterator

from manes._program.frameworks import FRAMEWORKS

from manes_program import Problem, native
from manes_program.outline import Import, Need
from manes_program.packages import Installed
from manes_program.sources import Sources

#: Modules that another one loads late, although no metadata says so. The installed ones go into the snapshot.
_NEEDS = {
    **{module: late for each in FRAMEWORKS for module, late in each.late_imports.items()},
    "pydantic.EmailStr": "email_validator",
    "zoneinfo": "tzdata",
}
#: The frameworks that import a provider for a text such as "openai:gpt-4o", and what they import.
_LOADERS = {module: pattern for each in FRAMEWORKS for module, pattern in each.loaders.items()}
_MODEL_NAMES = {
    "openai": r"(azure_)?openai\b|azure:|gpt-|o\d\b",
    "anthropic": r"anthropic\b|claude-",
}


def is_standard(module: str) -> bool:
    """Returns whether each component can import a module without a package."""
    name = module.partition(".")[0]
    return name in (*sys.stdlib_module_names, "__main__") and name not in native.LACKING


def imports(sources: Sources, installed: Installed) -> list[Import]:
    """Returns what the component has to import. Fails for what is missing or cannot work."""
    if problems := missing(sources, installed, Need.CERTAIN):
        raise Problem("\n".join(problems))
    for problem in missing(sources, installed, Need.POSSIBLE):
        print(f"warning: {problem}")
    if uses(sources.imports, "zoneinfo") and "tzdata" not in installed.modules:
        print("warning: the sandbox has time zones only if the package tzdata is installed")
    return present(sources, installed)


def present(sources: Sources, installed: Installed) -> list[Import]:
    """Returns the installed modules that the program imports, or that its libraries will import for it."""
    found = [each for each in sources.imports if _is_present(each, installed)]
    if uses(found, "langgraph") and (package := installed.packages.get("langgraph")):
        if [int(part) for part in re.findall(r"\d+", package.version)] < [0, 2, 29]:
            raise Problem(f"Manes cannot run LangGraph {package.version}; install 0.2.29 or newer")
    found += map(Import, _providers(sources, installed))
    needed = [name for module in _NEEDS if uses(found, module) for name in _NEEDS[module].split()]
    found += [Import(name) for name in needed if name in installed.modules]
    if uses(found, "anthropic") and any(
        "beta" in each.attributes for each in sources.outlines.values()
    ):
        found.append(Import("anthropic.resources.beta"))
    return found


def uses(imports: list[Import], module: str) -> bool:
    """Returns whether one of the imports names a module or something in it."""
    names = (f"{each.module}.{name}." for each in imports for name in each.names or [""])
    return any(name.startswith(f"{module}.") for name in names)


def missing(sources: Sources, installed: Installed, need: Need) -> list[str]:
    """Returns a message for each package that the imports with this need lack."""
    if installed.site:
        advice = f"install its package into {installed.site.parents[2]}"
    else:
        advice = "run `python3 -m venv .venv`, and install its package with `.venv/bin/pip install`"
    found: dict[str, str] = {}
    for each in sources.imports:
        if each.need is need and not _is_present(each, installed):
            name = each.module.partition(".")[0]
            found.setdefault(name, f"{each.place}: the module {name} is not installed; {advice}")
    return list(found.values())


def _is_present(wanted: Import, installed: Installed) -> bool:
    name = wanted.module.partition(".")[0]
    known = (*sys.stdlib_module_names, *native.LACKING, "__main__", "manes", "capabilities")
    return name in known or name in installed.modules


def _providers(sources: Sources, installed: Installed) -> Iterator[str]:
    """Yields the modules of the providers whose models the program names."""
    named = {
        name
        for name, start in _MODEL_NAMES.items()
        if any(re.match(start, text) for text in sources.texts)
    }
    named |= {found[1] for text in sources.texts if (found := re.fullmatch(r"([a-z_]+)[:/]\S*", text))}
    if any(text.startswith(("gemini-", "google-gla:")) for text in sources.texts):
        named |= {"google", "google_genai"}
    for framework, pattern in _LOADERS.items():
        if uses(sources.imports, framework):
            chosen = [name for name in sorted(named) if pattern.format(name) in installed.modules]
            # The name of the model may come from outside the program.
            usual = [name for name in _MODEL_NAMES if name in installed.modules]
            is_explicit = any(uses(sources.imports, pattern.format(name)) for name in usual)
            yield from map(pattern.format, chosen or ([] if is_explicit else usual[:1]))
            if pattern.startswith("langchain"):
                yield "langchain.chat_models"
