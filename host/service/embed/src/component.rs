//! Components whose bytes and grants come from the application.

use anyhow::{Context as _, bail};
use manes_runtime::manifest::GivenComponent;
use serde::Serialize;
use std::fmt;
use std::sync::Arc;
use toml::map::Entry;
use toml::{Table, Value};

/// An agent or a capability from bytes, with its grants. Everything that you do not grant is denied.
///
/// Each method writes a key of the section that the component would have in `manes.toml`, and rules have the same syntax as there. The
/// host checks them when it loads the component.
///
/// ```
/// # let bytes = Vec::new();
/// let cashier = manes_embed::Component::agent("cashier", bytes)
///     .subscribe("order.placed")
///     .publish("order.priced")
///     .result("order.priced")
///     .import("shop:till/prices")
///     .http("GET api.example.com/v1/")
///     .with("limits", serde_json::json!({ "memory_mib": 64 }));
/// ```
#[derive(Clone)]
#[must_use]
pub struct Component {
    kind: &'static str,
    name: String,
    bytes: Vec<u8>,
    keys: Vec<(String, Result<Value, toml::ser::Error>)>,
    results: Vec<String>,
}

impl Component {
    /// An agent, which handles events. It needs at least one [subscription](Self::subscribe).
    pub fn agent(name: &str, bytes: impl Into<Vec<u8>>) -> Self {
        Self::new("agent", name, bytes.into())
    }

    /// A capability, which implements interfaces for other components.
    pub fn capability(name: &str, bytes: impl Into<Vec<u8>>) -> Self {
        Self::new("capability", name, bytes.into())
    }

    fn new(kind: &'static str, name: &str, bytes: Vec<u8>) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            bytes,
            keys: Vec::new(),
            results: Vec::new(),
        }
    }

    /// Sends the agent the events of a topic, such as `order.placed` or `order.*`.
    pub fn subscribe(self, topic: &str) -> Self {
        self.with("subscribe", [topic])
    }

    /// Lets the agent emit events on a topic.
    pub fn publish(self, rule: &str) -> Self {
        self.with("publish", [rule])
    }

    /// Makes the events of a topic results of their flow, which need no subscriber. This grants nothing.
    pub fn result(mut self, topic: &str) -> Self {
        self.results.push(topic.to_owned());
        self
    }

    /// Lets it call an interface of a capability, as in `shop:till/prices`. This is the key `capabilities`.
    pub fn import(self, rule: &str) -> Self {
        self.with("capabilities", [rule])
    }

    /// Lets it send HTTP requests, as in `GET api.example.com/v1/`.
    pub fn http(self, rule: &str) -> Self {
        self.with("http", [rule])
    }

    /// Restricts its calls, as in `shop:till/refunds#pay ask if cents > 5000`. No grant cancels a restriction.
    pub fn restrict(self, rule: &str) -> Self {
        self.with("restrict", [rule])
    }

    /// Sets any key of the section, such as `limits`, `config` or `directories`. A list is added to an earlier one, and any other value
    /// can be set only once.
    pub fn with(mut self, key: &str, value: impl Serialize) -> Self {
        self.keys.push((key.to_owned(), Value::try_from(value)));
        self
    }

    pub(crate) fn into_given(self) -> anyhow::Result<(String, Arc<GivenComponent>)> {
        let context = || format!("cannot use the {} {}", self.kind, self.name);
        let results = self.results.iter().map(|topic| {
            let pattern = topic.parse();
            pattern.with_context(|| format!("its result {topic:?} is invalid"))
        });
        let given = GivenComponent {
            kind: self.kind,
            results: results.collect::<Result<_, _>>().with_context(context)?,
            keys: table(self.keys).with_context(context)?,
            bytes: self.bytes,
        };
        Ok((self.name, Arc::new(given)))
    }
}

fn table(keys: Vec<(String, Result<Value, toml::ser::Error>)>) -> anyhow::Result<Table> {
    let mut table = Table::new();
    for (key, value) in keys {
        let value = value.with_context(|| format!("TOML cannot express the value of `{key}`"))?;
        match table.entry(&key) {
            Entry::Vacant(free) => drop(free.insert(value)),
            Entry::Occupied(mut earlier) => match (earlier.get_mut(), value) {
                (Value::Array(earlier), Value::Array(further)) => earlier.extend(further),
                _ => bail!("`{key}` was set twice"),
            },
        }
    }
    Ok(table)
}

impl fmt::Debug for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}
