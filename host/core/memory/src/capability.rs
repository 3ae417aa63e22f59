//! Answers the calls of `manes:memory/memory`.
//!
//! An attempt sees its own changes together with the entries of the memory.

use crate::entries::{Entries, MemoryEntry, MemoryError};
use crate::memory::Memory;
use crate::vectors::MemoryBacklog;
use manes_engine::abort::AbortReason;
use manes_engine::content::memory_keys;
use manes_engine::content::time::rfc3339;
use manes_engine::interface::{WitError, parse_wit};
use manes_engine::journal::{AttemptContext, MemoryChange, Merge};
use manes_engine::provider::embedding::Embedder;
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_format::value::Value;
use manes_search::{Account, CANDIDATES, Meaning, passages};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The contract.
const WIT: &str = include_str!("../../../../wit/memory/memory.wit");
/// The name of the provider in records.
const NAME: &str = "memory";
/// The largest value, in bytes.
const VALUE_BYTES_MAX: usize = 256 << 10;
/// The largest key, in bytes.
const KEY_BYTES_MAX: usize = 512;
/// The largest sum of the values that an attempt can change, in bytes.
const CHANGED_BYTES_MAX: usize = 8 << 20;
/// The largest sum of the values in one answer, in bytes.
const ANSWER_BYTES_MAX: usize = 512 << 10;
/// The most entries that one search finds.
const HITS_MAX: usize = 100;
/// The longest time of a search, with the time to wait for other searches, but without its embeddings.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(30);
/// The most entries in one answer.
const ENTRIES_MAX: usize = 1_000;

/// The memory as a capability of agents. With a `model`, it also searches by meaning. `is_divided` says that it belongs to one of
/// several partitions.
///
/// # Errors
/// The contract of Manes cannot be read.
pub fn capability(
    memory: Arc<Memory>,
    model: Option<Arc<dyn Embedder>>,
    is_divided: bool,
) -> Result<BuiltinCapability, WitError> {
    let interfaces = BuiltinInterfaces::from(parse_wit(WIT)?);
    let meaning = model.map(|model| Arc::new(Meaning::new(model)));
    let priced = meaning.clone();
    let create = move |guest: &GuestContext, interfaces| MemoryInstance {
        interfaces,
        memory: memory.clone(),
        meaning: meaning.clone(),
        guest: guest.clone(),
        is_divided,
    };
    // The ledger can delay a call, if another attempt commits its changes.
    let capability = BuiltinCapability::new(NAME, interfaces, create)
        .with_own_deadline()
        .only_on_leader();
    let Some(meaning) = priced else {
        return Ok(capability);
    };
    Ok(capability
        .with_version(meaning.model().name())
        .with_model("search", meaning.model().name())
        .with_cost(move |args| {
            let words = args.get(1).and_then(Value::as_str);
            meaning.cost(words.and_then(embedded).unwrap_or_default())
        }))
}

/// The part of a query that the model gets.
fn embedded(words: &str) -> Option<&str> {
    passages(words).next()
}

#[derive(Debug)]
struct MemoryInstance {
    interfaces: BuiltinInterfaces,
    memory: Arc<Memory>,
    meaning: Option<Arc<Meaning>>,
    guest: GuestContext,
    is_divided: bool,
}

/// Why a call returns an error.
#[derive(Debug)]
enum Refusal {
    /// The entry has this version.
    Conflict(u64),
    /// The key or the value is invalid.
    Invalid(String),
    /// The memory cannot be used.
    Failed(MemoryError),
}

impl From<MemoryError> for Refusal {
    fn from(error: MemoryError) -> Self {
        Self::Failed(error)
    }
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Invalid(why)
    }
}

