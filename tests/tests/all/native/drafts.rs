//! `manes new` says what it has guessed, and the first turn shows what the model has received.

use super::{Project, assert_has};
use std::fs;

const PYTHON: &str = r#"
import json, urllib.request

messages = []

def chat(text):
    messages.append(text)
    return respond([{"role": "user", "content": text}])

def masked(text):
    return chat(text.replace("4", "x"))

def respond(messages):
    body = {"model": "m", "messages": [{"role": "system", "content": "Be kind."}, *messages]}
    answer = urllib.request.urlopen("https://api.openai.com/v1/chat/completions", json.dumps(body).encode())
    return json.load(answer)["choices"][0]["message"]["content"]
"#;
const NODE: &str = r#"
const messages = [];

export async function chat(text) {
  messages.push(text);
  return respond([{ role: 'user', content: text }]);
}

export const masked = (text) => chat(text.replaceAll('4', '#'));

export async function respond(messages) {
  const body = JSON.stringify({ model: 'm', messages: [{ role: 'system', content: 'Be kind.' }, ...messages] });
  const answer = await fetch('https://api.openai.com/v1/chat/completions', { method: 'POST', body });
  return (await answer.json()).choices[0].message.content;
}
"#;

in_both_languages!(a_guess_is_named_and_an_adapter_passes_the_history);

fn a_guess_is_named_and_an_adapter_passes_the_history(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    let (text, adapter) = match source {
        "steps.py" => (PYTHON, "manes_adapter.py"),
        _ => (NODE, "manes_adapter.mjs"),
    };
    project.write(source, text);
    let new = |options: &str| {
        fs::remove_file(project.desk.manifest()).unwrap();
        let command = project.manes(&format!("new a --native {options} --from"));
        let ran = command.arg(project.desk.folder().join(source)).ok();
        let manifest = fs::read_to_string(project.desk.manifest()).unwrap();
        assert!(!manifest.contains("variables\""), "{manifest}");
        (ran.stdout + &ran.stderr, manifest)
    };
    let (told, _) = new("");
    assert_has(&told, "is a guess");
    assert_has(&told, "`masked`");
    assert_has(&told, "forgets the changes of `messages`");

    let (told, manifest) = new("--function respond --adapter");
    assert!(!told.contains("obstacle"), "{told}");
    assert_has(told, &format!("edit {adapter}"));
    let written = fs::read_to_string(project.desk.folder().join(adapter)).unwrap();
    project.write(
        adapter,
        &written
            .replace("# return program.chat", "return program.respond")
            .replace("// return program.chat", "return program.respond"),
    );
    let agent = &manifest[manifest.find("[agent.a]").unwrap()..];
    let agent = agent.split("\n[model").next().unwrap();
    project
        .desk
        .write_manifest(&(project.model.section("") + agent));
    let turn = |text: &str| project.manes("run --thread t a").arg(text).ok().stderr;
    assert_has(turn("one"), "instructions: Be kind.\n  tools: none");
    assert!(!turn("two").contains("instructions"));
    let sent = project.model.requests().pop().unwrap().body;
    let messages = sent["messages"].as_array().unwrap().iter();
    let texts = Vec::from_iter(messages.map(|message| &message["content"]));
    assert_eq!(texts, ["Be kind.", "one", "answer 0", "two"]);
}
