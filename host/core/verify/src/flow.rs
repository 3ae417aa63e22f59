//! Checks a flow file, and formats the result.

use crate::receipt;
use crate::report::escape_control;
use manes_format::checkpoint;
use manes_format::flow_file::{FlowFile, FlowFileError, ProvenFlow};
use manes_format::ids::LedgerId;
use manes_format::receipt::ReceiptError;
use manes_format::record::RecordKind;
use serde_json::{Value, json};

/// Checks the bytes of a flow file: first all proofs, then the expected ledger, then each checkpoint that
/// the auditor holds.
///
/// # Errors
/// The first check that fails.
pub fn check(
    bytes: Vec<u8>,
    ledger: Option<&LedgerId>,
    checkpoints: Vec<Vec<u8>>,
) -> Result<ProvenFlow, FlowFileError> {
    let unreadable = |error: ReceiptError| FlowFileError::Json {
        why: error.to_string(),
    };
    let flow = FlowFile::from_json(&receipt::text(bytes).map_err(unreadable)?)?.verify()?;
    let notes = checkpoints.into_iter().map(checkpoint::text);
    let notes = notes.collect::<Result<Vec<_>, _>>();
    let notes = notes.map_err(|error| unreadable(error.into()))?;
    for record in &flow.records {
        let index = record.index;
        let check = || {
            let mut proven = record.clone();
            if let Some(expected) = ledger {
                proven = proven.expect_ledger(expected)?;
            }
            for note in &notes {
                proven = proven.expect_checkpoint(note)?;
            }
            Ok(())
        };
        check().map_err(|error| FlowFileError::Receipt { index, error })?;
    }
    Ok(flow)
}

fn agents(flow: &ProvenFlow) -> Vec<&str> {
    let starts = flow
        .records
        .iter()
        .filter(|record| record.envelope.kind() == RecordKind::Start);
    let mut agents: Vec<&str> = starts
        .filter_map(|start| start.envelope.agent.as_deref())
        .collect();
    agents.sort_unstable();
    agents.dedup();
    agents
}

/// True if a program of the flow ran as a process, outside of the sandbox.
fn is_native(flow: &ProvenFlow) -> bool {
    let mut functions = flow
        .records
        .iter()
        .filter_map(|record| record.envelope.function.as_ref());
    functions.any(|function| function.starts_with("manes:native/"))
}

/// Returns the stable JSON form.
#[must_use]
pub fn to_json(flow: &ProvenFlow, tier: &str) -> Value {
    let mut json = json!({
        "verified": true,
        "tier": tier,
        "ledger": flow.ledger,
        "flow": flow.flow,
        "records": flow.records.len(),
        "agents": agents(flow),
        "components": flow.components.keys().collect::<Vec<_>>(),
    });
    if let Some(fields) = json.as_object_mut().filter(|_| is_native(flow)) {
        fields.insert("native".to_owned(), true.into());
    }
    json
}

/// Returns the result as aligned text.
#[must_use]
pub fn to_text(flow: &ProvenFlow, tier: &str) -> String {
    let lines = [
        ("ledger", flow.ledger.to_string()),
        ("verified", tier.to_owned()),
        ("flow", flow.flow.to_string()),
        ("records", flow.records.len().to_string()),
        ("agents", agents(flow).join(", ")),
    ];
    let note = "a program ran outside of the sandbox; the records prove its calls of the host, and nothing else that it did";
    let native = is_native(flow).then(|| ("native", note.to_owned()));
    lines
        .iter()
        .chain(&native)
        .map(|(name, value)| format!("{name:<10}{}\n", escape_control(value)))
        .collect()
}
