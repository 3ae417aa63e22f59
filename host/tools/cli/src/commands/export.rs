//! `manes export`: a flow with its proofs in one file.

use super::verify::check_signed;
use crate::args::{ExportArgs, Global};
use crate::exit::{CommandExit, coded, usage};
use crate::output::print_note;
use crate::{context, output};
use anyhow::Context as _;
use manes_format::flow_file::ProvenFlow;
use manes_format::ids::LedgerId;
use manes_format::receipt::{BuildError, Receipt};
use manes_format::record::{Envelope, RecordKind};
use manes_format::sealed::{HASH, Sealed};
use manes_runtime::exported_flow::{self, ExportError};
use manes_verify::flow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::thread;
use std::time::Duration;

/// How often the command looks for a checkpoint that covers the flow.
const CHECKPOINT_CHECKS: u32 = 20;
/// Time between two of these checks. A host signs a checkpoint about once per second.
const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(250);

/// Prints the file.
pub(crate) async fn export(global: &Global, args: &ExportArgs) -> anyhow::Result<CommandExit> {
    super::partitions::fetch_checkpoint(global).await?;
    let reader = context::reader(global)?;
    check_signed(global)?;
    let id = manes_runtime::ids::find_flow(&reader, &args.id)?;
    let mut checks = 0;
    let file = loop {
        let note = reader
            .checkpoint()?
            .context("the ledger has no checkpoint yet; one is signed about every second")?;
        // The checkpoint may cover blocks that were written after the ledger was opened.
        reader.refresh()?;
        match exported_flow::export(&reader, id, &note) {
            Err(ExportError::Proof(BuildError::NotCovered { .. }))
                if checks < CHECKPOINT_CHECKS =>
            {
                checks += 1;
                thread::sleep(CHECKPOINT_INTERVAL);
            }
            file => break file?,
        }
    };
    let is_own = |receipt: &&Receipt| {
        let envelope = Envelope::decode(&receipt.record.envelope.0);
        envelope.is_ok_and(|envelope| envelope.kind() != RecordKind::Deployment)
    };
    if let Some(last) = file.records.iter().rfind(is_own) {
        super::witness::note_missing(global, &file.witnessed, last.block.place);
    }
    note_sealed(&file.records);
    output::bytes(file.to_json().as_bytes());
    Ok(CommandExit::Done)
}

/// Says which values the file lacks.
fn note_sealed(receipts: &[Receipt]) {
    let mut records: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for receipt in receipts {
        let sealed = receipt
            .body
            .as_ref()
            .and_then(|body| Sealed::of(&body.bytes.0));
        let places = sealed.into_iter().flat_map(|sealed| sealed.places);
        for place in places.filter(|place| place.name != HASH) {
            records
                .entry(place.name)
                .or_default()
                .insert(receipt.record.index);
        }
    }
    for (name, indexes) in records {
        let first = indexes.first().copied().unwrap_or_default();
        let more = match indexes.len() - 1 {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        print_note!(
            "the file has stand-ins for sealed credentials: {name} in record {first}{more}"
        );
    }
}

/// Reads and verifies a file that `manes export` wrote.
pub(super) fn read(
    path: &Path,
    ledger: Option<&LedgerId>,
    checkpoints: Vec<Vec<u8>>,
) -> anyhow::Result<ProvenFlow> {
    let bytes = std::fs::File::open(path)
        .and_then(|file| {
            manes_system::named_file::read_opened(file, manes_verify::limits::RECEIPT_BYTES_MAX)
        })
        .with_context(|| format!("cannot read {}", path.display()))?;
    flow::check(bytes, ledger, checkpoints).map_err(|error| {
        let message = format!("not verified: {}: {error}", path.display());
        coded(CommandExit::Unverified, message)
    })
}

/// The exported flow that an argument names. `None` if the argument is meant as an id.
pub(super) fn named(argument: &str) -> anyhow::Result<Option<ProvenFlow>> {
    let path = Path::new(argument);
    match path.is_file() {
        true => read(path, None, Vec::new()).map(Some),
        false if argument.contains('/') || argument.ends_with(".manes") => {
            Err(usage(format!("{argument} is neither an id nor a file")))
        }
        false => Ok(None),
    }
}
