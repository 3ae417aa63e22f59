//! Serves `wasmcloud:messaging` with events.
//!
//! A published message is an event that the attempt emits at its end, and a request is a task. So the grants, the limits and the records
//! of events cover both, and nothing here needs a record of its own.

use crate::abort::AbortReason;
use crate::call_path::CallPath;
use crate::content::event::{Draft, Event, EventContent, EventData, Payload, WitFailure};
use crate::content::messaging::{DONE, REPLY_TO, reply_topic, task_function};
use crate::limits::LimitKey;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use wasmtime::component::{ComponentType, Instance, Lower};
use wasmtime::{Result, Store, format_err};

/// The messages of one attempt.
#[derive(Debug, Default)]
pub(crate) struct Broker {
    pub(crate) published: Vec<Draft>,
    bytes: u64,
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct Message {
    subject: String,
    body: Vec<u8>,
    #[component(name = "reply-to")]
    reply_to: Option<String>,
}

/// Gives an event to the exported interface `handler` of an agent.
pub(crate) async fn deliver<T: Send>(
    store: &mut Store<T>,
    instance: &Instance,
    handler: &str,
    agent: &str,
    event: &Event,
) -> Result<Result<Vec<Draft>, WitFailure>> {
    let interface = instance.get_export_index(&mut *store, None, handler);
    let function = instance.get_export_index(&mut *store, interface.as_ref(), "handle-message");
    let function = function.ok_or_else(|| format_err!("{handler} lacks handle-message"))?;
    let handle =
        instance.get_typed_func::<(Message,), (Result<(), String>,)>(&mut *store, &function)?;
    let named = event.content.extensions.get(REPLY_TO).cloned();
    let message = Message {
        subject: event.topic.clone(),
        body: event.content.data.as_bytes().to_vec(),
        reply_to: Some(named.unwrap_or_else(|| reply_topic(agent))),
    };
    let (handled,) = handle.call_async(store, (message,)).await?;
    Ok(handled.map(|()| Vec::new()).map_err(WitFailure::Reject))
}

impl Broker {
    /// Answers a function of the interface `consumer`.
    pub(crate) async fn call(
        &mut self,
        path: &mut CallPath,
        function: &FunctionId,
        args: Vec<Value>,
    ) -> Result<Option<Value>> {
        let answer = match args.as_slice() {
            [message] => self.publish(path, message).map(|()| Ok(None))?,
            [Value::String(subject), Value::Bytes(body), Value::U32(ms)] => {
                request(path, subject, body, *ms).await?.map(Some)
            }
            _ => return Err(format_err!("{function} has got other arguments")),
        };
        let failed = |why| Value::err(Some(Value::String(why)));
        Ok(Some(answer.map_or_else(failed, Value::ok)))
    }

    fn publish(&mut self, path: &CallPath, message: &Value) -> Result<()> {
        let (Some(Value::String(subject)), Some(Value::Bytes(body)), Some(Value::Option(reply_to))) = (
            message.field("subject"),
            message.field("body"),
            message.field("reply-to"),
        ) else {
            return Err(format_err!("the message has another type"));
        };
        self.bytes += message.payload_bytes() as u64;
        // The end of the attempt would refuse these events too, but the host keeps them in its memory until then.
        for (key, what, used) in [
            (
                LimitKey::DraftsMax,
                "number",
                self.published.len() as u64 + 1,
            ),
            (LimitKey::RecordedMib, "size", self.bytes.div_ceil(1 << 20)),
        ] {
            let max = key.of(path.limits());
            if used > max {
                let what = format!("the {what} of the published messages");
                let advice = key.advice(&path.section(), max, used);
                return Err(AbortReason::Limit { what, advice }.into());
            }
        }
        let content = EventContent::recognised(body.clone());
        let reply_to = reply_to.as_deref().and_then(Value::as_str);
        self.published.push(Draft {
            topic: subject.clone(),
            content_type: content.content_type,
            data: match content.data {
                EventData::Text(text) => Payload::Text(text),
                EventData::Bytes(bytes) => Payload::Binary(bytes),
            },
            delay_ms: 0,
            extensions: Vec::from_iter(reply_to.map(|to| (REPLY_TO.to_owned(), to.to_owned()))),
        });
        Ok(())
    }
}

fn record<const N: usize>(fields: [(&str, Value); N]) -> Value {
    Value::Record(fields.map(|(name, value)| (name.to_owned(), value)).into())
}

/// The payload of a variant, or of an `ok`.
fn payload(value: &Value) -> Option<&Value> {
    match value {
        Value::Variant(_, inner) | Value::Result(Ok(inner)) => inner.as_deref(),
        _ => None,
    }
}

/// Calls a function of `manes:flow/tasks`, and returns its value or the reason of its error.
async fn task(path: &mut CallPath, name: &str, args: Vec<Value>) -> Result<Result<Value, String>> {
    let function = task_function(name).ok_or_else(|| format_err!("tasks lack {name}"))?;
    Ok(match path.call(function, args).await? {
        Some(Value::Result(Ok(value))) => Ok(value.map_or(Value::List(Vec::new()), |value| *value)),
        Some(Value::Result(Err(Some(error)))) => Err(reason(&error)),
        _ => Err(format!("{name} has failed")),
    })
}

fn reason(case: &Value) -> String {
    let text = payload(case).and_then(Value::as_str);
    text.unwrap_or_default().to_owned()
}

async fn request(
    path: &mut CallPath,
    subject: &str,
    body: &[u8],
    timeout_ms: u32,
) -> Result<Result<Value, String>> {
    let content = EventContent::recognised(body.to_vec());
    let (case, data) = match content.data {
        EventData::Text(text) => ("text", Value::String(text)),
        EventData::Bytes(bytes) => ("binary", Value::Bytes(bytes)),
    };
    let draft = record([
        ("topic", Value::String(subject.to_owned())),
        ("content-type", Value::String(content.content_type)),
        ("data", Value::Variant(case.to_owned(), Some(data.into()))),
        ("delay-ms", Value::U32(0)),
        ("extensions", Value::List(Vec::new())),
    ]);
    let ids = match task(path, "start", vec![Value::List(vec![draft])]).await? {
        Ok(ids) => ids,
        failed => return Ok(failed),
    };
    let within = Value::Option(Some(Value::U64(timeout_ms.into()).into()));
    let outcomes = match task(path, "wait", vec![ids, Value::U32(1), within]).await? {
        Ok(Value::List(outcomes)) => outcomes,
        failed => return Ok(failed),
    };
    Ok(match outcomes.first().map(|outcome| (outcome, payload(outcome))) {
        Some((_, Some(Value::List(results)))) => results.iter().find_map(reply).ok_or_else(|| {
            format!("the handlers of {subject} have ended without an event on a topic that ends in {DONE}")
        }),
        Some((failed, Some(_))) => Err(reason(failed)),
        _ => Err(format!("{subject} has not answered within {timeout_ms} ms")),
    })
}

/// A result of a task as a message, if it is an answer.
fn reply(event: &Value) -> Option<Value> {
    let topic = event.field("topic")?.as_str()?;
    let body = match payload(event.field("data")?)? {
        Value::String(text) => Value::Bytes(text.clone().into_bytes()),
        bytes => bytes.clone(),
    };
    topic.ends_with(DONE).then(|| {
        record([
            ("subject", Value::String(topic.to_owned())),
            ("body", body),
            ("reply-to", Value::Option(None)),
        ])
    })
}
