//! The form of an answer, as the manifest has it: `{ ok = "bool", objections = ["text"] }`.

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

/// The form of a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum AnswerShape {
    /// A simple value.
    Simple(SimpleShape),
    /// A list of values with the same form.
    List([Box<Self>; 1]),
    /// An object with these fields. A model writes them in this order, so a reason can come before its verdict.
    Object(IndexMap<String, Self>),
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
