//! Executes the workflow of a section `[workflow.NAME]`. The host passes its steps as a setting.
//!
//! `manes` contains this component. After a change, `just components` writes it again.

use manes_sdk::prelude::*;
use manes_sdk::{Payload, peers, tasks, tools};
use manes_workflow::{
    ANSWER_LOST, CHANGED, CONFIRMED, Change, Outcome, Peer, Performer, RETURNED, STEP_NOTE,
    StepNote, TaskEvent, Team, Workflow, run,
};
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The setting with the steps.
const STEPS: &str = "workflow";

/// The attribute in which an inner workflow tells the outer one how people have changed its event.
const CHANGES: &str = "maneschanges";

/// Takes the place of [`CHANGES`] if the inner workflow has done nothing, because the outer one has to check them first.
const RETURNED_CHANGES: &str = "manesreturned";
/// The attribute with which the outer workflow asks for that.
const CHECKED: &str = "maneschecked";

/// The agent.
pub struct WorkflowAgent;

/// Performs steps with the functions of the host.
#[derive(Default)]
struct Host {
    flow_number: u64,
    name: String,
    /// The tasks that ask people.
    questions: BTreeSet<String>,
    /// The answers that are texts, but look like a number or a flag.
    numerals: BTreeSet<String>,
    changes: BTreeMap<String, Change>,
    changed_input: Option<Change>,
    own_changes: Option<Change>,
    is_checked: bool,
    /// The schemas of the tools' arguments, once one is needed.
    schemas: OnceCell<BTreeMap<String, Value>>,
    /// Why the answer of the last call is not whole.
    lost_answer: Option<String>,
}

impl Host {
    /// The data of an event. A plain text stays a text, unless it is a whole object or list.
    fn data(&mut self, event: &Event) -> Result<Value, String> {
        let text = match &event.data {
            Payload::Text(text) => text,
            Payload::Binary(bytes) if bytes.is_empty() => return Ok(Value::Null),
            Payload::Binary(bytes) => {
                return serde_json::from_slice(bytes)
                    .or_else(|_| str::from_utf8(bytes).map(Value::from))
                    .map_err(|_| {
                        let topic = &event.topic;
                        format!("the data of {topic} is binary, and a workflow can pass on only JSON and text; send the name of a file instead")
                    });
            }
        };
        Ok(match serde_json::from_str(text) {
            Ok(value @ (Value::Object(_) | Value::Array(_))) => value,
            Ok(value) if !event.content_type.starts_with("text/") => value,
            Ok(_) => {
                self.numerals.insert(text.clone());
                json!(text)
            }
            Err(_) => json!(text),
        })
    }

    fn outcome(&mut self, task: &str, outcome: &tasks::Outcome) -> Outcome {
        let event = match (outcome, outcome.event()) {
            (tasks::Outcome::Open, _) => return Outcome::Open,
            (_, Err(why)) => return Outcome::Failed(why),
            (_, Ok(event)) => event,
        };
        let changes = [(CHANGES, false), (RETURNED_CHANGES, true)]
            .into_iter()
            .find_map(|(name, is_returned)| {
                let values = serde_json::from_str(event.extension(name)?).ok()?;
                Some(Change {
                    values,
                    is_returned,
                })
            });
        self.changes
            .extend(changes.map(|changes| (task.to_owned(), changes)));
        let data = match self.data(event) {
            Ok(data) => data,
            Err(why) => return Outcome::Failed(why),
        };
        match self.questions.contains(task) {
            true => serde_json::from_value::<Result<Value, String>>(data)
                .unwrap_or_else(|error| Err(error.to_string()))
                .map_or_else(Outcome::Failed, Outcome::Done),
            false => Outcome::Done(data),
        }
    }

    /// The output of a call. For a write whose answer is not whole, it has what is left of the data.
    fn output(&mut self, tool: &str, arguments: &Value) -> Result<tools::Output, String> {
        self.lost_answer = None;
        match tools::call(tool, &arguments.to_string()) {
            Ok(output) => {
                let is_confirmed = output.data.is_none() && output.text == CONFIRMED;
                self.lost_answer = is_confirmed.then(|| CONFIRMED.to_owned());
                Ok(output)
            }
            Err(tools::Error::Failed(why)) if why.starts_with(ANSWER_LOST) => {
                let (why, rest) = why.split_once('\n').unwrap_or((&why, "null"));
                self.lost_answer = Some(why.to_owned());
                Ok(tools::Output {
                    text: why.replacen(ANSWER_LOST, "", 1),
                    data: Some(rest.to_owned()),
                })
            }
            Err(error) => {
                if let tools::Error::Denied(why) = &error {
                    let values = why
                        .strip_prefix(RETURNED)
                        .and_then(|json| serde_json::from_str(json).ok());
                    self.changed_input = values.map(|values| Change {
                        values,
                        is_returned: true,
                    });
                }
                Err(error.explanation())
            }
        }
    }