/// Checks a change that an operator makes.
///
/// # Errors
/// The key or the value is invalid.
pub fn check_change(key: &str, value: Option<&str>) -> Result<(), MemoryError> {
    let checked = match key.split_once('/') {
        Some(("agent", rest)) => Err(format!(
            "write agents/NAME/{rest}, with the name of the agent"
        )),
        Some(("user" | "thread", rest)) => Err(format!(
            "write users/USER/{rest} or threads/USER/THREAD/{rest}, with the names"
        )),
        Some((scope @ ("users" | "threads"), rest)) => {
            let has_user = memory_keys::owner(key).is_some() || key.starts_with("threads/-/");
            let names = if scope == "users" { 1 } else { 2 };
            match rest.splitn(names + 1, '/').nth(names).filter(|_| has_user) {
                Some(rest) => check_key(&format!("user/{rest}"), false)
                    .and_then(|()| check_size(value.unwrap_or_default())),
                None => Err(format!(
                    "{key:?} is not a key; write users/USER/… or threads/USER/THREAD/…, with %25, %2F and %2A for %, / and * in a name"
                )),
            }
        }
        Some(("schedules" | "once" | "partitions" | "nats" | "sources", _)) if value.is_none() => {
            Ok(())
        }
        Some(("schedules", _)) => {
            Err("only agents set these schedules; use [schedule.NAME] in the manifest".to_owned())
        }
        Some(("tokens", _)) => Err("use `manes token create` and `manes token revoke`".to_owned()),
        Some(("baselines", _)) if value.is_some() => {
            Err("set it with `manes baseline AGENT`".to_owned())
        }
        Some(("scores", _)) if value.is_some() => {
            Err("set it with `manes score FLOW SCORE`".to_owned())
        }
        Some(("baselines" | "scores", _)) => Ok(()),
        _ => check_key(key, false).and_then(|()| check_size(value.unwrap_or_default())),
    };
    checked.map_err(MemoryError::Invalid)
}

/// Checks a key, or the beginning of one.
fn check_key(key: &str, is_prefix: bool) -> Result<(), String> {
    let scopes = ["flow/", "agent/", "agents/", "shared/", "user/", "thread/"];
    let Some(rest) = scopes.iter().find_map(|scope| key.strip_prefix(scope)) else {
        return Err(format!(
            "{key:?} is not a key; a key begins with flow/, agent/, agents/NAME/, shared/, user/ or thread/"
        ));
    };
    if rest.is_empty() && !is_prefix {
        return Err(format!("{key:?} is not a key; add a name after the slash"));
    }
    if key.len() > KEY_BYTES_MAX {
        return Err(format!(
            "the key has {} bytes; at most {KEY_BYTES_MAX} are possible",
            key.len()
        ));
    }
    if key.contains(|c: char| c == '*' || c.is_control()) {
        return Err(format!(
            "{key:?} is not a key; it must not contain * or control characters"
        ));
    }
    Ok(())
}

fn check_size(value: &str) -> Result<(), String> {
    match value.len() {
        ..=VALUE_BYTES_MAX => Ok(()),
        size => Err(format!(
            "the value has {size} bytes; at most {VALUE_BYTES_MAX} are possible; divide it into several entries"
        )),
    }
}

/// An entry as an agent sees it. `key` has the form in which the agent wrote it.
fn entry(key: &str, value: &str, version: u64, changed_ns: u64) -> Json {
    json!({ "key": key, "value": value, "version": version, "changed": rfc3339(changed_ns) })
}

/// The keys that an agent sees begin with `prefix`, and full keys begin with `full`.
fn shown(prefix: &str, full: &str, key: &str) -> String {
    format!("{prefix}{}", key.strip_prefix(full).unwrap_or_default())
}

/// The value that an attempt sees after its own change.
fn value_after(
    entries: &Entries,
    key: &str,
    change: &MemoryChange,
) -> Result<Option<String>, MemoryError> {
    match change.merge {
        Some(Merge::Add { amount, .. }) => entries.sum(key, amount),
        _ => Ok(change.value.clone()),
    }
}

impl MemoryInstance {
    fn attempt(&self) -> &AttemptContext {
        self.guest.journal.subject()
    }

