"""An expression as the entry of a program, and a WSGI app."""

import json

import pytest
from manes import Reject
from test_program_build import Problem, project  # noqa: F401

TEAM = """
class Team:
    def __init__(self, end="."):
        self.end, self.seen = end, []
    def run(self, text, start=""):
        self.seen.append(text)
        return start + " ".join(self.seen) + self.end
    __call__ = run
    async def later(self, text):
        return self.run(text)
teams = {"a.b": Team("?")}
"""
WSGI = """
import asyncio, json
def app(environ, start_response):
    asyncio.run(asyncio.sleep(0))
    status = "200 OK" if environ["REQUEST_METHOD"] == "POST" else "405 No"
    start_response(status, [("Content-Type", "application/json")])(b"[")
    yield environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"]))
    for name in ("PATH_INFO", "QUERY_STRING"):
        yield b"," + json.dumps(environ[name].encode("latin-1").decode()).encode()
    yield b"]"
async def make(name):
    return app
"""


@pytest.mark.parametrize(
    ("function", "answer"),
    [
        ("Team().run", "hi."),
        ("Team()", "hi."),
        (" Team(\nend='!').later\n", "hi!"),
        ("teams['a.b'].run", "hi?"),
        ("lambda text: Team().run(text, str(1))", "1hi."),
        ("lambda text: Team().later(text)", "hi."),
        ("lambda text: ''.join(each for each in text).upper()", "HI"),
    ],
)
def test_an_expression_builds_and_runs(run, project, function, answer):  # noqa: F811
    assert project.build(TEAM, function=function)["function"] == function
    assert run(TEAM, "hi", function).data == answer


@pytest.mark.parametrize("function", ["Team().run", "Team()"])
def test_the_thread_keeps_the_object_that_an_expression_creates(run, function):
    setting = {"keep": ["variables"], "thread": "thread/a/"}
    assert [run(TEAM, text, function, setting, thread="t").data for text in "ab"] == ["a.", "a b."]


def test_a_trial_does_not_evaluate_an_expression(run):
    assert run(TEAM, "", "Team(1 / 0).run", {"only_load": True}) is None


@pytest.mark.parametrize(
    ("function", "words"),
    [
        ("Team(", "no Python expression"),
        ("await Team()", "no Python expression"),
        ("lambda text: Crew().run(text)", "`Crew`"),
        ("print", "`print`"),
    ],
)
def test_the_build_finds_mistakes_in_an_expression(project, function, words):  # noqa: F811
    with pytest.raises(Problem, match=words):
        project.build(TEAM, function=function)


def test_the_build_includes_what_only_the_expression_names(project):  # noqa: F811
    project.write({"prompt.md": "", "other.py": ""})
    built = project.build(TEAM, function="__import__('other').make('prompt.md')")
    assert built["texts"].keys() == {"/agent.py", "/other.py", "/prompt.md"}


@pytest.mark.parametrize("function", ["app", "make('a')"])
def test_a_route_of_a_wsgi_app(run, function):
    reply = run(WSGI, "é", function, {"route": "POST /ü/{text}?q={text}", "input": {"a": "{text}"}})
    assert json.loads(reply.data) == [{"a": "é"}, "/ü/é", "q=%C3%A9"]
    assert reply.content_type == "application/json"
    with pytest.raises(Reject, match="GET / answers 405"):
        run(WSGI, "", function, {"route": "GET /"})
