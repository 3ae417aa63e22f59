//! Calls what version 0.3.0 added to the SDK for Rust.

use manes_sdk::calls::{self, Id, Pending};
use manes_sdk::relay::{self, Format, Request};
use manes_sdk::{http, memory, models, prelude::*, tools};
use serde_json::{Value, json};
use std::time::Duration;

#[derive(Deserialize)]
struct Ask {
    name: String,
}

fn parse(text: &str) -> Result<Value, Failure> {
    serde_json::from_str(text).map_err(|error| reject(error.to_string()))
}

fn body(question: &str, is_streamed: bool) -> Value {
    json!({ "messages": [{ "role": "user", "content": question }], "max_tokens": 100, "stream": is_streamed })
}

fn send(format: Format, body: &Value) -> Result<Value, Failure> {
    parse(&relay::start(&Request::new("default", format, body)).finish()?)
}

fn stream(question: &str) -> Result<String, Failure> {
    let (mut events, mut text) = (String::new(), String::new());
    let request = Request::new("default", Format::Chat, &body(question, true));
    relay::stream(&request, |piece| events += piece)?;
    for line in events.lines().filter(|line| line.starts_with("data: {")) {
        let delta = &parse(&line["data: ".len()..])?["choices"][0]["delta"];
        text += delta["content"].as_str().unwrap_or_default();
    }
    Ok(text)
}

struct Program;

impl Agent for Program {
    type Input = Ask;
    const INFO: Info = Info::new("rust", "0.3.0", "Calls the additions")
        .subscribes(&["rust"])
        .publishes(&["rust.done"]);

    fn handle(Ask { name }: Ask, event: &Event) -> Handled {
        let mut result = json!({ "user": event.user(), "thread": event.thread() });

        let question = format!("Greet {name}.");
        let model = models::start(&models::Request {
            model: "default".into(),
            messages: vec![models::Message::User(question.clone())],
            tools: Vec::new(),
            schema: None,
            max_tokens: Some(100),
            temperature: None,
        });
        let tool: Pending<_> = tools::start("toolbox/add", r#"{"a":1,"b":2}"#);
        let ids: [Id; 2] = [model.id(), tool.id()];
        result["model"] = model.finish()?.turn.text.into();
        result["first"] = (calls::first(&ids, Some(Duration::from_secs(600))) == Some(1)).into();
        result["tool"] = parse(&tool.finish()?.data.unwrap_or_default())?;
        let ask = || models::start_ask("default", &question);
        assert_eq!(result["model"], ask().finish()?);
        let spare = ask();
        let ids = [spare.id()];
        spare.cancel();
        result["cancelled"] = calls::first(&ids, None).is_none().into();

        result["http"] = match http::start(&http::Request::new("POST", "no address")).finish() {
            Err(http::Error::Denied(_)) => "denied".into(),
            other => other?.status.into(),
        };

        let mut city = send(Format::Chat, &body("Name a city.", false))?;
        result["chat"] = city["choices"][0]["message"]["content"].take();
        let mut river = send(Format::Responses, &json!({ "input": "Name a river." }))?;
        result["responses"] = river["output"][0]["content"][0]["text"].take();
        let lake = relay::host::send(&Request {
            model: String::new(),
            format: Format::Messages,
            betas: "lakes".into(),
            body: body("Name a lake.", false).to_string(),
        })?;
        result["messages"] = parse(&lake)?["content"][0]["text"].take();
        result["stream"] = stream("Count to three.")?.into();

        memory::add("user/rust/count", 1)?;
        memory::add("user/rust/count", -3)?;
        let counter = memory::get("user/rust/count")?.ok_or_else(|| reject("no counter"))?;
        result["counter"] = counter.json()?;
        for drink in ["tea", "coffee", "milk", "tea"] {
            memory::add_member("thread/rust/", drink)?;
        }
        memory::remove_member("thread/rust/", "coffee")?;
        result["members"] = memory::members("thread/rust/")?.into();
        emit("rust.done", &result)
    }
}

manes_sdk::agent!(Program);
