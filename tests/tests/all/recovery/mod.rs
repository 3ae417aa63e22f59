//! One request of a person writes once: after an outage, a failed turn, a restore and a deployment.
//!
//! The model never repeats its words, so a request that is decided anew has another idempotency key. The shop counts the refunds.

mod once;
mod requeue;
mod restore;
mod retry;
mod turns;
mod versions;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, mcp};
use crate::users::{listed, manes};
use crate::waiting::Counter;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering::SeqCst};

/// The status with which a mock fails, or 0.
#[derive(Clone, Default)]
struct Trouble(Arc<AtomicU16>);

impl Trouble {
    fn set(&self, status: u16) {
        self.0.store(status, SeqCst);
    }

    fn reply(&self) -> Option<Reply> {
        Some(self.0.load(SeqCst))
            .filter(|status| *status > 0)
            .map(|status| Reply::error(status, "trouble"))
    }
}

/// A role that refunds the order in each message, and answers with the result.
struct Service {
    desk: Desk,
    model: Mock,
    shop: Mock,
    /// Lets the model fail after the refund.
    after_refund: Trouble,
    in_shop: Trouble,
    /// The model thinks about an order that begins with "slow" until this is raised.
    thought: Counter,
}

impl Service {
    fn new(rule: &str) -> Self {
        let (after_refund, in_shop, thought) = <(Trouble, Trouble, Counter)>::default();
        let (trouble, thinking) = (after_refund.clone(), thought.clone());
        let model = Mock::new(move |request| {
            let order = &request.body["messages"].as_array().unwrap().last().unwrap()["content"];
            match request.results().last() {
                _ if request.text.contains("forbidden") => Reply::error(400, "against our policy"),
                _ if order == "unlucky" => Reply::error(401, "the key has expired"),
                Some(result) => trouble.reply().unwrap_or_else(|| Reply::say(result)),
                None => {
                    thinking.reach(order.as_str().unwrap().starts_with("slow").into());
                    Reply::call(
                        "shop__refund",
                        json!({ "order": order, "note": request.number }),
                    )
                }
            }
        });
        let trouble = in_shop.clone();
        let shop = Mock::new(move |request| {
            let tools = json!([{ "name": "refund", "description": "refund", "inputSchema": { "type": "object" } }]);
            let booked = |_: &Value| {
                json!({ "content": [{ "type": "text", "text": "booked" }] }).to_string()
            };
            trouble
                .reply()
                .filter(|_| request.body["method"] == "tools/call")
                .unwrap_or_else(|| mcp(request, &tools, &booked))
        });
        let role = format!("[role.clerk]\nprompt = \"Help.\"\ntools = [\"{rule}\"]\n");
        let desk = Desk::new(&[role, shop.server("shop"), model.section("")].concat());
        Self {
            desk,
            model,
            shop,
            after_refund,
            in_shop,
            thought,
        }
    }

    fn manes(&self, words: &str) -> Cmd {
        manes(&self.desk, words)
    }

    fn edit(&self, old: &str, new: &str) {
        let text = std::fs::read_to_string(self.desk.manifest()).unwrap();
        assert!(text.contains(old), "{text}");
        self.desk.write_manifest(&text.replace(old, new));
    }

    /// Sends a message without waiting, and returns its flow.
    fn emit(&self, words: &str) -> String {
        self.manes(&format!("emit clerk {words}")).json()["flow"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Sends a message about which the model thinks.
    fn emit_slow(&self, options: &str) -> String {
        let before = self.model.requests().len();
        let flow = self.emit(&format!("slow {options}"));
        until("the request", || {
            (self.model.requests().len() > before).then_some(())
        });
        flow
    }

    fn ended(&self, flow: &str) -> Value {
        until("the end of the flow", || {
            Some(self.manes("flow").arg(flow).json()).filter(|view| view["status"] != "open")
        })
    }

    fn question(&self) -> String {
        until("a question", || listed(&self.desk, "answer", "id").pop())
    }

    fn refunds(&self) -> usize {
        self.shop.calls().len()
    }

    fn last_prompt(&self) -> String {
        self.model.requests().pop().unwrap().text
    }

    #[track_caller]
    fn replays(&self) {
        for flow in listed(&self.desk, "flows", "flow") {
            self.manes("replay").arg(flow).ok();
        }
        self.manes("verify").ok();
    }

    /// True if a record still contains the text.
    fn stores(&self, text: &str) -> bool {
        self.manes("log --bodies --json").ok().stdout.contains(text)
    }
}
