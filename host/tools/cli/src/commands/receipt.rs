//! `manes receipt`: a proof of one record.

use crate::args::{Global, ReceiptArgs};
use crate::exit::{CommandExit, usage};
use crate::{context, output};
use anyhow::Context as _;
use manes_format::block::Block;
use manes_format::checkpoint;
use manes_format::ids::Digest;
use manes_format::receipt::Receipt;
use manes_ledger::{LedgerError, LedgerReader};
use manes_runtime::query;

/// Prints the receipt as JSON.
pub(crate) async fn receipt(global: &Global, args: &ReceiptArgs) -> anyhow::Result<CommandExit> {
    super::partitions::fetch_checkpoint(global).await?;
    let reader = context::reader(global)?;
    let note = reader
        .checkpoint()?
        .context("the ledger has no checkpoint yet; one is signed about every second")?;
    if args.record >= reader.records() {
        return Err(usage(format!(
            "record {} does not exist; the last record is {}",
            args.record,
            reader.records() - 1
        )));
    }
    let body = reader
        .read(args.record, 1)?
        .into_iter()
        .next()
        .and_then(|entry| entry.body);
    let blob = |_: &Digest| body.as_ref().map(|bytes| bytes.to_vec());
    let mut failed = None;
    let receipt = Receipt::from_blocks(
        blocks(&reader, &mut failed),
        args.record,
        &note,
        !args.without_body,
        blob,
    );
    // A read error comes first: it makes the receipt fail, too.
    if let Some(error) = failed {
        return Err(error.into());
    }
    let receipt = receipt.map_err(|error| usage(error.to_string()))?;
    let (_, head) = checkpoint::parse(&note)?;
    let receipt = receipt.with_witnessed(query::cosignatures_for(&reader, args.record, head.size)?);
    super::witness::note_missing(global, &receipt.witnessed, receipt.block.place);
    output::bytes(receipt.to_json().as_bytes());
    Ok(CommandExit::Done)
}

/// The blocks of the ledger, one at a time, to save memory. After a read error the iterator ends,
/// and `failed` has the error.
fn blocks(reader: &LedgerReader, failed: &mut Option<LedgerError>) -> impl Iterator<Item = Block> {
    let mut next = 0;
    std::iter::from_fn(move || match reader.block_of(next) {
        Ok(found) => {
            let (_, block) = found?;
            next += block.envelopes.len() as u64;
            Some(block)
        }
        Err(error) => {
            *failed = Some(error);
            None
        }
    })
}
