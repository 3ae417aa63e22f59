"""The examples that the SDK for JavaScript passes too."""

import json
from pathlib import Path

import pytest
from manes._program import routes
from manes_program import private

EXAMPLES = json.loads((Path(__file__).parents[2] / "tests/providers.json").read_text())
BODY = b'{"model": "in-body", "anthropic_version": "1"}'


@pytest.mark.parametrize(("path", "kind", "name", "is_streamed"), EXAMPLES["routes"])
def test_a_path_names_its_format(path: str, kind: str, name: str, is_streamed: bool) -> None:
    route = routes.find(f"https://a.test{path}", BODY, "")
    assert route and (route.kind, route.name, route.is_streamed) == (kind, name, is_streamed)


@pytest.mark.parametrize(("path", "fields"), EXAMPLES["other_paths"])
def test_other_paths_at_most_count_tokens(path: str, fields: list[str]) -> None:
    assert routes.find(f"https://a.test{path}", BODY, "") is None
    assert list(routes.count(f"https://a.test{path}", BODY) or {}) == fields


@pytest.mark.parametrize("parts", EXAMPLES["keys"] + EXAMPLES["not_keys"], ids="".join)
def test_keys_differ_from_names_and_placeholders(parts: list[str]) -> None:
    line = private._line_of_key(f"\nkey = '{''.join(parts)}'".encode())
    assert line == (2 if parts in EXAMPLES["keys"] else None)


@pytest.mark.parametrize(("name", "text", "is_suspect"), EXAMPLES["data_files"])
def test_a_suspicion_leaves_out_a_data_file(name: str, text: str, is_suspect: bool) -> None:
    assert private.may_have_secret(name, text.encode()) == is_suspect
