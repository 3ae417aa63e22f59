//! The report of a successful audit.

use manes_format::absent::{AbsentBodies, MissingBody};
use manes_format::checkpoint::TreeHead;
use manes_format::ids::{LedgerId, PublicKey};
use serde_json::{Value, json};
use std::fmt;

/// The strength of the proof, apart from that of [witnesses](crate::witnesses).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// The ledger is consistent in itself. Without the keys, no record was changed, removed,
    /// inserted or reordered.
    Consistent,
    /// The ledger is consistent, and it extends every checkpoint that the auditor holds.
    Extends,
}

impl Tier {
    /// The name in reports. It never changes.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Consistent => "consistent",
            Self::Extends => "extends",
        }
    }
}

/// The result of an audit. The chain and its signatures are valid, but bodies may be missing: see
/// [`AuditReport::is_verified`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditReport {
    pub ledger: LedgerId,
    /// The strength of the proof.
    pub tier: Tier,
    /// Number of blocks.
    pub blocks: u64,
    /// Number of records.
    pub records: u64,
    /// Head of the tree over all blocks.
    pub head: TreeHead,
    /// The tree head in the folder's own checkpoint.
    pub checkpoint: TreeHead,
    /// The tree heads in the checkpoints that the auditor holds.
    pub held: Vec<TreeHead>,
    /// Number of blocks after the newest of these checkpoints. They are signed, but an audit cannot
    /// detect their removal.
    pub tail: u64,
    /// Bodies that records commit to but that are not stored.
    pub absent: AbsentBodies,
    /// Number of attempts that began and have not ended.
    pub open_attempts: u64,
    /// Host keys that are enrolled and not revoked.
    pub hosts: Vec<PublicKey>,
    /// Number of segments.
    pub segments: u64,
    /// Number of blobs.
    pub blobs: u64,
    /// Number of blobs that no block names. A crash left them, or another program created them.
    pub blobs_unnamed: u64,
    /// Number of artifacts.
    pub artifacts: u64,
    /// Number of artifacts that no stored deployment names.
    pub artifacts_unnamed: u64,
    /// Number of files `….new` from unfinished writes. They are not read.
    pub leftovers: u64,
}

/// The code of the finding that bodies are missing. It never changes.
const MISSING_BODIES: &str = "missing-bodies";

fn head_json(head: &TreeHead) -> Value {
    json!({ "size": head.size, "root": head.root.to_string() })
}

impl AuditReport {
    /// True if no body is missing.
    #[must_use]
    pub const fn is_verified(&self) -> bool {
        self.absent.missing() == 0
    }

    /// Describes the missing bodies, and how to restore them. `None` if no body is missing.
    #[must_use]
    pub fn finding(&self) -> Option<String> {
        if self.is_verified() {
            return None;
        }
        let bodies = self.bodies_text();
        let advice = "bodies were removed from the folder; restore it from a copy that has them";
        Some(format!(
            "the chain and its signatures are valid, but {bodies}: {advice}"
        ))
    }

    fn bodies_text(&self) -> String {
        let AbsentBodies {
            left_out, erased, ..
        } = &self.absent;
        let missing = self.absent.missing();
        let first_missing = self.absent.first_missing();
        let record_text = |body: &MissingBody| format!("{} ({})", body.record, body.kind.name());
        let records = first_missing
            .iter()
            .map(record_text)
            .collect::<Vec<_>>()
            .join(", ");
        match (missing, missing - first_missing.len() as u64) {
            (0, _) => {
                let erased = (*erased > 0)
                    .then(|| format!("; {erased} erased, as announced in signed records"));
                let left_out = (*left_out > 0)
                    .then(|| format!("; {left_out} large bodies of capability calls not stored"));
                ["none missing".to_owned()]
                    .into_iter()
                    .chain(erased)
                    .chain(left_out)
                    .collect()
            }
            (1, _) => format!("1 body is missing, of record {records}"),
            (_, 0) => format!("{missing} bodies are missing, of records {records}"),
            (_, more) => {
                format!("{missing} bodies are missing, of records {records} and {more} more")
            }
        }
    }

    /// Returns the stable JSON form.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut json = self.proved_json();
        if let (Some(message), Value::Object(fields)) = (self.finding(), &mut json) {
            let record = self
                .absent
                .first_missing()
                .first()
                .map(|missing| missing.record);
            let finding = json!({
                "code": MISSING_BODIES, "file": null, "offset": null, "block": null, "record": record, "message": message,
            });
            fields.insert("finding".to_owned(), finding);
        }
        json
    }

    fn proved_json(&self) -> Value {
        let missing =
            |body: &MissingBody| json!({ "record": body.record, "kind": body.kind.name() });
        json!({
            "verified": self.is_verified(),
            "ledger": self.ledger.to_string(),
            "tier": self.tier.name(),
            "blocks": self.blocks,
            "records": self.records,
            "head": head_json(&self.head),
            "checkpoint": head_json(&self.checkpoint),
            "held": self.held.iter().map(head_json).collect::<Vec<_>>(),
            "tail": self.tail,
            "bodies_absent": self.absent.count(),
            "bodies_erased": self.absent.erased,
            "bodies_missing": self.absent.missing(),
            "missing": self.absent.first_missing().iter().map(missing).collect::<Vec<_>>(),
            "open_attempts": self.open_attempts,
            "hosts": self.hosts.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "segments": self.segments,
            "blobs": self.blobs,
            "blobs_unnamed": self.blobs_unnamed,
            "artifacts": self.artifacts,
            "artifacts_unnamed": self.artifacts_unnamed,
            "leftovers": self.leftovers,
        })
    }

    fn tier_text(&self) -> String {
        match (self.tier, self.held.iter().map(|head| head.size).max()) {
            (Tier::Extends, Some(size)) => {
                format!("consistent; extends the checkpoint of {size} blocks that you hold")
            }
            (Tier::Extends | Tier::Consistent, _) => "consistent in itself".to_owned(),
        }
    }
}

/// Escapes the control characters in untrusted text, so that a terminal does not interpret them.
#[must_use]
pub fn escape_control(text: &str) -> String {
    text.chars()
        .flat_map(|c| {
            if c.is_control() {
                c.escape_default().collect::<Vec<_>>()
            } else {
                vec![c]
            }
        })
        .collect()
}

/// Formats a number with its noun: `1 block`, `2 blocks`.
fn counted(n: u64, what: &str) -> String {
    format!("{n} {what}{}", if n == 1 { "" } else { "s" })
}

impl fmt::Display for AuditReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = [
            ("ledger", self.ledger.to_string()),
            ("chain", self.tier_text()),
            (
                "holds",
                format!(
                    "{}, {}",
                    counted(self.blocks, "block"),
                    counted(self.records, "record")
                ),
            ),
            (
                "tail",
                format!("{} after the last checkpoint", counted(self.tail, "block")),
            ),
            ("bodies", self.bodies_text()),
            ("attempts", format!("{} not ended", self.open_attempts)),
            (
                "keys",
                format!("{} active", counted(self.hosts.len() as u64, "host key")),
            ),
            (
                "blobs",
                format!("{}, {} that no block names", self.blobs, self.blobs_unnamed),
            ),
            (
                "artifacts",
                format!(
                    "{}, {} that no deployment names",
                    self.artifacts, self.artifacts_unnamed
                ),
            ),
            (
                "leftovers",
                format!("{} from unfinished writes", counted(self.leftovers, "file")),
            ),
            ("head", format!("{} {}", self.head.size, self.head.root)),
        ];
        lines
            .iter()
            .try_for_each(|(name, value)| writeln!(f, "{name:<10}{value}"))
    }
}
