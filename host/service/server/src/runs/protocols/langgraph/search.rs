//! The filters, the order and the fields of lists.

use crate::parameters::{one_of, option, usable};
use crate::runs::messages::first_text;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The number of threads or states in an answer, unless the request has a `limit`.
const LIMIT: usize = 10;
const LIMIT_MAX: usize = 1000;
/// The number of paths in `extract`, as in LangGraph Server. Each one can copy a whole state.
const PATHS_MAX: usize = 10;

pub(super) type Metadata = Map<String, Value>;
type Paths = BTreeMap<String, String>;

/// A search for assistants, threads or states, in the form of LangGraph Server.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct GraphSearch {
    /// Values that the metadata must contain.
    metadata: Option<Metadata>,
    /// Values that the state must contain.
    values: Option<Metadata>,
    /// The status of a thread.
    status: Option<String>,
    /// The names of the threads.
    pub(super) ids: Option<Vec<String>>,
    /// The checkpoint before which the states end.
    pub(super) before: Value,
    /// The number of results. Without it, the answer contains 10 threads or states, or all assistants.
    pub(super) limit: Option<usize>,
    /// The number of results to skip.
    pub(super) offset: Option<usize>,
    /// With a `checkpoint_id`, the history contains only that state.
    pub(super) checkpoint: Value,
    /// The topic of an assistant.
    #[serde(deserialize_with = "option")]
    pub(super) graph_id: Option<String>,
    /// The name of an assistant, or else a part of it in any case.
    #[serde(deserialize_with = "option")]
    pub(super) name: Option<String>,
    /// The field that orders assistants or threads. Without it, the thread with the newest message comes first.
    #[serde(deserialize_with = "option")]
    sort_by: Option<String>,
    /// `asc` or `desc`.
    #[serde(deserialize_with = "option")]
    sort_order: Option<String>,
    /// The fields of each result.
    #[serde(deserialize_with = "option")]
    select: Option<Vec<String>>,
    /// Up to 10 paths such as `values.messages[-1]`, by the names under which `extracted` returns their values.
    #[serde(deserialize_with = "paths")]
    extract: Option<Paths>,
}

// A search for assistants, in which every key is an option. Its schema is that of the other searches.
#[derive(Debug, JsonSchema)]
#[schemars(transparent)]
pub(crate) struct AssistantSearch(pub(super) GraphSearch);

impl<'de> Deserialize<'de> for AssistantSearch {
    fn deserialize<D: Deserializer<'de>>(given: D) -> Result<Self, D::Error> {
        let mut keys: Metadata = option(given)?.unwrap_or_default();
        keys.retain(|name, value| {
            usable(name, GraphSearch::deserialize(json!({ name: value })).ok()).is_some()
        });
        Ok(Self(
            GraphSearch::deserialize(Value::from(keys)).unwrap_or_default(),
        ))
    }
}

impl GraphSearch {
    pub(super) fn matches(&self, found: &Value) -> bool {
        let has = |part, wanted: &Option<Metadata>| {
            wanted
                .iter()
                .flatten()
                .all(|(key, value)| found.get(part).and_then(|part| part.get(key)) == Some(value))
        };
        has("metadata", &self.metadata)
            && has("values", &self.values)
            && (self.status.is_none() || self.status.as_deref() == first_text(found, &["/status"]))
    }

    pub(super) fn limit(&self) -> usize {
        self.limit.unwrap_or(LIMIT).min(LIMIT_MAX)
    }

    pub(super) fn sort_key(&self, known: &[&str]) -> Option<&str> {
        one_of("sort_by", self.sort_by.as_deref(), known)
    }

    pub(super) fn descends(&self) -> Option<bool> {
        let order = self.sort_order.as_deref().map(str::to_lowercase);
        one_of("sort_order", order.as_deref(), &["asc", "desc"]).map(|order| order == "desc")
    }

    /// A result with the fields that the client wants.
    pub(super) fn shown(&self, view: Value) -> Value {
        let extracted: Option<Value> = self.extract.as_ref().map(|paths| {
            paths
                .iter()
                .map(|(name, path)| (name, at(&view, path).cloned()))
                .collect()
        });
        let mut view = selected(view, self.select.as_deref().unwrap_or_default());
        if let Some((view, extracted)) = view.as_object_mut().zip(extracted) {
            view.insert("extracted".to_owned(), extracted);
        }
        view
    }
}

fn paths<'de, D: Deserializer<'de>>(given: D) -> Result<Option<Paths>, D::Error> {
    let paths: Option<Paths> = option(given)?;
    Ok(paths.and_then(|paths| usable("extract", (paths.len() <= PATHS_MAX).then_some(paths))))
}

/// Narrows a view to these fields, unless there are none. `values.KEY` is one key of the state.
pub(super) fn selected(mut view: Value, fields: &[String]) -> Value {
    if let Some(view) = view.as_object_mut().filter(|_| !fields.is_empty()) {
        let keys: Vec<_> = fields
            .iter()
            .filter_map(|field| field.strip_prefix("values."))
            .collect();
        view.retain(|name, value| match value {
            _ if fields.contains(name) => true,
            Value::Object(values) if name == "values" && !keys.is_empty() => {
                values.retain(|key, _| keys.contains(&key.as_str()));
                true
            }
            _ => false,
        });
    }
    view
}

/// The value at a path such as `values.messages[-1].content`.
fn at<'a>(view: &'a Value, path: &str) -> Option<&'a Value> {
    path.split(['.', '[']).try_fold(view, |value, step| {
        let Some(index) = step.strip_suffix(']') else {
            return value.get(step);
        };
        let (items, index) = (value.as_array()?, index.parse::<isize>().ok()?);
        let start = if index < 0 { items.len() } else { 0 };
        items.get(start.checked_add_signed(index)?)
    })
}
