"""BeautifulSoup, which takes the name of its parser as a text."""

from typing import Any

from manes._program import imports, losses, missed
from manes._program.hooks import after_import, patch

_MODULES = {
    **dict.fromkeys(["html5", "html5lib"], "html5lib"),
    **dict.fromkeys(["lxml", "lxml-html", "lxml-xml", "xml"], "lxml"),
}


def install() -> None:
    after_import("bs4.builder", _watch_parsers)


def _watch_parsers(builder: Any) -> None:
    real = builder.TreeBuilderRegistry.lookup

    def lookup(registry: object, *features: str) -> Any:
        found = real(registry, *features)
        for module in () if found else filter(None, map(_MODULES.get, features)):
            if text := missed.message(module, imports.reason(module)):
                losses.warn(f"BeautifulSoup's parser {text}")
        return found

    patch(builder.TreeBuilderRegistry, lookup=lookup)
