//! A customer edits, regenerates, returns and removes at random, and the model sees what the page shows.

use crate::cli::desk::{Desk, Up};
use crate::front_door::client;
use crate::models::mock::{Mock, Reply, clerk};
use manes_tests::door::DoorClient;
use manes_tests::seed::{Seed, rotation};
use serde_json::{Value, json};

const STEPS: usize = 30;
const LISTEN: [&str; 2] = ["--listen", "127.0.0.1:0"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Completions,
    UseChat,
    AgUi,
    /// Responses, with the texts of earlier answers, with their ids, or with only the id of the last response.
    Items,
    References,
    Previous,
    LangGraph,
}
use Protocol::{AgUi, Completions, Items, LangGraph, Previous, References, UseChat};

#[derive(Debug, Clone, Default)]
struct Exchange {
    id: String,
    question: &'static str,
    /// Empty if the turn has failed.
    answer: String,
    /// The id of the answer, or its checkpoint.
    handle: String,
}

struct Page {
    up: Up,
    desk: Desk,
    model: Mock,
    tools: Mock,
    ada: DoorClient,
    protocol: Protocol,
    is_whole: bool,
    thread: String,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

impl Page {
    /// The model has this many different answers.
    fn new(protocol: Protocol, answers: usize) -> Self {
        let model = Mock::new(move |request| {
            let last = request.body["messages"].as_array().unwrap().last().unwrap();
            match last["content"].as_str() {
                Some("pay") => Reply::call(
                    "shop__refund",
                    json!({ "order": format!("order-{}.", request.number) }),
                ),
                Some("fail") if request.number % 3 > 0 => Reply::error(401, "no"),
                _ => Reply::say(&format!("Offer {}", request.number % answers)),
            }
        });
        let tools = Mock::obliging(&["refund"]);
        let desk = clerk(&[
            "tools = [\"shop/refund\"]",
            &model.section(""),
            &tools.server("shop"),
        ]);
        let up = desk.up_with(&LISTEN);
        let ada = client(&desk, &up, "page --chat --topics clerk --users ada");
        Self {
            up,
            desk,
            model,
            tools,
            ada,
            protocol,
            is_whole: false,
            thread: String::new(),
        }
    }

    fn restarted(mut self) -> Self {
        self.up.terminate();
        self.up = self.desk.up_with(&LISTEN);
        self.ada = DoorClient::new(&self.up.ready, &self.ada.token);
        self
    }

    fn message(&self, role: &str, id: &str, text: &str) -> Value {
        match self.protocol {
            UseChat => {
                json!({ "id": id, "role": role, "parts": [{ "type": "text", "text": text }] })
            }
            AgUi | LangGraph => json!({ "id": id, "role": role, "content": text }),
            References if role == "assistant" => json!({ "type": "item_reference", "id": id }),
            _ => json!({ "role": role, "content": text }),
        }
    }

    /// Sends a question, and fills in its answer. One that already has an answer is regenerated.
    fn send(&self, earlier: &[Exchange], new: &mut Exchange) {
        let mut messages = Vec::new();
        for old in earlier {
            messages.push(self.message("user", &old.id, old.question));
            messages.extend(
                (!old.answer.is_empty())
                    .then(|| self.message("assistant", &old.handle, &old.answer)),
            );
        }
        messages.push(self.message("user", &new.id, new.question));
        let (thread, last) = (&*self.thread, earlier.last().map(|last| &*last.handle));
        let post = |path: &str, body: Value| {
            let headers = [("Manes-Thread", thread), ("Manes-History", "whole")];
            self.ada.send(
                &format!("POST /v1/{path}"),
                &headers[..=usize::from(self.is_whole)],
                &body.to_string(),
            )
        };
        let streamed = |path, body, pointer| {
            let events: Vec<Value> = post(path, body).collect();
            let id = events.iter().find_map(|event| event.get("messageId"));
            (
                events
                    .iter()
                    .filter_map(|event| event.pointer(pointer))
                    .map(text)
                    .collect(),
                id.map(text).unwrap_or_default(),
            )
        };
        let response = |body, id| {
            let response: Value = serde_json::from_str(&post("responses", body).text()).unwrap();
            (
                text(&response["output"][0]["content"][0]["text"]),
                response.pointer(id).map(text).unwrap_or_default(),
            )
        };
        (new.answer, new.handle) = match self.protocol {
            Completions => streamed(
                "chat/completions",
                json!({ "model": "clerk", "messages": messages, "stream": true }),
                "/choices/0/delta/content",
            ),
            UseChat => streamed(
                "use-chat/clerk",
                json!({ "id": thread, "messages": messages }),
                "/delta",
            ),
            AgUi => {
                let run = self.model.requests().len().to_string();
                streamed(
                    "ag-ui/clerk",
                    json!({ "threadId": thread, "runId": run, "messages": messages }),
                    "/delta",
                )
            }
            Items | References => response(
                json!({ "model": "clerk", "input": messages }),
                "/output/0/id",
            ),
            Previous => response(
                json!({ "model": "clerk", "input": new.question, "previous_response_id": last }),
                "/id",
            ),
            LangGraph => {
                let path = format!("langgraph/threads/{thread}");
                let state =
                    |query: &str| self.ada.get(&format!("/v1/{path}/state{query}")).json(200);
                let mut run = match &*new.handle {
                    "" => {
                        json!({ "input": { "messages": [messages.last()] }, "checkpoint_id": last.unwrap_or("0000000000000000-0") })
                    }
                    answered => {
                        json!({ "checkpoint": state(&format!("/{answered}"))["parent_checkpoint"] })
                    }
                };
                run["assistant_id"] = json!("clerk");
                let values = post(&format!("{path}/runs/wait"), run).json(200);
                (
                    text(&values["messages"].as_array().unwrap().last().unwrap()["content"]),
                    text(&state("")["checkpoint"]["checkpoint_id"]),
                )
            }
        };
    }

