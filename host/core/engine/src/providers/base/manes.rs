//! The host's own base interfaces: log and context.

use super::{BaseInstance, CallResult, unknown};
use crate::deploy;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use std::borrow::Cow;

impl BaseInstance {
    /// Writes a log line and never fails. The record always holds the whole line. The budget only
    /// limits the text that reaches the host's log.
    pub(super) fn log(&mut self, args: &[Value]) -> Option<Value> {
        let [level, message, fields] = args else {
            return None;
        };
        let level = level.as_str().unwrap_or("info");
        let message = message.as_str().unwrap_or_default();
        let line = match fields {
            // A developer has added the line to see these values.
            Value::List(fields) if self.journal.is_replaying() => Cow::Owned(fields.iter().fold(
                message.to_owned(),
                |line, field| match field {
                    Value::Tuple(pair)
                        if let [Value::String(name), Value::String(value)] = pair.as_slice() =>
                    {
                        line + " " + name + "=" + value
                    }
                    _ => line,
                },
            )),
            // Long fields are shortened, and only the text that is shown counts.
            Value::List(items) if !items.is_empty() => {
                Cow::Owned(format!("{message} {}", manes_policy::diff::show(fields)))
            }
            _ => Cow::Borrowed(message),
        };
        let line = self.streams.budget(&line)?;
        let agent = &self.environment.name;
        let line = crate::content::native::with_name(line, agent);
        let text = self.streams.escaped(&line);
        match level {
            "error" => tracing::error!(target: "guest", %agent, "{text}"),
            "warn" => tracing::warn!(target: "guest", %agent, "{text}"),
            "info" => tracing::info!(target: "guest", %agent, "{text}"),
            "debug" => tracing::debug!(target: "guest", %agent, "{text}"),
            _ => tracing::trace!(target: "guest", %agent, "{text}"),
        }
        None
    }

    /// The variables with the real values of secrets. They are settings too.
    pub(super) fn revealed(&self) -> impl Iterator<Item = (&String, &String)> {
        let names = deploy::revealed(&self.environment.config);
        let variables = self
            .environment
            .env
            .iter()
            .map(|(name, value)| (name, value));
        variables.filter(move |(name, _)| names.contains_key(*name))
    }

    pub(super) fn setting(&self, key: &str) -> Option<&String> {
        let revealed = || Some(self.revealed().find(|(name, _)| *name == key)?.1);
        self.environment.config.get(key).or_else(revealed)
    }

    pub(super) fn context(&self, function: &FunctionId, args: &[Value]) -> CallResult {
        Ok(Some(match (function.name.as_str(), args) {
            ("config", [Value::String(key)]) => {
                let value = self.setting(key);
                Value::Option(value.map(|value| Box::new(Value::String(value.clone()))))
            }
            ("attempt", []) => Value::U32(self.environment.attempt),
            _ => return Err(unknown(function)),
        }))
    }
}
