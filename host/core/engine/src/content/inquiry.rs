//! The questions that a tool asks people in the middle of a call.
//!
//! Such a call has several rounds, each with its own records. A round that asks keeps an [`Inquiry`] in the notes of its outcome, and
//! drops the instance. The attempt continues from its records, arrives at the call again, and waits for each answer as it does for an
//! approval. The guest and a replay see only the last round.

use super::json_text::inexact_number;
use super::tool_schema;
use manes_format::ids::{Digest, hash};
use manes_policy::grants::Approvers;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// The note of a round that asks. Under the key of the call, it contains the inquiry as JSON text, which keeps order and fractions.
pub(crate) const ASKS: &str = "asks";
/// The note of the last round. It contains the key of the call.
pub(crate) const ANSWERED: &str = "answered";

/// What one round of a call asks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Inquiry {
    /// A random id, so that an answer counts for only one round.
    pub id: Digest,
    pub questions: Vec<ToolQuestion>,
    pub approvers: Approvers,
    /// What the source of the tool needs for the next round.
    pub state: Json,
}

impl Inquiry {
    /// The questions, each with the key for which its answer counts.
    pub(crate) fn keyed(&self) -> impl Iterator<Item = (Digest, &ToolQuestion)> {
        let key = |place: u64| Digest(hash("inquiry", &[&self.id.0, &place.to_be_bytes()]));
        (0..).map(key).zip(&self.questions)
    }
}

/// One question of a tool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolQuestion {
    pub message: String,
    /// The JSON schema of a form.
    pub schema: Option<Json>,
    /// A page that the person has to open. Its scheme is `http` or `https`.
    pub url: Option<String>,
    /// True if the client that has started the flow may answer.
    pub for_user: bool,
}

impl ToolQuestion {
    /// The values of an answer, together with the defaults of the form.
    ///
    /// # Errors
    /// The values do not fit the form.
    pub fn filled(&self, values: Option<&str>) -> Result<Json, String> {
        let text = values.unwrap_or("{}");
        let mut values: Map<String, Json> =
            serde_json::from_str(text).map_err(|_| "the values are not a JSON object")?;
        if let Some(number) = inexact_number(text) {
            return Err(format!("the number {number} would lose digits"));
        }
        let (schema, none) = (
            self.schema.as_ref().unwrap_or(&Json::Bool(true)),
            Map::new(),
        );
        let fields = schema
            .get("properties")
            .and_then(Json::as_object)
            .unwrap_or(&none);
        if let Some(unknown) = values.keys().find(|name| !fields.contains_key(*name)) {
            let known = Vec::from_iter(fields.keys());
            return Err(format!("{unknown:?} is not among its fields {known:?}"));
        }
        for (name, field) in fields {
            if let Some(default) = field.get("default").filter(|default| !default.is_null()) {
                values.entry(name).or_insert_with(|| default.clone());
            }
        }
        let values = Json::Object(values);
        tool_schema::check_with_formats(schema, &values).map(|()| values)
    }
}
