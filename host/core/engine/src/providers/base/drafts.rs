//! `wasi:logging` and `wasi:config`, on the log and the settings of the guest.

use super::{BaseInstance, CallResult, unknown};
use manes_format::value::Value;
use manes_policy::function::FunctionId;

impl BaseInstance {
    pub(super) fn draft(&mut self, function: &FunctionId, args: &[Value]) -> CallResult {
        let text = |text: &String| Value::String(text.clone());
        let config = &self.environment.config;
        let found = match (function.name.as_str(), args) {
            (
                "log",
                [
                    Value::Enum(level),
                    Value::String(context),
                    Value::String(message),
                ],
            ) => {
                let line = if context.is_empty() {
                    message.clone()
                } else {
                    format!("{context}: {message}")
                };
                return Ok(self.log(&[
                    Value::Enum(level.replace("critical", "error")),
                    Value::String(line),
                    Value::List(Vec::new()),
                ]));
            }
            ("get", [Value::String(key)]) => {
                Value::Option(self.setting(key).map(|value| Box::new(text(value))))
            }
            ("get-all", []) => {
                let own = config.iter().filter(|(key, _)| !key.starts_with("manes."));
                Value::List(
                    own.chain(self.revealed())
                        .map(|(key, value)| Value::Tuple(vec![text(key), text(value)]))
                        .collect(),
                )
            }
            _ => return Err(unknown(function)),
        };
        Ok(Some(Value::ok(Some(found))))
    }
}
