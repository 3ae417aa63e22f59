//! `manes:llm` and `manes:tools`: calls of models and tools, by their names in the manifest.

use super::facts::{CallFacts, Classification, Effect};
use crate::function::FunctionId;
use manes_format::value::Value;
use serde_json::Value as Json;

/// The interface for language models.
pub const MODELS: &str = "manes:llm/chat";
/// The function of [`MODELS`] whose calls `manes:calls/relay-calls` starts.
pub const RELAY: &str = "relay";
/// The interface for tools.
pub const TOOLS: &str = "manes:tools/tools";
/// The model that an agent gets if it names none.
pub const DEFAULT_MODEL: &str = "default";

/// Classifies a call; `None` if the function belongs to another interface.
pub(super) fn classify(function: &FunctionId, args: &[Value]) -> Option<Classification> {
    let text = |place: usize| args.get(place).and_then(Value::as_str);
    let facts = match (function.unversioned(), function.name.as_str()) {
        (MODELS, "ask") => model(text(0)?, Json::Null),
        (MODELS, "complete") => {
            let Value::Record(fields) = args.first()? else {
                return None;
            };
            // The messages are not an argument for rules, and they may be large.
            let settings = fields.iter().filter(|(name, _)| name != "messages");
            let settings = settings.map(|(name, value)| (name.clone(), value.to_json()));
            model(args.first()?.field("model")?.as_str()?, settings.collect())
        }
        (MODELS, RELAY) => {
            let field = |name| args.first()?.field(name)?.as_str();
            model(
                field("model")?,
                super::relay::arguments(field("model")?, field("betas")?, field("body")?),
            )
        }
        // The answer has only granted tools.
        (TOOLS, "available") => {
            return Some(Classification {
                effect: Effect::Read,
                facts: CallFacts::Base,
            });
        }
        (TOOLS, "call") => CallFacts::Tool {
            name: text(0)?.to_owned(),
            arguments: serde_json::from_str(text(1)?).unwrap_or_default(),
        },
        _ => return None,
    };
    Some(Classification {
        effect: Effect::Write,
        facts,
    })
}

fn model(name: &str, arguments: Json) -> CallFacts {
    let name = if name.is_empty() { DEFAULT_MODEL } else { name };
    CallFacts::Model {
        name: name.to_owned(),
        arguments,
    }
}