    fn now_ns(&self) -> u64 {
        self.guest.journal.system().clock.now_ns()
    }

    fn changed(&self, key: &str) -> Option<MemoryChange> {
        self.attempt()
            .memory
            .with(|changes| changes.get(key).cloned())
    }

    async fn get(&self, key: &str) -> Result<Json, Refusal> {
        check_key(key, false)?;
        let full = self.attempt().full_memory_key(key)?;
        let entries = self.memory.for_lookup().await?;
        if let Some(change) = self.changed(&full) {
            let (version, _) = entries.version(&full)?;
            let value = value_after(&entries, &full, &change)?;
            return Ok(value.as_deref().map_or(Json::Null, |value| {
                entry(key, value, version + 1, self.now_ns())
            }));
        }
        let found = entries.get(&full)?;
        Ok(found.map_or(Json::Null, |found| self.given(key, &found)))
    }

    /// A stored entry as the agent gets it. The records of the attempt then hide the credentials in it too.
    fn given(&self, key: &str, found: &MemoryEntry) -> Json {
        self.attempt().credentials.learn_values(&found.hidden);
        entry(key, &found.value, found.version, found.changed_ns)
    }

    /// Checks a change. The call path adds it to the changes of the attempt when the call has succeeded.
    async fn change(
        &self,
        key: &str,
        value: Option<&str>,
        expected: Option<u64>,
    ) -> Result<Json, Refusal> {
        check_key(key, false)?;
        self.check_value(value.unwrap_or_default())?;
        let full = self.attempt().full_memory_key(key)?;
        let Some(expected) = expected else {
            return Ok(Json::Null);
        };
        let (version, exists) = self.memory.entries().await?.version(&full)?;
        let found = match self.changed(&full) {
            Some(MemoryChange { merge: Some(_), .. }) => {
                return Err(format!("this attempt has changed {key:?} as a counter or a set, so it cannot expect a version").into());
            }
            Some(change) => change.value.map_or(0, |_| version + 1),
            None if exists => version,
            None => 0,
        };
        match found == expected {
            true => Ok(Json::Null),
            false => Err(Refusal::Conflict(found)),
        }
    }

    async fn add(&self, key: &str) -> Result<Json, Refusal> {
        let found = self.get(key).await?;
        match Merge::sum(found.get("value").and_then(Json::as_str), 0) {
            Some(_) => Ok(Json::Null),
            None => Err(format!(
                "{key:?} is not a counter, because its value is not a whole number"
            )
            .into()),
        }
    }

    /// Checks a change of a set, and returns the version that the member has outside of this attempt.
    async fn change_set(&self, prefix: &str, member: &str) -> Result<u64, Refusal> {
        check_key(prefix, true)?;
        if !prefix.ends_with('/') || member.is_empty() {
            return Err(
                "a set needs a prefix that ends with a slash, and a member that is not empty"
                    .to_owned()
                    .into(),
            );
        }
        let key = memory_keys::of_member(prefix, member);
        self.change(&key, Some(member), None).await?;
        let found = self
            .memory
            .entries()
            .await?
            .get(&self.attempt().full_memory_key(&key)?)?;
        Ok(found.map_or(0, |entry| entry.version))
    }

    fn check_value(&self, value: &str) -> Result<(), Refusal> {
        check_size(value)?;
        let changed: usize = self.attempt().memory.with(|changes| {
            let values = changes.values().filter_map(|change| change.value.as_ref());
            values.map(String::len).sum()
        });
        if changed + value.len() > CHANGED_BYTES_MAX {
            let why =
                format!("one attempt can change at most {CHANGED_BYTES_MAX} bytes of the memory");
            return Err(Refusal::Invalid(why));
        }
        Ok(())
    }

