//! Answers events with a model, as a section `[role.NAME]` says. The host passes the prompt as a setting.
//!
//! `manes` contains this component. After a change, `just components` writes it again.

mod form;
mod history;
mod recall;
mod room;
mod skills;
mod turn;

use history::History;
use manes_sdk::models::Conversation;
use manes_sdk::prelude::*;
use manes_sdk::{Payload, tools};
use recall::Recall;
use serde_json::Value;
use std::fmt::Write as _;
use turn::Turn;

/// The end of the instructions if the history is not complete.
const LOSSES: &str = "\n\nSome earlier messages or calls of this conversation are left out for lack of room. Do not guess their content.";

/// The agent.
pub struct Role;

/// An answer that the model should take as an example.
#[derive(Deserialize)]
struct Example {
    event: Value,
    answer: Value,
}

/// A value as a text for the model. The fields of an object become sections.
fn text_of(value: Value) -> String {
    match value {
        Value::String(text) => text,
        Value::Object(fields) => {
            let mut sections = String::new();
            for (name, value) in fields {
                let value = match value {
                    Value::String(text) => text,
                    other => other.to_string(),
                };
                let _ = write!(sections, "# {name}\n\n{value}\n\n");
            }
            sections.trim_end().to_owned()
        }
        other => other.to_string(),
    }
}

/// The event as a text for the model.
fn question(event: &Event) -> Result<String, Failure> {
    let Payload::Text(text) = &event.data else {
        return Err(reject("the event has no text"));
    };
    let form = form::as_json(&event.content_type, text.as_bytes())
        .filter(|_| event.source.starts_with("webhook/"));
    let text = form.as_ref().unwrap_or(text);
    let text = serde_json::from_str(text).map_or_else(|_| text.clone(), text_of);
    // GitHub names the kind of a delivery only in a header.
    Ok(match event.extension("githubevent") {
        Some(kind) => format!("# GitHub event\n\n{kind}\n\n{text}"),
        None => text,
    })
}

impl Agent for Role {
    type Input = Event;
    const INFO: Info = Info::new("role", "0.1.0", "Answers with a model");

    fn handle(event: Event, _: &Event) -> Handled {
        // GitHub has only tested the webhook.
        if event.extension("githubevent") == Some("ping") {
            return Ok(Vec::new());
        }
        let setting = |name| context::config(name).unwrap_or_default();
        let mut instructions = setting("prompt");
        if let Some(user) = event.user() {
            instructions = instructions.replace("{user}", &Value::from(user).to_string());
        }
        let history = History::of(&event)?;
        if history.has_losses() {
            instructions += LOSSES;
        }
        let recall = Recall::of(&event);
        if let Some(recall) = &recall {
            instructions += &recall.remembered(&history.turns)?;
        }
        let mut conversation = Conversation::new(&instructions).with_model(&setting("model"));
        let tools = tools::available();
        let schema = context::config("schema");
        if let Some(schema) = &schema {
            conversation = conversation.with_schema(schema);
        }
        let examples = context::config("examples").unwrap_or_else(|| "[]".to_owned());
        let examples: Vec<Example> = serde_json::from_str(&examples)
            .map_err(|error| reject(format!("the setting `examples` is invalid: {error}")))?;
        for Example { event, answer } in examples {
            let answer = match answer {
                Value::String(text) => text,
                other => other.to_string(),
            };
            conversation = conversation.with_example(&text_of(event), &answer);
        }
        conversation = conversation
            .with_messages(turn::messages(&history.turns, &tools))
            .with_tools(tools);
        let earlier = conversation.messages().len();
        let mut question = question(&event)?;
        if context::config("topics").is_some() {
            question = format!("# topic\n\n{}\n\n{question}", event.topic);
        }
        let answer = conversation.answer_while(&question, may_continue)?;
        let (_, new) = conversation.messages().split_at(earlier);
        history.add(Turn::new(&question, &answer).with_calls(new));
        if let Some(recall) = recall {
            recall.remember(&setting("model"), &question, &answer)?;
        }
        let topic = format!("{}.done", event.topic);
        Ok(vec![match schema {
            Some(_) => Draft::new(topic, "application/json", Payload::Text(answer)),
            None => Draft::text(topic, answer),
        }])
    }
}

/// Stops a model that only calls tools. Most turns are short, and need no record of the setting.
fn may_continue(answers: usize) -> Result<(), Failure> {
    if answers < 50 || Some(answers) < context::config("answers").and_then(|max| max.parse().ok()) {
        return Ok(());
    }
    Err(reject(format!(
        "the model still calls tools after {answers} answers; `answers_max` allows more"
    )))
}

