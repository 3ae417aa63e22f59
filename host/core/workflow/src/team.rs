//! What a workflow has to know about the other sections of its manifest.

use crate::target::Target;
use manes_policy::grants::PEOPLE;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The host fills it in. A manifest cannot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Team {
    /// The other workflows that ask people, and the tools that a rule can ask about.
    pub asking: BTreeSet<String>,
    /// The other workflows in which a rule can ask about a tool.
    pub changing: BTreeSet<String>,
    /// The other workflows that can have something to undo.
    pub undoing: BTreeSet<String>,
    /// The topics that can change nothing: those of roles without tools, and of workflows that only ask them and people.
    pub harmless: BTreeSet<String>,
    /// The workflow's own name, if it gives each question to itself as a task, so that its other branches go on.
    pub asks_as: Option<String>,
}

impl Team {
    /// The topics of such a task and of its result.
    #[must_use]
    pub fn question_topics(name: &str) -> [String; 2] {
        ["question", "decision"].map(|word| format!("{word}.of.{name}"))
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// True for people, and for a workflow that asks them.
    #[must_use]
    pub fn asks(&self, target: &str) -> bool {
        target.starts_with(PEOPLE) || (!target.contains('/') && self.asking.contains(target))
    }

    /// True if a target can have an effect, so that it must not be done twice.
    #[must_use]
    pub fn acts(&self, target: &str) -> bool {
        let is_proof = matches!(Target::of(target), Target::Proof(_));
        !(is_proof || target.starts_with(PEOPLE) || self.harmless.contains(target))
    }

    pub(crate) fn may_change(&self, target: &str) -> bool {
        self.asks(target) || self.changing.contains(target)
    }

    /// True for a tool that a rule can ask about.
    #[must_use]
    pub fn is_asking_tool(&self, target: &str) -> bool {
        !self.asks(target) && self.asking.contains(target)
    }
}