    /// A new key with the time of the call.
    fn append(&self, prefix: &str, value: &str) -> Result<Json, Refusal> {
        check_key(prefix, true)?;
        self.check_value(value)?;
        let activation = self.attempt().activation.short();
        let key = |ns: u64| format!("{prefix}{}-{activation}", rfc3339(ns));
        let mut ns = self.now_ns();
        while self
            .changed(&self.attempt().full_memory_key(&key(ns))?)
            .is_some()
        {
            ns += 1;
        }
        let key = key(ns);
        check_key(&key, false)?;
        Ok(json!(key))
    }

    async fn scan(&self, prefix: &str, after: &str, limit: u32) -> Result<Json, Refusal> {
        check_key(prefix, true)?;
        let limit = (limit as usize).min(ENTRIES_MAX);
        let full = self.attempt().full_memory_key(prefix)?;
        let mut after = self.attempt().full_memory_key(after)?;
        let entries = self.memory.entries().await?;
        let changes: Vec<(String, MemoryChange)> = self.attempt().memory.with(|changes| {
            let later = changes.range(full.clone()..);
            let below = later.take_while(|(key, _)| key.starts_with(&full));
            let below = below.filter(|(key, _)| **key > after);
            below
                .map(|(key, change)| (key.clone(), change.clone()))
                .collect()
        });
        let mut found = BTreeMap::new();
        loop {
            let most = limit + changes.len();
            let page = entries.scan(&full, &after, most, ANSWER_BYTES_MAX)?;
            let bytes: usize = page.iter().map(|entry| entry.value.len()).sum();
            let is_last = page.len() < most && bytes < ANSWER_BYTES_MAX;
            let last = page.last().map(|entry| entry.key.clone());
            found.extend(page.into_iter().map(|entry| (entry.key.clone(), entry)));
            // Changes after the last entry belong to a later page.
            let is_here = |key: &String| is_last || last.as_ref().is_some_and(|last| key <= last);
            for (key, change) in changes.iter().filter(|(key, _)| is_here(key)) {
                found.remove(key);
                if let Some(value) = value_after(&entries, key, change)? {
                    let entry = MemoryEntry {
                        key: key.clone(),
                        value,
                        version: entries.version(key)?.0 + 1,
                        changed_ns: self.now_ns(),
                        hidden: Vec::new(),
                    };
                    found.insert(key.clone(), entry);
                }
            }
            match last {
                // This attempt has removed all entries of this page.
                Some(last) if found.is_empty() && !is_last => after = last,
                _ => break,
            }
        }
        let shown = found.values().take(limit).map(|found| {
            let key = shown(prefix, &full, &found.key);
            (found.value.len(), self.given(&key, found))
        });
        Ok(limited(shown))
    }

    async fn search(
        &self,
        prefix: &str,
        words: &str,
        limit: u32,
        account: &mut Account<'_>,
    ) -> Result<Json, Refusal> {
        check_key(prefix, true)?;
        let limit = (limit as usize).min(HITS_MAX);
        let full = self.attempt().full_memory_key(prefix)?;
        let mut backlog = MemoryBacklog::new(&self.memory, &full);
        let vector = match (&self.meaning, embedded(words)) {
            (Some(meaning), Some(query)) => {
                Box::pin(meaning.prepare(query, &mut backlog, account)).await?
            }
            _ => None,
        };
        if let Some(why) = account.obstacle.take() {
            account.warning = None;
            return Err(format!("the memory cannot be searched by meaning, because {why}").into());
        }
        account.log();
        let (scope, words) = (backlog.scope, words.to_owned());
        let searching = self.memory.read(move |entries| {
            let nearest = match &vector {
                Some(vector) => entries.nearest(&scope, vector, limit.max(CANDIDATES))?,
                None => Vec::new(),
            };
            entries.search_with(&scope.prefix, &words, &nearest, limit)
        });
        let found = tokio::time::timeout(SEARCH_TIME_MAX, searching).await;
        let found =
            found.map_err(|_| "the search takes too long; use fewer words".to_owned())??;
        let shown = found.iter().map(|(found, excerpt)| {
            let key = shown(prefix, &full, &found.key);
            let entry = self.given(&key, found);
            (
                found.value.len(),
                json!({ "entry": entry, "excerpt": excerpt }),
            )
        });
        Ok(limited(shown))
    }