    /// The text of an output, without the remark of the host about changed arguments.
    fn without_change<'a>(&mut self, text: &'a str) -> &'a str {
        let Some(rest) = text.strip_prefix(CHANGED) else {
            return text;
        };
        let mut json = serde_json::Deserializer::from_str(rest).into_iter();
        let values = json.next().and_then(Result::ok);
        self.changed_input = values.map(|values| Change {
            values,
            is_returned: false,
        });
        let rest = rest.get(json.byte_offset()..).unwrap_or_default();
        rest.strip_prefix(". ").unwrap_or(rest)
    }

    /// The schemas of a tool's arguments, by their names.
    fn arguments(&self, tool: &str) -> Option<&serde_json::Map<String, Value>> {
        let schema = |listed: tools::Tool| {
            Some((listed.name, serde_json::from_str(&listed.parameters).ok()?))
        };
        let all = self
            .schemas
            .get_or_init(|| tools::available().into_iter().filter_map(schema).collect());
        all.get(tool)?.get("properties")?.as_object()
    }

    /// Gives a tool such a text as a number or a flag, if its schema demands that.
    fn fit(&self, tool: &str, arguments: &mut Value) {
        let fields = arguments.as_object_mut().into_iter().flatten();
        let is_numeral = |value: &Value| {
            value
                .as_str()
                .is_some_and(|text| self.numerals.contains(text))
        };
        for (name, value) in fields.filter(|(_, value)| is_numeral(value)) {
            let field = self.arguments(tool).and_then(|all| all.get(name));
            let types = field.map(types).unwrap_or_default();
            if !types.is_empty()
                && !types.contains(&"string")
                && let Some(Ok(parsed)) = value.as_str().map(serde_json::from_str)
            {
                *value = parsed;
            }
        }
    }
}

/// The types that a schema names.
fn types(schema: &Value) -> Vec<&str> {
    match schema {
        Value::String(name) => vec![name],
        Value::Array(all) => all.iter().flat_map(types).collect(),
        _ => ["type", "anyOf", "oneOf"]
            .iter()
            .filter_map(|key| schema.get(key))
            .flat_map(types)
            .collect(),
    }
}

fn reason(error: tasks::Error) -> String {
    let (tasks::Error::Denied(why) | tasks::Error::Budget(why) | tasks::Error::Invalid(why)) =
        error;
    why
}

impl Performer for Host {
    fn start(&mut self, events: &[TaskEvent<'_>]) -> Result<Vec<String>, String> {
        let draft = |TaskEvent {
                         topic,
                         to,
                         data,
                         is_checked,
                     }: &TaskEvent<'_>| {
            let mut draft = match data {
                Value::String(text) => Draft::text(*topic, text),
                other => Draft::new(*topic, "application/json", Payload::Text(other.to_string())),
            };
            if *is_checked {
                draft = draft.extension(CHECKED, "true");
            }
            match to {
                Some(agent) => draft.to(*agent),
                None => draft,
            }
        };
        let drafts: Vec<Draft> = events.iter().map(draft).collect();
        tasks::start(&drafts).map_err(reason)
    }

    fn peers(&mut self, topic: &str) -> Result<Vec<Peer>, String> {
        let peer = |peer: peers::Peer| Peer {
            name: peer.name,
            queued: peer.queued,
            free: peer.free,
            is_failing: peer.failing,
            deviation: peer.deviation,
        };
        let found = peers::who(topic).map_err(|failure| match failure {
            Failure::Reject(why) => why,
            Failure::Retry(retry) => retry.reason,
        })?;
        Ok(found.into_iter().map(peer).collect())
    }

    fn flow_number(&mut self) -> u64 {
        self.flow_number
    }

    fn wait(
        &mut self,
        tasks: &[String],
        need: usize,
        within_ms: Option<u64>,
    ) -> Result<Vec<Outcome>, String> {
        let outcomes = tasks::wait(tasks, need, within_ms.map(Duration::from_millis));
        let outcomes = tasks.iter().zip(outcomes.map_err(reason)?);
        Ok(outcomes
            .map(|(task, outcome)| self.outcome(task, &outcome))
            .collect())
    }

    fn cancel(&mut self, tasks: &[String]) {
        if let Err(error) = tasks::cancel(tasks) {
            log::warn!("cannot cancel tasks: {}", reason(error));
        }
    }

