//! Finds what the memory of a thread was after an earlier turn.

use crate::manifest::Manifest;
use crate::turns::{ROLLED_BACK, Turn};
use manes_engine::credentials::Credentials;
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use std::collections::BTreeMap;

/// The folders below `thread/` in which roles, and the checkpointers and sessions of the SDKs, keep conversations.
const CONVERSATIONS: [&str; 4] = ["roles", "langgraph", "session", "sessions"];
/// The folders with the files and variables of a program. They may be all that it knows of its writes, so they stay.
const KEPT: [&str; 2] = ["files", "variables"];

pub(super) const STAYS: &str = "a user has edited a message, and what agents have stored in that thread by themselves stays; an edit restores a conversation only below thread/session/";

/// What takes a thread back.
pub(super) struct Restored {
    pub(super) changes: BTreeMap<String, MemoryChange>,
    /// True if the later turns have also changed entries that stay.
    pub(super) has_others: bool,
}

impl Restored {
    /// True if it changes the state of a program, which may be more than messages.
    pub(super) fn has_state(&self) -> bool {
        self.changes
            .keys()
            .any(|key| key.split('/').nth(3) != Some("roles"))
    }
}

/// The changes that undo what later turns have added to the conversations of agents. `None` if an earlier value is lost.
pub(super) fn restored(
    records: &impl Records,
    manifest: &Manifest,
    all: &[Turn],
    after: Option<u64>,
) -> Result<Option<Restored>, LedgerError> {
    let (earlier, later) = all.split_at(all.partition_point(|turn| Some(turn.position) <= after));
    let (mut wanted, mut has_others) = (BTreeMap::new(), false);
    for turn in later {
        for MemoryBody { key, version, .. } in changes(records, turn, &Credentials::default())? {
            if is_conversation(manifest, &key) {
                let earliest = wanted.entry(key).or_insert(u64::MAX);
                *earliest = version.saturating_sub(1).min(*earliest);
            } else {
                has_others |= key.starts_with("threads/") && !key.ends_with(ROLLED_BACK);
            }
        }
    }
    let added = wanted.extract_if(.., |_, version| *version == 0);
    let mut restored: BTreeMap<_, _> = added
        .map(|(key, _)| (key, MemoryChange::default()))
        .collect();
    let mut earlier = earlier.iter().rev();
    while !wanted.is_empty()
        && let Some(turn) = earlier.next()
    {
        let met = Credentials::default();
        for MemoryBody {
            key,
            value,
            version,
        } in changes(records, turn, &met)?
        {
            if wanted.get(&key) == Some(&version) {
                wanted.remove(&key);
                restored.insert(
                    key,
                    MemoryChange {
                        value,
                        hidden: met.values(),
                        ..MemoryChange::default()
                    },
                );
            }
        }
    }
    Ok(wanted.is_empty().then_some(Restored {
        changes: restored,
        has_others,
    }))
}

/// `met` gets the credentials in their values.
fn changes(
    records: &impl Records,
    turn: &Turn,
    met: &Credentials,
) -> Result<Vec<MemoryBody>, LedgerError> {
    let mut changes = Vec::new();
    records.each_at(
        &records.positions(&RecordQuery::Flow(turn.event.flow))?,
        |entry| {
            if entry.envelope.kind() == RecordKind::Memory {
                met.learn_from([&entry]);
                changes.extend(MemoryBody::of(&entry));
            }
        },
    )?;
    Ok(changes)
}

/// False for the entries that an agent writes for its own purposes, such as a note that it has paid.
fn is_conversation(manifest: &Manifest, key: &str) -> bool {
    let is_program = |name| {
        manifest
            .agent
            .get(name)
            .is_some_and(|agent| agent.function.is_some())
    };
    match *key.split('/').collect::<Vec<_>>() {
        ["threads", _, _, folder, part, ..] => {
            CONVERSATIONS.contains(&folder) || (is_program(folder) && !KEPT.contains(&part))
        }
        _ => false,
    }
}
