//! Flow files: the records of one flow with their proofs, and the components that ran.
//!
//! A flow file needs no ledger. Each record has its own [`Receipt`], so a flow file proves nothing that
//! its receipts do not prove. It does not prove that the flow has no other records. A replay finds missing
//! calls, because it makes every call again.

use crate::ids::{Digest, FlowId, LedgerId};
use crate::receipt::{Base64, Proven, Receipt, ReceiptError, linked_notes};
use crate::record::{Envelope, RecordKind};
use crate::witness::Witnessed;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};
use thiserror::Error;

/// The value of the field `format` in flow files that this version writes and reads.
pub const FORMAT: &str = "manes-flow/1";
/// The value in a file that also has the interpreters of [programs](crate::program).
pub const FORMAT_WITH_PROGRAMS: &str = "manes-flow/2";
/// The value in a file that carries cosignatures, with or without programs.
pub const FORMAT_WITH_WITNESSES: &str = "manes-flow/3";

/// A flow file. The fields are unverified claims until [`FlowFile::verify`] succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FlowFile {
    /// [`FORMAT`].
    pub format: String,
    /// The id of the flow.
    pub flow: FlowId,
    /// The records of the flow and the deployments of its agents, in ledger order. All receipts have the
    /// same checkpoint.
    pub records: Vec<Receipt>,
    /// The components of these deployments.
    pub components: Vec<Base64>,
    /// Checkpoints that witnesses have cosigned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnessed: Vec<Witnessed>,
}

/// The content of a verified flow file.
#[derive(Debug, Clone)]
pub struct ProvenFlow {
    /// The id of the flow.
    pub flow: FlowId,
    /// The ledger of all records.
    pub ledger: LedgerId,
    /// The records, in ledger order.
    pub records: Vec<Proven>,
    /// The components, by the digests that the deployments name.
    pub components: BTreeMap<Digest, Vec<u8>>,
    /// The notes of witnesses. Their trees agree with the checkpoint, but their signatures are not checked.
    pub witnessed: Vec<String>,
}

impl ProvenFlow {
    /// The records without the deployments that came after the flow, and thus had no part in it.
    pub fn own_records(&self) -> impl Iterator<Item = &Proven> {
        let mut records = self.records.iter();
        let last = records.rposition(|record| !is_deployment(&record.envelope));
        self.records.iter().take(last.map_or(0, |last| last + 1))
    }
}

/// Why a flow file was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum FlowFileError {
    /// The text is not JSON, or has other fields than a flow file.
    #[error("not a flow file: {why}")]
    Json {
        /// The message of the JSON parser.
        why: String,
    },
    /// A value is not in the form in which it would be written.
    #[error("not a flow file in canonical form")]
    NotCanonical,
    /// The file has the format of another version.
    #[error(
        "unsupported format {found:?}: this version reads only {FORMAT:?}, {FORMAT_WITH_PROGRAMS:?} and {FORMAT_WITH_WITNESSES:?}"
    )]
    Format {
        /// The field `format` of the file.
        found: String,
    },
    /// The file has no records.
    #[error("the flow file has no records")]
    Empty,
    /// The proof of a record is invalid.
    #[error("record {index}: {error}")]
    Receipt {
        /// Index of the record.
        index: u64,
        /// The first check that failed.
        error: ReceiptError,
    },
    /// The records have different ledgers or checkpoints, or are not in ledger order.
    #[error("record {index} does not belong here: it has another checkpoint, or is not in order")]
    Order {
        /// Index of the record.
        index: u64,
    },
    /// A record does not belong to the flow.
    #[error("record {index} does not belong to flow {flow}")]
    Foreign {
        /// Index of the record.
        index: u64,
        /// The id of the flow.
        flow: FlowId,
    },
    /// No deployment in the file names this component.
    #[error("no deployment of the flow names the component {digest}")]
    Component {
        /// Digest of the component.
        digest: Digest,
    },
}