    fn call(&mut self, tool: &str, input: &Value) -> Result<Value, String> {
        let is_object = input.is_object();
        let mut arguments = match is_object {
            true => input.clone(),
            false => json!({ "input": input }),
        };
        self.fit(tool, &mut arguments);
        self.changed_input = None;
        let answer = self.output(tool, &arguments).map(|output| {
            let text = self.without_change(&output.text);
            let data = output
                .data
                .as_deref()
                .and_then(|data| serde_json::from_str(data).ok());
            data.unwrap_or_else(|| match serde_json::from_str(text) {
                Ok(value @ (Value::Object(_) | Value::Array(_))) => value,
                _ => json!(text),
            })
        });
        if is_object {
            return answer;
        }
        let single = |mut arguments: Value| arguments.get_mut("input").map(Value::take);
        self.changed_input = self.changed_input.take().and_then(
            |Change {
                 values,
                 is_returned,
             }| {
                Some(Change {
                    values: single(values)?,
                    is_returned,
                })
            },
        );
        // People return the arguments.
        answer.map(|answer| match Team::default().asks(tool) {
            true => single(answer.clone()).unwrap_or(answer),
            false => answer,
        })
    }

    fn prove(&mut self, tasks: &[String]) -> Result<(), String> {
        tasks::prove(tasks).map(drop).map_err(|error| match error {
            tasks::ProofError::Different(why) => format!("it did something else again: {why}"),
            tasks::ProofError::Impossible(why) => why,
        })
    }

    fn ask(&mut self, people: &str, input: &Value) -> Result<String, String> {
        let ([topic, _], name) = (Team::question_topics(&self.name), self.name.clone());
        let event = TaskEvent {
            topic: &topic,
            to: Some(&name),
            data: json!([people, input]),
            is_checked: false,
        };
        let task = self.start(&[event])?.concat();
        self.questions.insert(task.clone());
        Ok(task)
    }

    fn changes(&mut self, task: &str) -> Option<Change> {
        self.changes.remove(task)
    }

    fn changed_input(&mut self) -> Option<Change> {
        self.changed_input.take()
    }

    fn lost_answer(&mut self) -> Option<String> {
        self.lost_answer.take()
    }

    fn pass_on(&mut self, change: Change) {
        self.own_changes = Some(change);
    }

    fn is_checked(&self) -> bool {
        self.is_checked
    }

    fn takes_single_value(&mut self, tool: &str) -> bool {
        (self.arguments(tool)).is_none_or(|all| all.is_empty() || all.contains_key("input"))
    }

    fn note(&mut self, note: &StepNote<'_>) {
        log::trace!("{STEP_NOTE}"; note = json!(note));
    }

    fn warn(&mut self, text: &str) {
        log::warn!("{text}");
    }

    fn now_ms(&mut self) -> u64 {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
    }
}

impl Agent for WorkflowAgent {
    type Input = Event;
    const INFO: Info = Info::new("workflow", "0.1.0", "Executes the steps of a workflow");

    fn handle(event: Event, _: &Event) -> Handled {
        let steps =
            context::config(STEPS).ok_or_else(|| reject("the setting `workflow` is missing"))?;
        let workflow: Workflow = serde_json::from_str(&steps)
            .map_err(|error| reject(format!("the setting `workflow` is invalid: {error}")))?;
        let is_inner = event.source.starts_with("agent/");
        let mut host = Host {
            is_checked: is_inner && event.extension(CHECKED).is_some(),
            flow_number: flow_number(&event),
            name: workflow.team.asks_as.clone().unwrap_or_default(),
            ..Host::default()
        };
        let [question, decision] = Team::question_topics(&host.name);
        if event.topic == question {
            if let Some(stop) = workflow.stop {
                return Err(reject(stop.why));
            }
            let (people, input): (String, Value) = event.json()?;
            if event.source != format!("agent/{}", host.name) || !workflow.team.asks(&people) {
                return Err(reject("only the workflow itself can ask its questions"));
            }
            return emit(decision, &host.call(&people, &input));
        }
        let data = host.data(&event).map_err(reject)?;
        let answer = run(&workflow, data, &mut host).map_err(reject)?;
        let topic = format!("{}.done", event.topic);
        let done = match answer {
            Value::String(text) => Draft::text(topic, text),
            answer => Draft::json(topic, &answer)?,
        };
        Ok(vec![match host.own_changes.filter(|_| is_inner) {
            Some(Change {
                values,
                is_returned: true,
            }) => done.extension(RETURNED_CHANGES, values.to_string()),
            Some(Change { values, .. }) => done.extension(CHANGES, values.to_string()),
            None => done,
        }])
    }
}

/// A hash of the event's thread, or else a part of the id of its flow, which is random.
fn flow_number(event: &Event) -> u64 {
    let Some(thread) = event.thread() else {
        return u64::from_str_radix(event.flow.get(..16).unwrap_or_default(), 16)
            .unwrap_or_default();
    };
    let bytes = event
        .user()
        .unwrap_or_default()
        .bytes()
        .chain([0])
        .chain(thread.bytes());
    // FNV-1a, whose low bits are weak by themselves.
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    (hash ^ (hash >> 32))
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        .rotate_left(32)
}

manes_sdk::agent!(WorkflowAgent);
