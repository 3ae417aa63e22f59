//! The tool `NAME/search`.

use crate::folder::Omission;
use crate::index::{Found, SharedIndex, is_damage};
use anyhow::Result;
use manes_engine::content::partial::Loss;
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolOutput, ToolSource,
};
use manes_search::{Account, Meaning};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// The name of the tool.
pub const TOOL: &str = "search";
const LIMIT_DEFAULT: usize = 5;
/// The most omissions that a warning names.
const NAMED_MAX: usize = 3;

/// What a model reads about the tool of the section `name`.
#[must_use]
pub fn description(name: &str) -> String {
    format!("Searches the documents in {name:?}.\nReturns the best passages, each with its source.")
}

/// The JSON schema of the arguments.
#[must_use]
pub fn parameters() -> Json {
    json!({
        "type": "object",
        "properties": {
            "query": { "type": "string", "minLength": 1, "maxLength": 1000, "description": "A question, or words that the passage may have." },
            "limit": { "type": "integer", "minimum": 1, "maximum": 20, "default": LIMIT_DEFAULT, "description": "The most passages to return." },
        },
        "required": ["query"],
        "additionalProperties": false,
    })
}

/// One sentence about the files that a search misses.
pub(crate) fn warning(omissions: &[Omission]) -> Option<String> {
    let mut unexpected = omissions.iter().filter(|omission| !omission.is_expected());
    let named =
        Vec::from_iter(unexpected.by_ref().take(NAMED_MAX).map(ToString::to_string)).join(". ");
    (!named.is_empty()).then(|| match unexpected.count() {
        0 => format!("Not fully searched: {named}."),
        more => format!("Not fully searched: {named}. `manes tools` lists {more} more."),
    })
}

#[derive(Debug, Clone)]
pub(crate) struct SearchTool {
    pub(crate) name: String,
    pub(crate) index: SharedIndex,
    pub(crate) meaning: Option<Arc<Meaning>>,
}

impl SearchTool {
    /// The call path has checked the arguments against the schema.
    async fn search(&self, arguments: &str, account: &mut Account<'_>) -> Result<ToolAnswer> {
        let arguments: Json = serde_json::from_str(arguments)?;
        let query = arguments
            .get("query")
            .and_then(Json::as_str)
            .unwrap_or_default()
            .to_owned();
        let limit = arguments
            .get("limit")
            .and_then(Json::as_f64)
            .map_or(LIMIT_DEFAULT, |limit| limit as usize);
        let mut warnings = Vec::from_iter(warning(&self.index.refresh().await?));
        let vector = match &self.meaning {
            Some(meaning) => {
                meaning
                    .prepare(&query, &mut self.index.clone(), account)
                    .await?
            }
            None => None,
        };
        account.log();
        // Most folders have a file that is no document, so only a search without its model counts as incomplete.
        let loss = account.warning.clone().map(|why| Loss::new(why).note());
        warnings.extend(account.warning.take());
        let passages = self
            .index
            .with(move |index| index.search(&query, vector.as_ref(), limit))
            .await?;
        Ok(ToolAnswer {
            notes: loss.into_iter().collect(),
            ..Ok(output(&passages, &warnings)).into()
        })
    }
}

impl ToolSource for SearchTool {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        vec![Tool {
            name: TOOL.to_owned(),
            description: description(&self.name),
            parameters: parameters(),
        }]
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        let mut account = Account::new(call.guest, call.allowance);
        let mut result = self.search(call.arguments, &mut account).await;
        if result.as_ref().is_err_and(is_damage) {
            result = self.search(call.arguments, &mut account).await;
        }
        let failed = |why: anyhow::Error| Err(ToolError::Unavailable(format!("{why:#}"))).into();
        ToolAnswer {
            cost: Some(account.cost),
            ..result.unwrap_or_else(failed)
        }
    }
}

fn output(passages: &[Found], warnings: &[String]) -> ToolOutput {
    let quoted = passages
        .iter()
        .map(|Found { file, passage }| match passage.place() {
            place if place.is_empty() => format!("[{file}]\n{}", passage.text),
            place => format!("[{file}, {place}]\n{}", passage.text),
        });
    let none = passages
        .is_empty()
        .then(|| "No passage matches. Try other words.".to_owned());
    let text = Vec::from_iter(quoted.chain(none).chain(warnings.iter().cloned())).join("\n\n");
    ToolOutput {
        text,
        data: Some(json!({ "passages": passages, "warnings": warnings }).to_string()),
    }
}
