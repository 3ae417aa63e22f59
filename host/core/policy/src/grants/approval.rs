//! Approvals: calls that wait until people allow them, as in `bank/pay if amount > 1000 ask finance`.

use manes_format::ids::{Digest, PublicKey};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Default time for answers: 7 days.
const TIMEOUT_S_DEFAULT: u64 = 7 * 86_400;
/// Longest time for the answer of a person, in seconds.
pub const ANSWER_SECONDS_MAX: u64 = 366 * 86_400;

/// `[people.NAME]`: a group of people who can approve calls.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct ApproverGroup {
    /// The public key of each person, as `manes key person` prints it. Without keys, all users of the host can answer.
    #[cfg_attr(feature = "schema", schemars(schema_with = "super::schema::keys"))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = [{ "ada": "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c" }])))]
    pub keys: BTreeMap<String, PublicKey>,
    /// Number of people who have to approve a call.
    #[cfg_attr(feature = "schema", schemars(range(min = 1)))]
    pub needs: usize,
    /// Time for the answers in seconds. After that, the call is refused.
    #[cfg_attr(feature = "schema", schemars(range(min = 1, max = ANSWER_SECONDS_MAX)))]
    pub timeout_s: u64,
}

impl Default for ApproverGroup {
    fn default() -> Self {
        Self {
            keys: BTreeMap::new(),
            needs: 1,
            timeout_s: TIMEOUT_S_DEFAULT,
        }
    }
}

/// The groups that have to approve a call, by name. Without a group, any client of the host can approve it.
pub type Approvers = BTreeMap<String, ApproverGroup>;

/// The time for the answers of all groups, in seconds.
#[must_use]
pub fn answer_time_s(approvers: &Approvers) -> u64 {
    let times = approvers.values().map(|group| group.timeout_s);
    times.min().unwrap_or(TIMEOUT_S_DEFAULT)
}

/// The answer of one person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vote {
    /// The key that signed the answer.
    pub key: Option<PublicKey>,
    /// Whether the person allows the call.
    pub approves: bool,
    /// Digest of the arguments, if the person changed them.
    pub arguments: Option<Digest>,
}

/// The state of a question after some answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// More people have to approve.
    Open,
    /// All groups have approved the call.
    Approved,
    /// A person has refused the call.
    Refused,
}

impl ApproverGroup {
    fn has_member(&self, key: Option<&PublicKey>) -> bool {
        self.keys.is_empty() || key.is_some_and(|key| self.keys.values().any(|own| own == key))
    }

    fn approves(&self, votes: &[&Vote]) -> bool {
        let members = votes
            .iter()
            .filter(|vote| self.has_member(vote.key.as_ref()));
        let people: BTreeSet<Option<PublicKey>> = members.map(|vote| vote.key).collect();
        people.len() >= self.needs
    }
}

/// Whether an answer with this key counts.
#[must_use]
pub fn may_answer(approvers: &Approvers, key: Option<&PublicKey>) -> bool {
    approvers.is_empty() || approvers.values().any(|group| group.has_member(key))
}

/// Decides with the answers so far. The last answer of each person counts. Only answers for the same arguments count
/// together. One refusal is enough to refuse the call.
#[must_use]
pub fn verdict(approvers: &Approvers, votes: &[Vote]) -> Verdict {
    let mut counted: BTreeMap<Option<PublicKey>, &Vote> = BTreeMap::new();
    let mut last = None;
    for vote in votes {
        if may_answer(approvers, vote.key.as_ref()) {
            counted.insert(vote.key, vote);
            last = Some(vote);
        }
    }
    let Some(last) = last else {
        return Verdict::Open;
    };
    if counted.values().any(|vote| !vote.approves) {
        return Verdict::Refused;
    }
    let equal = counted.into_values();
    let equal: Vec<&Vote> = equal
        .filter(|vote| vote.arguments == last.arguments)
        .collect();
    match approvers.values().all(|group| group.approves(&equal)) {
        true => Verdict::Approved,
        false => Verdict::Open,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(keys: &[u8], needs: usize) -> ApproverGroup {
        let key = |key: &u8| (key.to_string(), PublicKey([*key; 32]));
        ApproverGroup {
            keys: keys.iter().map(key).collect(),
            needs,
            ..ApproverGroup::default()
        }
    }

    fn vote(key: u8, approves: bool, arguments: Option<u8>) -> Vote {
        Vote {
            key: (key > 0).then_some(PublicKey([key; 32])),
            approves,
            arguments: arguments.map(|byte| Digest([byte; 32])),
        }
    }

    #[test]
    fn each_person_counts_once_and_for_the_same_arguments() {
        let finance = Approvers::from([("finance".to_owned(), group(&[1, 2, 3], 2))]);
        let decide = |votes: &[Vote]| verdict(&finance, votes);
        assert_eq!(decide(&[]), Verdict::Open);
        assert_eq!(decide(&[vote(1, true, None)]), Verdict::Open);
        let twice = [vote(1, true, None), vote(1, true, None)];
        assert_eq!(decide(&twice), Verdict::Open);
        let stranger = [
            vote(1, true, None),
            vote(9, true, None),
            vote(0, true, None),
        ];
        assert_eq!(decide(&stranger), Verdict::Open);
        assert_eq!(decide(&[vote(9, false, None)]), Verdict::Open);
        let different = [vote(1, true, None), vote(2, true, Some(7))];
        assert_eq!(decide(&different), Verdict::Open);
        let equal = [different[0], different[1], vote(3, true, Some(7))];
        assert_eq!(decide(&equal), Verdict::Approved);
        // A person who changes the arguments does not approve the original call any more.
        let corrected = [
            vote(1, true, None),
            vote(1, true, Some(7)),
            vote(2, true, None),
        ];
        assert_eq!(decide(&corrected), Verdict::Open);
        let refused = [vote(1, true, None), vote(2, false, None)];
        assert_eq!(decide(&refused), Verdict::Refused);
    }

    #[test]
    fn every_group_has_to_approve() {
        let mut groups = Approvers::from([("finance".to_owned(), group(&[1, 2], 1))]);
        groups.insert("legal".to_owned(), group(&[2, 3], 1));
        assert_eq!(verdict(&groups, &[vote(1, true, None)]), Verdict::Open);
        assert_eq!(verdict(&groups, &[vote(2, true, None)]), Verdict::Approved);
        let none = Approvers::new();
        assert_eq!(verdict(&none, &[vote(0, true, None)]), Verdict::Approved);
    }
}
