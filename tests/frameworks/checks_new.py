"""Follows the README with a program that only defines an agent: `manes new`, two turns, and a replay."""

import re

from checks import Check
from mock_server import Scene
from project import MODEL, expect, expect_equal
from running import Host, calls

QUESTIONS = ["What is the weather in Oslo?", "And the weather tomorrow?"]
# A crew has tasks, and no conversation.
WITHOUT_MEMORY = ["crew"]


def first_run(host: Host) -> None:
    project = host.project
    manifest = project.folder / "manes.toml"
    manifest.unlink()
    draft = project.json("new", "ask", "--from", ".")
    expect_equal("obstacles", draft["obstacles"], [])
    if project.sample.library == "terminal":
        expect("forgets the changes of `messages`" in str(draft["steps"]), "the draft does not name the conversation")
        manifest.write_text(manifest.read_text().replace('keep = ["files"]', 'keep = ["variables", "files"]'))
    model = f'uses = "openai/{MODEL}"\nurl = "{project.mock.origin}/v1"\nkey = "secret:mock"'
    agent = re.split(r"\n\[model\.", manifest.read_text())[0]
    manifest.write_text(f'{agent}\n[model.default]\n{model}\n[secret.mock]\nenv = "MOCK_KEY"\n')
    host.start()
    for question in QUESTIONS:
        scene = project.mock.scene = Scene()
        flow = host.flow(project.json("run", "ask", question, "--user", "ada", "--thread", "t1")["flow"])
        answer, last = host.checked(flow), scene.exchanges[-1]
        expect("sunny in Oslo" in str(last.body), "the model did not get the result of the tool")
        expect(answer and answer in last.answer.text.replace('\\"', '"'), f"{answer!r} is not the model's last text")
        warnings = [call["args"] for call in calls(flow) if "/log" in call["function"] and call["args"][0] == "warn"]
        expect_equal("warnings", warnings, [])
    remembers = QUESTIONS[0] in str(scene.exchanges[0].body)
    expect_equal("whether it remembers", remembers, project.sample.library not in WITHOUT_MEMORY)


OF_NEW: dict[str, Check] = {"first-run": first_run}
