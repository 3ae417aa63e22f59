//! The memory of agents in native tests: the functions of `manes:memory/memory` on a map of this thread.

use crate::bindings::memory::manes::memory::memory::{Entry, Error, Hit};
use crate::{Event, Handled};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

type Entries = BTreeMap<String, Entry>;

thread_local! {
    /// The entries as the current attempt sees them.
    static ENTRIES: RefCell<Entries> = RefCell::default();
    /// The entries without the changes of the current attempt.
    static SAVED: RefCell<Entries> = RefCell::default();
    /// The name of the agent that handles an event.
    static AGENT: Cell<&'static str> = const { Cell::new("test") };
    /// The user and the thread of the last event. They stay, so that a test can read their entries.
    static AUDIENCE: RefCell<[Option<String>; 2]> = RefCell::default();
    /// True while the agent of a task runs, which inherits them.
    static IS_IN_TASK: Cell<bool> = const { Cell::new(false) };
}

/// Lets an agent handle an event. If that fails, it has changed nothing.
pub(super) fn attempt(
    agent: &'static str,
    event: &Event,
    handle: impl FnOnce() -> Handled,
) -> Handled {
    if !IS_IN_TASK.get() {
        AUDIENCE.set([event.user(), event.thread()].map(|name| name.map(segment)));
    }
    SAVED.set(ENTRIES.with_borrow(Entries::clone));
    let previous = AGENT.replace(agent);
    let handled = handle();
    AGENT.set(previous);
    if handled.is_err() {
        ENTRIES.set(SAVED.take());
    }
    handled
}

/// Runs other agents during an attempt. They do not see the changes of this attempt, and theirs stay if it fails.
pub(super) fn beside<T>(run: impl FnOnce() -> T) -> T {
    let before = SAVED.take();
    let own = ENTRIES.replace(before.clone());
    let was_in_task = IS_IN_TASK.replace(true);
    let result = run();
    IS_IN_TASK.set(was_in_task);
    let saved = ENTRIES.with_borrow(Entries::clone);
    SAVED.set(saved);
    ENTRIES.with_borrow_mut(|entries| {
        entries.retain(|key, _| own.contains_key(key) || !before.contains_key(key));
        let is_changed = |(key, entry): &(String, Entry)| before.get(key) != Some(entry);
        entries.extend(own.into_iter().filter(is_changed));
    });
    result
}

pub(super) fn reset() {
    ENTRIES.take();
    AUDIENCE.take();
}

fn segment(name: &str) -> String {
    name.replace('%', "%25")
        .replace('/', "%2F")
        .replace('*', "%2A")
}

/// The key for all agents.
fn full(key: &str) -> Result<String, Error> {
    AUDIENCE.with_borrow(|audience| match (key.split_once('/'), audience) {
        (Some(("agent", rest)), _) => Ok(format!("agents/{}/{rest}", AGENT.get())),
        (Some(("user", rest)), [Some(user), _]) => Ok(format!("users/{user}/{rest}")),
        (Some(("thread", rest)), [user, Some(thread)]) => Ok(format!(
            "threads/{}/{thread}/{rest}",
            user.as_deref().unwrap_or("-")
        )),
        (Some((scope @ ("user" | "thread"), _)), _) => Err(Error::Invalid(format!(
            "{key:?} needs an event with a {scope}"
        ))),
        _ => Ok(key.to_owned()),
    })
}

/// The entries below a prefix, with the keys that the agent uses.
fn below(prefix: &str) -> Result<Vec<Entry>, Error> {
    let full = full(prefix)?;
    let shown = |(key, entry): (&String, &Entry)| {
        let key = format!("{prefix}{}", key.strip_prefix(&full)?);
        Some(Entry {
            key,
            ..entry.clone()
        })
    };
    Ok(ENTRIES.with_borrow(|entries| entries.iter().filter_map(shown).collect()))
}

fn check(key: &str, expected: Option<u64>) -> Result<u64, Error> {
    let version = get(key)?.map_or(0, |entry| entry.version);
    match expected {
        Some(expected) if expected != version => Err(Error::Conflict(version)),
        _ => Ok(version),
    }
}

pub(crate) fn get(key: &str) -> Result<Option<Entry>, Error> {
    Ok(below(key)?.into_iter().find(|entry| entry.key == key))
}

pub(crate) fn put(key: &str, value: &str, expected: Option<u64>) -> Result<(), Error> {
    let entry = Entry {
        key: key.to_owned(),
        value: value.to_owned(),
        version: check(key, expected)? + 1,
        changed: super::time::rfc3339(0),
    };
    let key = full(key)?;
    ENTRIES.with_borrow_mut(|entries| entries.insert(key, entry));
    Ok(())
}