impl FlowFile {
    /// Parses the JSON form. Call [`FlowFile::verify`] before you trust the content.
    ///
    /// # Errors
    /// The text is not a flow file in canonical form. White space and the order of keys are free.
    pub fn from_json(text: &str) -> Result<Self, FlowFileError> {
        let json = |error: serde_json::Error| FlowFileError::Json {
            why: error.to_string(),
        };
        let file: Self = serde_json::from_str(text).map_err(json)?;
        let read: serde_json::Value = serde_json::from_str(text).map_err(json)?;
        let written = serde_json::to_value(&file).map_err(json)?;
        if read == written {
            Ok(file)
        } else {
            Err(FlowFileError::NotCanonical)
        }
    }

    /// Returns the JSON form, with a line break at the end.
    #[must_use]
    pub fn to_json(&self) -> String {
        crate::json::text(self) + "\n"
    }

    /// Checks the proof of every record, and that all of them belong to the flow.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(&self) -> Result<ProvenFlow, FlowFileError> {
        if ![FORMAT, FORMAT_WITH_PROGRAMS, FORMAT_WITH_WITNESSES].contains(&&*self.format) {
            return Err(FlowFileError::Format {
                found: self.format.clone(),
            });
        }
        let is_nested = |receipt: &Receipt| !receipt.witnessed.is_empty();
        if self.format != self.needed_format() || self.records.iter().any(is_nested) {
            return Err(FlowFileError::NotCanonical);
        }
        let first = self.records.first().ok_or(FlowFileError::Empty)?;
        let mut records: Vec<Proven> = Vec::with_capacity(self.records.len());
        let mut activations = HashSet::new();
        for receipt in &self.records {
            let index = receipt.record.index;
            // An index is a claim of the host. Only the place of a block shows when it was added.
            let precedes = |last: &Proven| last.index < index && last.place <= receipt.block.place;
            let is_next = records.last().is_none_or(precedes);
            if receipt.checkpoint != first.checkpoint || !is_next {
                return Err(FlowFileError::Order { index });
            }
            let proven = receipt.verify();
            let proven = proven.map_err(|error| FlowFileError::Receipt { index, error })?;
            let envelope = &proven.envelope;
            if envelope.flow == Some(self.flow) && envelope.kind() == RecordKind::Start {
                activations.extend(envelope.activation);
            }
            // The records of calls name only their activation.
            let is_call = envelope.flow.is_none()
                && envelope
                    .activation
                    .is_some_and(|activation| activations.contains(&activation));
            let is_own = envelope.flow == Some(self.flow) || is_call || is_deployment(envelope);
            if !is_own {
                let flow = self.flow;
                return Err(FlowFileError::Foreign { index, flow });
            }
            records.push(proven);
        }
        let Proven {
            index, checkpoint, ..
        } = *records.first().ok_or(FlowFileError::Empty)?;
        let witnessed = linked_notes(&self.witnessed, &first.ledger, &checkpoint);
        Ok(ProvenFlow {
            witnessed: witnessed.map_err(|error| FlowFileError::Receipt { index, error })?,
            flow: self.flow,
            ledger: first.ledger,
            components: self.components_of(&records)?,
            records,
        })
    }

    /// The oldest format that can express this file.
    #[must_use]
    pub fn needed_format(&self) -> &'static str {
        match (self.witnessed.first(), self.interpreters().next()) {
            (Some(_), _) => FORMAT_WITH_WITNESSES,
            (None, Some(_)) => FORMAT_WITH_PROGRAMS,
            (None, None) => FORMAT,
        }
    }

    fn interpreters(&self) -> impl Iterator<Item = Digest> {
        self.components
            .iter()
            .filter_map(|stub| crate::program::interpreter_of(&stub.0))
    }

    /// The components by digest, after checking that a deployment or a program names each of them.
    fn components_of(
        &self,
        records: &[Proven],
    ) -> Result<BTreeMap<Digest, Vec<u8>>, FlowFileError> {
        let deployments = records.iter().map(|record| &record.envelope);
        let named: HashSet<Digest> = deployments
            .filter(|envelope| is_deployment(envelope))
            .filter_map(|envelope| envelope.component)
            .chain(self.interpreters())
            .collect();
        let check = |component: &Base64| {
            let digest = Digest::of(&component.0);
            match named.contains(&digest) {
                true => Ok((digest, component.0.clone())),
                false => Err(FlowFileError::Component { digest }),
            }
        };
        self.components.iter().map(check).collect()
    }
}

fn is_deployment(envelope: &Envelope) -> bool {
    envelope.kind() == RecordKind::Deployment
}
