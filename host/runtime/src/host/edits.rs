//! Finds the turn that a message follows, and what its thread was after that turn.

use crate::manifest::Manifest;
use crate::turns::{ROLLED_BACK, Turn, line, parent};
use manes_engine::content::turn::{Follows, TurnMark};
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use std::collections::{BTreeMap, HashSet};

/// The folders below `thread/` in which roles, and the checkpointers and sessions of the SDKs, keep conversations.
const CONVERSATIONS: [&str; 4] = ["roles", "langgraph", "session", "sessions"];
/// The folders with the files and variables of a program. They may be all that it knows of its writes, so they stay.
const KEPT: [&str; 2] = ["files", "variables"];

/// The place of a new message.
pub(super) struct Place {
    /// The turn that it follows.
    pub(super) after: Option<u64>,
    /// True if there are later turns, which it replaces.
    pub(super) is_edit: bool,
}

/// True if a message plainly follows the newest turn, so that the others need not be read.
pub(super) fn continues(new: &TurnMark, newest: &Turn) -> bool {
    newest
        .mark
        .as_ref()
        .is_some_and(|mark| match (new.hashes(), mark.hashes()) {
            (Some([before, _]), _) if before == Digest::default() && new.id.is_none() => true,
            (Some([before, _]), Some([_, through])) => before == through,
            _ => [Follows::Latest, Follows::Turn(Some(newest.position))].contains(&new.follows),
        })
}

/// Finds the place of a message, and leaves in its mark only the unanswered messages that the thread lacks.
///
/// A message replaces turns only if its sender has sent one of them. A client does not know the events that others add to its thread.
pub(super) fn place(all: &[Turn], new: &mut TurnMark, sender: &str) -> Place {
    let own = all.iter().rev().filter(|turn| turn.event.source == sender);
    let own = own.filter_map(|turn| Some((turn, turn.mark.as_ref()?)));
    let mut unanswered = std::mem::take(&mut new.unanswered);
    let named = match &new.follows {
        Follows::Latest | Follows::NewThread => None,
        Follows::Turn(position) => Some(*position),
        Follows::Messages(hashes) => {
            let mut earlier = hashes.iter().rev().skip(1).enumerate();
            let known = earlier.find_map(|(missing, hash)| {
                let ends_there =
                    |mark: &TurnMark| mark.hashes().is_some_and(|[_, through]| through == *hash);
                Some((missing, own.clone().find(|(_, mark)| ends_there(mark))?.0))
            });
            // The messages of a client that sends only its last ones can equal the beginning of the thread by chance.
            let ends: HashSet<Digest> = own
                .clone()
                .filter_map(|(_, mark)| Some(mark.hashes()?[1]))
                .collect();
            let was_cut = |mark: &TurnMark| matches!(&mark.follows, Follows::Messages(hashes) if !hashes.iter().rev().skip(1).any(|hash| ends.contains(hash)));
            let is_whole = |since| {
                !own.clone().any(|(turn, mark)| {
                    turn.position > since && mark.branch.is_none() && was_cut(mark)
                })
            };
            if let Some((missing, turn)) = known.filter(|(_, turn)| is_whole(turn.position)) {
                new.unanswered = unanswered.split_off(unanswered.len().saturating_sub(missing));
                Some(Some(turn.position))
            } else {
                // Many clients send only their last message, so only its id shows that it replaces another one.
                let before = |mark: &TurnMark| mark.hashes().map(|[before, _]| before);
                let same = own.clone().find(|(_, mark)| {
                    new.id.is_some() && mark.id == new.id && before(mark) == before(new)
                });
                same.map(|(turn, _)| parent(all, turn))
            }
        }
    };
    let replaced = named.and_then(|named| {
        own.take_while(|(turn, _)| Some(turn.position) > named)
            .last()
    });
    match replaced {
        None => Place {
            after: all.last().map(|turn| turn.position),
            is_edit: false,
        },
        Some((first, _)) => {
            // The events of others before the first replaced turn still count, unless they belong to another line.
            let previous = all
                .iter()
                .map(|turn| turn.position)
                .rfind(|position| *position < first.position);
            let named = named.flatten();
            let is_in_line =
                named.is_none() || line(all, previous).any(|turn| Some(turn.position) == named);
            Place {
                after: if is_in_line { previous } else { named },
                is_edit: true,
            }
        }
    }
}

/// The changes that undo what later turns have added to the conversations of agents. `None` if an earlier value is lost.
pub(super) fn restored(
    records: &impl Records,
    manifest: &Manifest,
    all: &[Turn],
    after: Option<u64>,
) -> Result<Option<BTreeMap<String, MemoryChange>>, LedgerError> {
    let (earlier, later) = all.split_at(all.partition_point(|turn| Some(turn.position) <= after));
    let (mut wanted, mut has_others) = (BTreeMap::new(), false);
    for turn in later {
        for MemoryBody { key, version, .. } in changes(records, turn)? {
            if is_conversation(manifest, &key) {
                let earliest = wanted.entry(key).or_insert(u64::MAX);
                *earliest = version.saturating_sub(1).min(*earliest);
            } else {
                has_others |= key.starts_with("threads/") && !key.ends_with(ROLLED_BACK);
            }
        }
    }
    if has_others {
        tracing::warn!(
            "a user has edited a message, and what agents have stored in that thread by themselves stays; an edit restores a conversation only below thread/session/"
        );
    }
    let added = wanted.extract_if(.., |_, version| *version == 0);
    let mut restored: BTreeMap<_, _> = added
        .map(|(key, _)| (key, MemoryChange::default()))
        .collect();
    let mut earlier = earlier.iter().rev();
    while !wanted.is_empty()
        && let Some(turn) = earlier.next()
    {
        for MemoryBody {
            key,
            value,
            version,
        } in changes(records, turn)?
        {
            if wanted.get(&key) == Some(&version) {
                wanted.remove(&key);
                restored.insert(
                    key,
                    MemoryChange {
                        value,
                        ..MemoryChange::default()
                    },
                );
            }
        }
    }
    Ok(wanted.is_empty().then_some(restored))
}

fn changes(records: &impl Records, turn: &Turn) -> Result<Vec<MemoryBody>, LedgerError> {
    let mut changes = Vec::new();
    records.each_at(
        &records.positions(&RecordQuery::Flow(turn.event.flow))?,
        |entry| {
            if entry.envelope.kind() == RecordKind::Memory {
                changes.extend(entry.body.as_deref().and_then(MemoryBody::decode));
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
