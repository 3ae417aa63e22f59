//! Which agents perform a step, if several agents subscribe to its topic.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::fmt;

/// The value of `to` in a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recipient {
    /// Each subscriber gets a task of its own.
    All,
    /// One subscriber that works well and has little to do.
    Best,
    /// The agent whose name is at this path.
    At(String),
    /// One of these agents. A greater number makes it more frequent.
    Shares(BTreeMap<String, u32>),
}

/// An agent that subscribes to a topic.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Peer {
    /// Its name.
    pub name: String,
    /// The number of events that wait for it.
    pub queued: u32,
    /// The number of further events that it can handle at once.
    pub free: u32,
    /// True if its last attempts have failed.
    pub is_failing: bool,
    /// How much its last attempts differ from its baseline. More than 1 is unusual.
    pub deviation: Option<f64>,
}

/// Chooses the agent that works as usual and has the least to do, and adds an event to its load. The first name decides
/// between equal agents.
pub(crate) fn take_best(peers: &mut [Peer]) -> Option<String> {
    let is_unusual = |peer: &Peer| peer.deviation.is_some_and(|deviation| deviation > 1.0);
    let best = peers.iter_mut().min_by_key(|peer| {
        let is_busy = peer.free == 0;
        let name = peer.name.clone();
        (
            peer.is_failing,
            is_unusual(peer),
            is_busy,
            peer.queued,
            name,
        )
    })?;
    best.free = best.free.saturating_sub(1);
    best.queued += 1;
    Some(best.name.clone())
}

/// The agent to which `number` belongs. The number has to be equal for all steps of a flow.
pub(crate) fn chosen(shares: &BTreeMap<String, u32>, number: u64) -> Option<&str> {
    let all: u64 = shares.values().map(|share| u64::from(*share)).sum();
    let mut place = number.checked_rem(all)?;
    let chosen = shares.iter().find(|(_, share)| {
        let share = u64::from(**share);
        let is_here = place < share;
        place = place.saturating_sub(share);
        is_here
    });
    chosen.map(|(name, _)| name.as_str())
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Best => f.write_str("best"),
            Self::At(path) => f.write_str(path),
            Self::Shares(shares) => {
                let all: u32 = shares.values().sum();
                let share = |(name, share): (&String, &u32)| {
                    format!("{name} ({} %)", share * 100 / all.max(1))
                };
                let shares: Vec<String> = shares.iter().map(share).collect();
                f.write_str(&shares.join(" or "))
            }
        }
    }
}

impl Serialize for Recipient {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Shares(shares) => shares.serialize(serializer),
            other => serializer.collect_str(other),
        }
    }
}

impl<'de> Deserialize<'de> for Recipient {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let written = Json::deserialize(deserializer)?;
        let shares = || serde_json::from_value(written.clone()).ok();
        Ok(match written.as_str() {
            Some("all") => Self::All,
            Some("best") => Self::Best,
            Some(path) => Self::At(path.to_owned()),
            None => Self::Shares(shares().ok_or_else(|| {
                D::Error::custom(
                    "`to` is \"all\", \"best\", a path such as \"bid.by\", or whole numbers such as { old = 9, new = 1 }",
                )
            })?),
        })
    }
}
