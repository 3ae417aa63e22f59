//! Encodes the bodies of call records, and creates the outcomes of interrupted calls.

use crate::abort::AbortReason;
use crate::recorded::bodies::call_body;
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{CallStatus, Envelope, Record, RecordKind};
use manes_format::value::Value;
use manes_system::System;

pub(super) fn encoded(value: Option<&Value>) -> Vec<u8> {
    value.map_or_else(|| Item::Null.to_bytes(), Value::to_bytes)
}

pub(super) fn text(text: &str) -> Vec<u8> {
    Item::Text(text.to_owned()).to_bytes()
}

/// The outcome record of a call whose outcome is unknown.
pub fn unknown(system: &System, leaf: Digest, intent: &Envelope, why: &str) -> Record {
    closed(
        system,
        leaf,
        intent,
        CallStatus::Unknown,
        &format!("unknown: {why}"),
    )
}

/// The outcome record of a call that was announced but not made.
pub(super) fn not_made(system: &System, leaf: Digest, intent: &Envelope) -> Record {
    let why = AbortReason::Interrupted("the attempt ended before this call was made".into());
    let without_cost = Envelope {
        target: None,
        tokens: None,
        cost: None,
        ..intent.clone()
    };
    closed(system, leaf, &without_cost, CallStatus::Ended, &why.text())
}

/// The outcome record of a call that has an intent and that the host ended.
fn closed(
    system: &System,
    leaf: Digest,
    intent: &Envelope,
    status: CallStatus,
    ended: &str,
) -> Record {
    let envelope = Envelope {
        kind: RecordKind::Outcome.number(),
        time_ns: system.clock.now_ns(),
        cause: Some(leaf),
        status: Some(status.number()),
        body: None,
        earlier: None,
        ..intent.clone()
    };
    let body = call_body(None, None, &[("ended", text(ended))]);
    Record::new(envelope, Some((system.salt(), body)), true)
}
