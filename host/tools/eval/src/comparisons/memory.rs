//! The memory of agents as it was at an earlier position of the ledger.

use manes_engine::content::event::Audience;
use manes_engine::content::memory_keys;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, UserId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_memory::{ONCE, SCHEDULES};
use manes_runtime::activation::once;
use std::collections::{BTreeMap, HashMap};

/// The positions of all changes whose records still have their bodies.
#[derive(Debug, Default)]
pub(super) struct MemoryHistory {
    /// The position and the version of each change, by key.
    changes: BTreeMap<String, Vec<(u64, u64)>>,
    users: HashMap<UserId, u64>,
}

/// The entries that one turn could reach.
#[derive(Debug, Default)]
pub(super) struct Moment {
    /// The positions of their records, in order.
    pub(super) records: Vec<u64>,
    /// The keys whose value of that time may have been erased.
    pub(super) lost: Vec<String>,
}

/// The values that runs have used for rules with `once`, by their keys. The real ledger lacks them if the rule is new.
#[derive(Debug, Default)]
pub(super) struct UsedValues(pub(super) BTreeMap<String, Entry>);

impl UsedValues {
    /// The values that a flow holds in the ledger of its run.
    pub(super) fn read(records: &impl Records, flow: FlowId) -> Result<Self, LedgerError> {
        let mut last = BTreeMap::new();
        records.each_at(&records.positions(&RecordQuery::Memory)?, |entry| {
            last.extend(
                entry
                    .body
                    .as_deref()
                    .and_then(MemoryBody::decode)
                    .map(|body| (body.key, entry)),
            );
        })?;
        last.retain(|_, entry| once::taker(entry) == Some(flow));
        Ok(Self(last))
    }

    #[must_use]
    pub(super) fn overlap(&self, other: &Self) -> bool {
        self.0.keys().any(|key| other.0.contains_key(key))
    }

    /// Moves the values of a later run to these.
    pub(super) fn append(&mut self, later: &mut Self) {
        self.0.append(&mut later.0);
    }
}

impl MemoryHistory {
    pub(super) fn read(records: &impl Records) -> Result<Self, LedgerError> {
        let mut history = Self::default();
        records.each_at(
            &records.positions(&RecordQuery::Memory)?,
            |entry| match entry.envelope.kind() {
                RecordKind::User => history
                    .users
                    .extend(entry.envelope.user.map(|user| (user, entry.index))),
                RecordKind::Memory
                    if let Some(body) = entry.body.as_deref().and_then(MemoryBody::decode) =>
                {
                    history
                        .changes
                        .entry(body.key)
                        .or_default()
                        .push((entry.index, body.version));
                }
                _ => {}
            },
        )?;
        Ok(history)
    }

    /// Whether an entry was changed before `position`.
    pub(super) fn knows(&self, key: &str, position: u64) -> bool {
        self.changes
            .get(key)
            .and_then(|changes| changes.first())
            .is_some_and(|(changed, _)| *changed < position)
    }

    /// The entries before `position`, and the values that rules with `once` have used before `once`.
    pub(super) fn before(&self, position: u64, once: u64, audience: &Audience) -> Moment {
        let own = ["user/", "thread/"].into_iter().filter_map(|scope| {
            memory_keys::of_audience(scope, audience.user_name(), audience.thread_name())?.ok()
        });
        let mut moment = Moment::default();
        moment
            .records
            .extend(audience.user_id().and_then(|user| self.users.get(&user)));
        for prefix in own.chain(["agents/", "shared/", ONCE, SCHEDULES].map(str::to_owned)) {
            let position = if prefix == ONCE { once } else { position };
            for (key, changes) in self
                .changes
                .range(prefix.clone()..)
                .take_while(|(key, _)| key.starts_with(&prefix))
            {
                let (earlier, later) =
                    changes.split_at(changes.partition_point(|(changed, _)| *changed < position));
                moment
                    .records
                    .extend(earlier.last().map(|(position, _)| position));
                let version = earlier.last().map_or(0, |(_, version)| *version);
                if later.first().is_some_and(|(_, next)| *next > version + 1) {
                    moment.lost.push(key.clone());
                }
            }
        }
        moment.records.sort_unstable();
        moment
    }
}