    async fn answer(
        &self,
        call: ProviderCall<'_>,
        account: &mut Account<'_>,
    ) -> Result<Option<Value>, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let text = |place: usize| {
            call.args
                .get(place)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let version = |place: usize| match call.args.get(place) {
            Some(Value::Option(Some(version))) => match version.as_ref() {
                Value::U64(version) => Some(*version),
                _ => None,
            },
            _ => None,
        };
        let limit = match call.args.get(2) {
            Some(Value::U32(limit)) => *limit,
            _ => 0,
        };
        let has_user = self.attempt().audience.user_name().is_some();
        let answer = match call.function.name.as_str() {
            _ if self.is_divided && has_user && memory_keys::is_shared(text(0)) => {
                Err(Refusal::Invalid(format!(
                    "only events without a user can use {:?}, because each partition has its own memory; use a key below user/",
                    text(0)
                )))
            }
            "get" => self.get(text(0)).await,
            "put" => self.change(text(0), Some(text(1)), version(2)).await,
            "append" => self.append(text(0), text(1)),
            "remove" => self.change(text(0), None, version(1)).await,
            "add" => self.add(text(0)).await,
            "add-member" => self.change_set(text(0), text(1)).await.map(|_| Json::Null),
            "remove-member" => self.change_set(text(0), text(1)).await.map(Json::from),
            "scan" => self.scan(text(0), text(1), limit).await,
            "search" => self.search(text(0), text(1), limit, account).await,
            _ => return Err(trap("the function does not exist")),
        };
        let answer = match answer {
            Ok(answer) => json!({ "ok": answer }),
            Err(Refusal::Conflict(version)) => json!({ "err": { "conflict": version } }),
            Err(Refusal::Invalid(why)) => json!({ "err": { "invalid": why } }),
            Err(Refusal::Failed(error)) => return Err(trap(&error.to_string())),
        };
        self.interfaces.answer(call.function, &answer)
    }
}

/// The first entries that fit into one answer, at least one. Each comes with the size of its value.
fn limited(entries: impl Iterator<Item = (usize, Json)>) -> Json {
    let mut bytes = 0;
    let fits = |(size, _): &(usize, Json)| {
        let is_first = bytes == 0;
        bytes += size + KEY_BYTES_MAX;
        is_first || bytes <= ANSWER_BYTES_MAX
    };
    entries.take_while(fits).map(|(_, entry)| entry).collect()
}

impl Provider for MemoryInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            let mut account = Account::new(&self.guest, call.allowance);
            let outcome = self.answer(call, &mut account).await;
            ProviderAnswer {
                outcome,
                notes: account.warning.map(|warning| json!({ "warning": warning })),
                cost: Some(account.cost),
            }
        })
    }

    fn check(&mut self) -> BoxFuture<'_, Result<(), ProviderFailure>> {
        // Only the versions matter. In a fork, the changes of copied calls expect old ones.
        let own = self.attempt().copied_before;
        let expecting = self.attempt().memory.with(|changes| {
            let own = changes
                .iter()
                .filter(|(_, change)| change.expected.is_some() && change.calls.0 >= own);
            let expecting = own.map(|(key, change)| {
                (
                    key.clone(),
                    MemoryChange {
                        value: None,
                        merge: None,
                        hidden: Vec::new(),
                        ..*change
                    },
                )
            });
            expecting.collect()
        });
        Box::pin(async move {
            let checked = self.memory.check(expecting).await;
            checked.map_err(|error| {
                ProviderFailure::Ended(match error {
                    MemoryError::Conflict { .. } => AbortReason::Outdated(error.to_string()),
                    _ => AbortReason::Interrupted(error.to_string()),
                })
            })
        })
    }
}
