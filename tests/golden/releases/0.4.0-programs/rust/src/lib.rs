//! Calls what version 0.4.0 added to the SDK for Rust.

use manes_sdk::models::{Conversation, Message};
use manes_sdk::prelude::*;
use serde_json::json;

#[derive(Deserialize)]
struct Ask {
    name: String,
}

struct Program;

impl Agent for Program {
    type Input = Ask;
    const INFO: Info = Info::new("rust", "0.4.0", "Calls the additions")
        .subscribes(&["rust"])
        .publishes(&["rust.done"]);

    fn handle(Ask { name }: Ask, _: &Event) -> Handled {
        let earlier: Vec<Message> = Conversation::new("")
            .with_example("Greet Bo.", "Good day, Bo")
            .messages()
            .to_vec();
        let mut checks = Vec::new();
        let answer = Conversation::new("Be polite.")
            .with_messages(earlier)
            .answer_while(&format!("Greet {name}."), |answers| {
                checks.push(answers);
                Ok(())
            })?;
        emit("rust.done", &json!({ "answer": answer, "checks": checks }))
    }
}

manes_sdk::agent!(Program);
