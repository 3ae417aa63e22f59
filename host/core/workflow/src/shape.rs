//! The form of an answer, as the manifest has it: `{ ok = "bool", objections = ["text"] }`.

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeSet;

/// The form of a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    untagged,
    expecting = "write \"text\", \"bool\" or \"number\", a list of one of these, a list of at least two different words, or a table of fields"
)]
pub enum AnswerShape {
    /// A simple value.
    Simple(SimpleShape),
    /// A list of values with the same form.
    List([Box<Self>; 1]),
    /// One of these words.
    Words(Words),
    /// An object with these fields. A model writes them in this order, so a reason can come before its verdict.
    Object(IndexMap<String, Self>),
}

/// The allowed words of a field: at least two, which no condition can confuse.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub struct Words(Vec<String>);

impl TryFrom<Vec<String>> for Words {
    type Error = &'static str;

    fn try_from(words: Vec<String>) -> Result<Self, Self::Error> {
        let distinct = BTreeSet::from_iter(words.iter().map(|word| word.trim().to_lowercase()));
        match words.len() > 1 && distinct.len() == words.len() {
            true => Ok(Self(words)),
            false => Err("at least two different words are needed"),
        }
    }
}

/// The form of a simple value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SimpleShape {
    /// A text.
    Text,
    /// True or false.
    Bool,
    /// A number.
    Number,
}

impl AnswerShape {
    /// The JSON schema of this form.
    #[must_use]
    pub fn schema(&self) -> Json {
        match self {
            Self::Simple(SimpleShape::Text) => json!({ "type": "string" }),
            Self::Simple(SimpleShape::Bool) => json!({ "type": "boolean" }),
            Self::Simple(SimpleShape::Number) => json!({ "type": "number" }),
            Self::List([item]) => json!({ "type": "array", "items": item.schema() }),
            Self::Words(words) => json!({ "type": "string", "enum": words }),
            Self::Object(fields) => {
                let properties = fields
                    .iter()
                    .map(|(name, shape)| (name.clone(), shape.schema()));
                let properties: Map<String, Json> = properties.collect();
                let required: Vec<&String> = fields.keys().collect();
                json!({
                    "type": "object",
                    "properties": properties,
                    "required": required,
                    "additionalProperties": false,
                })
            }
        }
    }
}
