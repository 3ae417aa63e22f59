//! A role that pays refunds, and a customer with a chat token.

use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use crate::front_door::{client, start};
use crate::models::mock::{Mock, Reply, clerk};
use crate::waiting::Counter;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};

pub(super) struct Shop {
    pub(super) up: Up,
    pub(super) desk: Desk,
    pub(super) model: Mock,
    pub(super) tools: Mock,
    pub(super) ada: DoorClient,
    pub(super) staff: DoorClient,
    /// A message with "slowly" is answered after this counter has moved.
    pub(super) go: Counter,
}

/// Messages of the user, with an answer between each two.
pub(super) fn messages(texts: &[&str]) -> Vec<Value> {
    let pair = |(id, text): (usize, _)| {
        [
            json!({ "role": "assistant", "content": "Yes." }),
            json!({ "id": format!("m{id}"), "role": "user", "content": text }),
        ]
    };
    texts.iter().enumerate().flat_map(pair).skip(1).collect()
}

impl Shop {
    /// The model refunds for a message with "pay", and fails at last for one with "fail".
    pub(super) fn new(rule: &str, more: &str) -> Self {
        let go = Counter::default();
        let gate = go.clone();
        let model = Mock::new(move |request| {
            let messages = request.body["messages"].as_array().unwrap();
            let said = messages
                .iter()
                .rfind(|message| message["role"] == "user")
                .unwrap()["content"]
                .as_str()
                .unwrap_or_default();
            gate.reach(usize::from(said.contains("slowly")));
            if said.contains("pay") && messages.last().unwrap()["role"] != "tool" {
                Reply::call(
                    "shop__refund",
                    json!({ "order": format!("order-{}", request.number) }),
                )
            } else if said.contains("fail") {
                Reply::error(401, "no")
            } else {
                Reply::say(&format!("Answer {}.", request.number))
            }
        });
        let tools = Mock::obliging(&["refund"]);
        let desk = clerk(&[
            &format!("tools = [\"shop/refund{rule}\"]"),
            &model.section(""),
            &tools.server("shop"),
            "[people.leads]",
            more,
        ]);
        let (up, _) = start(&desk);
        let ada = client(&desk, &up, "page --chat --topics clerk,faq --users ada");
        let staff = client(&desk, &up, "lena --approve leads --read");
        Self {
            up,
            desk,
            model,
            tools,
            ada,
            staff,
            go,
        }
    }

    pub(super) fn post(&self, messages: &[Value], stream: bool) -> DoorReply {
        self.ada.post("/v1/chat/completions", &json!({ "model": "clerk", "metadata": { "thread": "t" }, "messages": messages, "stream": stream }))
    }

    /// Sends a conversation, and returns the model's last request.
    pub(super) fn say(&self, texts: &[&str]) -> String {
        let _answer = self.post(&messages(texts), false).text();
        self.prompt()
    }

    pub(super) fn prompt(&self) -> String {
        self.model.requests().pop().unwrap().body["messages"].to_string()
    }

    pub(super) fn until_idle(&self) {
        until("the end of all flows", || {
            (self.staff.get("/v1/flows?status=open").json(200) == json!([])).then_some(())
        });
    }
}

/// Checks how often a text contains each word.
#[track_caller]
pub(super) fn counts(text: &str, words: &[(&str, usize)]) {
    for (word, count) in words {
        assert_eq!(text.matches(word).count(), *count, "{word} in {text}");
    }
}