manes_sdk::agent!(Role);

#[cfg(test)]
mod tests {
    use super::*;
    use manes_sdk::models::{Message, Reply, chat};
    use manes_sdk::testing;
    use serde_json::json;

    #[test]
    fn fields_become_sections() {
        let text = |data: Value| question(&testing::event("a", &data)).unwrap();
        assert_eq!(text(json!("Why?")), "Why?");
        assert_eq!(
            text(json!({ "a": "x", "b": [1] })),
            "# a\n\nx\n\n# b\n\n[1]"
        );
    }

    #[test]
    fn a_form_of_a_webhook_is_decoded_and_a_ping_gets_no_answer() {
        let mut event = testing::event("a", "");
        event.content_type = "application/x-www-form-urlencoded".into();
        event.data = Payload::Text("a=1+2".into());
        assert_eq!(question(&event).unwrap(), "a=1+2");
        event.source = "webhook/github".into();
        assert_eq!(question(&event).unwrap(), "# a\n\n1 2");
        event.extensions.push(("githubevent".into(), "ping".into()));
        assert!(testing::run::<Role>(&event).unwrap().is_empty());
    }

    /// Returns the texts that the model gets. Each extension is a conversation that the user begins.
    fn seen(text: &str, thread: Option<&str>, extensions: &[(&str, &[&str])]) -> Vec<String> {
        testing::set_config(&[("name", "desk"), ("history", "4096")]);
        tools::host::mock::available(Vec::new);
        let (sender, texts) = std::sync::mpsc::channel();
        chat::mock::complete(move |request| {
            for message in &request.messages {
                match message {
                    Message::User(text) => sender.send(text.clone()).unwrap(),
                    Message::Assistant(turn) => sender.send(turn.text.clone()).unwrap(),
                    _ => {}
                }
            }
            Ok(Reply::from_text("ok"))
        });
        let mut event = testing::event("desk", text);
        event
            .extensions
            .extend(thread.map(|name| ("partitionkey".to_owned(), name.to_owned())));
        for &(name, texts) in extensions {
            let messages = texts.iter().zip(["user", "assistant"].iter().cycle());
            let messages: Value = messages
                .map(|(text, role)| json!({ "role": role, "content": text }))
                .collect();
            event
                .extensions
                .push((name.to_owned(), messages.to_string()));
        }
        testing::run::<Role>(&event).unwrap();
        texts.try_iter().collect()
    }

    #[test]
    fn unfinished_turns_stay_in_the_thread() {
        seen("hi", Some("t"), &[]);
        let unfinished = ["pay", "paid", "well?", "failed"];
        let second = seen("pay", Some("t"), &[("manesunfinished", &unfinished)]).join(" ");
        assert_eq!(second, "hi ok pay paid well? failed pay");
        assert_eq!(seen("bye", Some("t"), &[]).join(" "), second + " ok bye");
    }

    #[test]
    fn the_history_of_a_client_doubles_no_unfinished_turn() {
        for thread in [Some("t"), None] {
            seen("hi", thread, &[]);
            let extensions = [
                ("maneshistory", &["hi", "ok", "pay"][..]),
                ("manesunfinished", &["pay", "paid"]),
            ];
            assert_eq!(
                seen("well?", thread, &extensions).join(" "),
                "hi ok pay paid well?"
            );
        }
    }

    #[test]
    fn a_greeting_and_an_unanswered_message_begin_a_thread() {
        let first = seen(
            "where?",
            Some("t"),
            &[("maneshistory", &["", "Welcome", "4411"])],
        );
        assert_eq!(
            [&first[1], &first[2], &first[4]],
            ["Welcome", "4411", "where?"]
        );
        assert_eq!(seen("bye", Some("t"), &[])[..5], first);
    }

    #[test]
    fn a_stored_turn_needs_only_its_two_texts() {
        let turn = json!({ "question": "q", "answer": "a" });
        assert!(serde_json::from_value(turn).ok() == Some(Turn::new("q", "a")));
    }

    #[test]
    fn an_empty_or_long_message_does_not_fail_the_next_turn() {
        let long = "x".repeat(5000);
        let texts = seen(
            "well?",
            Some("t"),
            &[("manesunfinished", &["", "failed", &long, &long])],
        );
        assert!(!texts[0].is_empty() && texts[2].len() <= 1024);
        assert_eq!(texts[3], long);
    }
}