    /// Compares the model's last request with a conversation, and looks for the writes from this number on.
    fn check(&self, shown: &[Exchange], first_write: usize, story: &str) {
        let request = self.model.requests().pop().unwrap();
        let messages = request.body["messages"].as_array().unwrap().iter();
        // The host's notes stand in brackets.
        let seen: Vec<_> = messages
            .filter(|message| message["role"] == "user" || message["role"] == "assistant")
            .filter_map(|message| {
                message["content"]
                    .as_str()?
                    .split('[')
                    .next()
                    .map(str::trim)
            })
            .filter(|text| !text.is_empty())
            .collect();
        let all: Vec<_> = shown
            .iter()
            .flat_map(|each| [each.question, &each.answer])
            .collect();
        let filled = |count| {
            all.iter()
                .take(count)
                .copied()
                .filter(|text| !text.is_empty())
                .collect::<Vec<_>>()
        };
        assert_eq!(seen, filled(all.len() - 1), "{story}");
        for call in &self.tools.calls()[first_write..] {
            let order = call
                .split('"')
                .find(|part| part.starts_with("order-"))
                .unwrap();
            assert!(
                request.text.contains(order),
                "{order} is missing in {}\n{story}",
                request.text
            );
        }
        if self.protocol == UseChat {
            let loaded = self
                .ada
                .get(&format!("/v1/use-chat/clerk/{}", self.thread))
                .json(200);
            let loaded: Vec<_> = loaded
                .as_array()
                .unwrap()
                .iter()
                .map(|message| text(&message["parts"][0]["text"]))
                .collect();
            assert_eq!(loaded, filled(all.len()), "after a reload\n{story}");
        }
    }

    fn play(mut self, is_whole: bool) -> Self {
        (self.is_whole, self.thread) = (is_whole, format!("whole-{is_whole}"));
        let number = rotation() * 16 + self.protocol as u64 * 2 + u64::from(is_whole);
        let (mut seed, mut story) = (Seed::new(number), format!("seed {number}"));
        let questions: &[_] = match self.protocol {
            Previous | LangGraph => &["yes", "yes", "more", "pay"],
            _ => &["yes", "yes", "more", "pay", "fail"],
        };
        // Without an id or the header, a single message continues its thread.
        let fixed = usize::from(!is_whole && !matches!(self.protocol, UseChat | AgUi | LangGraph));
        let (mut shown, mut visited) = (Vec::<Exchange>::new(), Vec::<Vec<Exchange>>::new());
        let first_write = self.tools.calls().len();
        for step in 0..STEPS {
            if step == STEPS / 2 {
                self = self.restarted();
            }
            if step > 0 && seed.below(4) == 0 {
                shown.clone_from(seed.pick(&visited));
            }
            while is_whole && shown.len() > 2 && seed.below(3) == 0 {
                shown.remove(1 + seed.below(shown.len() - 2));
            }
            let mut new = Exchange {
                id: format!("m{step}"),
                question: seed.pick::<&str>(questions),
                ..Exchange::default()
            };
            if shown.len() > fixed && seed.below(5) < 2 {
                let places = shown.len() - fixed;
                let old = shown
                    .split_off(fixed + seed.below(places).max(seed.below(places)))
                    .remove(0);
                match seed.below(3) {
                    0 | 1 => new = old,
                    // An edit keeps its id in `useChat`, and gets a new one in assistant-ui.
                    _ if !is_whole => new.id = old.id,
                    _ => {}
                }
            }
            self.send(&shown, &mut new);
            shown.push(new);
            story.push('\n');
            story.extend(
                shown
                    .iter()
                    .flat_map(|each| [each.question, ": ", &each.answer, ", "]),
            );
            self.check(&shown, first_write, &story);
            visited.push(shown.clone());
        }
        let staff = client(&self.desk, &self.up, &format!("{} --read", self.thread));
        let turns = staff
            .get(&format!(
                "/v1/transcript?user=ada&thread={}&last={STEPS}",
                self.thread
            ))
            .json(200);
        let turns = turns["turns"].as_array().unwrap();
        assert_eq!(
            turns.iter().find(|turn| turn.get("warnings").is_some()),
            None,
            "{story}"
        );
        assert_eq!(
            turns
                .iter()
                .filter(|turn| turn["replaced"] == false)
                .count(),
            shown.len(),
            "{story}"
        );
        self
    }
}

#[test]
fn through_chat_completions() {
    Page::new(Completions, usize::MAX).play(false).play(true);
}

#[test]
fn through_use_chat() {
    Page::new(UseChat, usize::MAX).play(false).play(true);
}

#[test]
fn through_ag_ui() {
    Page::new(AgUi, usize::MAX).play(false).play(true);
}

#[test]
fn through_responses() {
    Page::new(Items, usize::MAX).play(true);
    Page::new(References, usize::MAX).play(true);
    Page::new(Previous, usize::MAX).play(false);
}

#[test]
fn through_langgraph() {
    Page::new(LangGraph, usize::MAX).play(false);
}

#[test]
fn with_a_model_that_repeats_itself() {
    Page::new(Completions, 2).play(false).play(true);
}
