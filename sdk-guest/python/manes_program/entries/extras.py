"""What a program asks of its model's provider besides an answer. The user has to grant that."""

import ast
import functools
import re

from manes_program.entries.files import File
from manes_program.syntax import last_name, literal

_TYPE = re.compile(r"(code_(execution|interpreter)|file_search|image_generation|web_(fetch|search(_preview)?))(_\d+)?")
#: By the package and the class.
_CLASSES = {
    "agents.CodeInterpreterTool": "code_interpreter",
    "agents.FileSearchTool": "file_search",
    "agents.HostedMCPTool": "mcp",
    "agents.ImageGenerationTool": "image_generation",
    "agents.WebSearchTool": "web_search",
    "google.GoogleSearch": "googleSearch",
    "google.ToolCodeExecution": "codeExecution",
    "google.UrlContext": "urlContext",
    "google.google_search": "googleSearch",
    "pydantic_ai.WebSearchTool": "web_search",
}


def steps(file: File) -> tuple[str, ...]:
    """Returns a step if the program of this file uses any."""
    rules = ", ".join(sorted({f'"default/{name}"' for each in file.loaded for name in _in(each)}))
    return (f"to allow what the program uses at its model's provider, add {rules} to `models`",) if rules else ()


@functools.cache
def _in(file: File) -> set[str]:
    found, packages = set(), {name.partition(".")[0] for name in file.libraries}
    for node in file.nodes:
        match node:
            case ast.Name() | ast.Attribute() if last_name(node) not in file.definitions:
                found |= {_CLASSES.get(f"{package}.{last_name(node)}", "") for package in packages}
            case ast.keyword("previous_response_id"):
                found.add("stored")
            case ast.Dict(keys, values):
                kinds = (str(literal(value)) for key, value in zip(keys, values, strict=True) if literal(key) == "type")
                found |= {each[1] for each in map(_TYPE.fullmatch, kinds) if each}
    if "agents" in packages and "web_search" in found:
        # Earlier versions of the Agents SDK send this type.
        found.add("web_search_preview")
    return found - {""}
