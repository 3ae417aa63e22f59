//! Calls every module of the SDK for Rust.

use manes_sdk::models::{self, Conversation};
use manes_sdk::schedules::{self, Schedule};
use manes_sdk::{http, memory, peers, prelude::*, tasks, tools};
use serde_json::{Value, json};
use std::time::Duration;

const SCHEMA: &str =
    r#"{"type":"object","required":["city"],"properties":{"city":{"type":"string"}}}"#;

#[derive(Deserialize)]
struct Ask {
    name: String,
    url: Option<String>,
}

#[derive(Deserialize)]
struct Verdict {
    ok: bool,
    why: String,
}

fn fetch(url: &str) -> Handled {
    let response = http::get(url)?;
    if response.status != 200 {
        return Err(retry(response.text(), 1000));
    }
    let request = http::Request::new("POST", url).header("accept", "text/plain");
    let response = http::send(&request.json(&response.json::<Value>()?)?)?;
    emit("rust.done", &response.header("content-type"))
}

fn parse(text: &str) -> Result<Value, Failure> {
    serde_json::from_str(text).map_err(|error| reject(error.to_string()))
}

struct Program;

impl Agent for Program {
    type Input = Ask;
    const INFO: Info = Info::new("rust", "0.2.0", "Calls every module")
        .subscribes(&["rust"])
        .publishes(&["rust.done", "judge", "auditor", "tick"]);

    fn handle(Ask { name, url }: Ask, event: &Event) -> Handled {
        if let Some(url) = url {
            return fetch(&url);
        }
        log::info!("started on {}", event.topic; source = event.source, attempt = context::attempt());
        let greeting = context::config("greeting").unwrap_or_default();
        let mut result = json!({ "greeting": format!("{greeting}, {name}") });

        result["model"] = models::ask("default", &format!("Greet {name}."))?.into();
        let mut chat = Conversation::new("You add numbers.").with_tools(tools::available());
        result["chat"] = chat.answer("What is 1 plus 2?")?.into();
        let mut chat = Conversation::new("You know cities.")
            .with_model("default")
            .with_example("Name a port.", r#"{"city":"Bergen"}"#)
            .with_schema(SCHEMA);
        result["city"] = parse(&chat.answer("Name a city.")?)?["city"].take();

        result["tools"] = tools::available()
            .into_iter()
            .map(|tool| tool.name)
            .collect();
        let sum = tools::call("toolbox/add", r#"{"a":1,"b":2}"#)?;
        result["tool"] = parse(&sum.data.unwrap_or_default())?;

        let agrees = |verdict: &Verdict| verdict.ok;
        result["task"] = tasks::ask::<Verdict>("judge", &name)?.why.into();
        let verdicts = tasks::ask_all::<Verdict>("judge", &[&name, "Bob"])?;
        result["tasks"] = verdicts.iter().map(agrees).collect();
        let decision = tasks::votes(&["judge", "auditor"], &name, 2, agrees)?;
        result["passed"] = decision.passed.into();
        let judges = peers::who("judge")?;
        let ids = tasks::start(&[Draft::text("judge", "Bob").after_ms(1).to(&judges[0].name)])?;
        let outcomes = tasks::wait(&ids, 1, Some(Duration::from_secs(600)))?;
        result["waited"] = outcomes[0].answer::<Verdict>().map_err(reject)?.why.into();
        tasks::cancel(&ids)?;

        memory::put("agent/name", &name, Some(0))?;
        let entry = memory::get("agent/name")?.ok_or_else(|| reject("the entry is missing"))?;
        result["memory"] = entry.json()?;
        let key = memory::append("agent/notes/", &"green tea")?;
        let notes = memory::scan("agent/notes/")?;
        result["notes"] = notes
            .iter()
            .flat_map(memory::Entry::json::<Value>)
            .collect();
        result["hits"] = memory::search("agent/notes/", "coffee", 5)?.len().into();
        memory::remove("agent/name", Some(entry.version))?;
        memory::remove(&key, None)?;

        schedules::set(&Schedule {
            name: "tick".into(),
            at: "30 8 * * 1-5".into(),
            zone: "Europe/Oslo".into(),
            topic: "tick".into(),
            data: r#"{"city":"Oslo"}"#.into(),
        })?;
        result["schedules"] = schedules::all().into_iter().map(|each| each.name).collect();
        schedules::remove("tick")?;
        result["left"] = (schedules::all().len() + memory::scan("agent/")?.len()).into();
        let draft = Draft::json("rust.done", &result)?;
        Ok(vec![draft.extension("priority", "low")])
    }
}

manes_sdk::agent!(Program);