pub(crate) fn append(prefix: &str, value: &str) -> Result<String, Error> {
    let key = format!("{prefix}{:06}", ENTRIES.with_borrow(Entries::len) + 1);
    put(&key, value, None)?;
    Ok(key)
}

pub(crate) fn remove(key: &str, expected: Option<u64>) -> Result<(), Error> {
    check(key, expected)?;
    let key = full(key)?;
    ENTRIES.with_borrow_mut(|entries| entries.remove(&key));
    Ok(())
}

pub(crate) fn add(key: &str, amount: i64) -> Result<(), Error> {
    let count: i128 = get(key)?.map_or(Ok(0), |entry| entry.json())?;
    put(key, &(count + i128::from(amount)).to_string(), None)
}

fn member_key(prefix: &str, member: &str) -> Result<String, Error> {
    match prefix.ends_with('/') && !member.is_empty() {
        true => Ok(format!("{prefix}{}", segment(member))),
        false => Err(Error::Invalid(
            "a set needs a prefix that ends with a slash, and a member that is not empty"
                .to_owned(),
        )),
    }
}

pub(crate) fn add_member(prefix: &str, member: &str) -> Result<(), Error> {
    put(
        &member_key(prefix, member)?,
        &serde_json::Value::from(member).to_string(),
        None,
    )
}

pub(crate) fn remove_member(prefix: &str, member: &str) -> Result<u64, Error> {
    let key = member_key(prefix, member)?;
    let version = check(&key, None)?;
    remove(&key, None).map(|()| version)
}

pub(crate) fn scan(prefix: &str, after: &str, limit: u32) -> Result<Vec<Entry>, Error> {
    let later = below(prefix)?
        .into_iter()
        .filter(|entry| entry.key.as_str() > after);
    Ok(later.take(limit as usize).collect())
}

pub(crate) fn search(prefix: &str, words: &str, limit: u32) -> Result<Vec<Hit>, Error> {
    let words = words.to_lowercase();
    let has_word = |entry: &Entry| {
        let value = entry.value.to_lowercase();
        words.split_whitespace().any(|word| value.contains(word))
    };
    let hit = |entry: Entry| Hit {
        excerpt: entry.value.clone(),
        entry,
    };
    let found = below(prefix)?.into_iter().filter(has_word).map(hit);
    Ok(found.take(limit as usize).collect())
}

#[cfg(test)]
mod tests {
    use crate::memory::{Error, append, get, put, remove, scan, search};
    use crate::prelude::*;
    use crate::testing;

    struct Writer;
    impl Agent for Writer {
        type Input = bool;
        const INFO: Info = Info::new("writer", "0.1.0", "Writes a note");
        fn handle(is_good: bool, _event: &Event) -> Handled {
            put("agent/note", &is_good, None)?;
            if is_good { done() } else { Err(reject("bad")) }
        }
    }

    #[test]
    fn only_successful_attempts_change_the_memory() {
        testing::reset();
        testing::run::<Writer>(&testing::event("a", &true)).unwrap();
        testing::run::<Writer>(&testing::event("a", &false)).unwrap_err();
        assert_eq!(get("agent/note").unwrap(), None, "another agent");
        let note = get("agents/writer/note").unwrap().unwrap();
        assert_eq!((note.json(), note.version), (Ok(true), 1));
    }

    #[test]
    fn each_user_has_their_own_counters_and_sets() {
        use crate::memory::{add, add_member, members, remove_member};
        testing::reset();
        assert!(matches!(add("user/n", 1), Err(Error::Invalid(_))));
        for (user, count) in [("ada", "2"), ("bob", "2"), ("ada", "4")] {
            let mut event = testing::event("a", &true);
            event
                .extensions
                .push(("manesuser".to_owned(), user.to_owned()));
            testing::run::<Writer>(&event).unwrap();
            add("user/n", 2).unwrap();
            assert_eq!(get("user/n").unwrap().unwrap().value, count);
            add_member("user/tags/", user).unwrap();
            add_member("user/tags/", "a/b").unwrap();
            remove_member("user/tags/", "a/b").unwrap();
            assert_eq!(members("user/tags/").unwrap(), [user]);
        }
    }

    #[test]
    fn entries_are_found_by_prefix_and_by_words() {
        testing::reset();
        let first = append("shared/log/", &"green tea").unwrap();
        append("shared/log/", &"black coffee").unwrap();
        assert_eq!(scan("shared/log/").unwrap().len(), 2);
        let hits = search("shared/", "Tea cocoa", 5).unwrap();
        assert_eq!((hits.len(), &hits[0].entry.key), (1, &first));
        assert_eq!(put(&first, &1, Some(0)), Err(Error::Conflict(1)));
        remove(&first, Some(1)).unwrap();
        assert_eq!(put(&first, &1, Some(0)), Ok(()));
    }
}
