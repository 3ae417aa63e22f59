//! A checkpoint with the proof that it extends an earlier tree.

use manes_api::error_text as text;
use manes_format::block::BlockHeader;
use manes_format::checkpoint::{self, TreeHead};
use manes_format::ids::Digest;
use manes_format::tree::{self, Frontier};
use manes_ledger::Ledger;

/// What the host sends to a witness.
pub(super) struct Offer {
    pub(super) note: String,
    pub(super) head: TreeHead,
    /// The number of records that the checkpoint covers.
    pub(super) records: u64,
    /// The consistency proof.
    pub(super) path: Vec<Digest>,
}

impl Offer {
    /// Proves that `note` extends the ledger's first `old` blocks. The derived file `file` keeps the edge of that tree, so that the
    /// next proof needs only the later blocks.
    pub(super) fn new(
        ledger: &dyn Ledger,
        note: String,
        old: u64,
        file: &str,
    ) -> Result<Self, String> {
        let (_, head) = checkpoint::parse(&note).map_err(|error| text(&error))?;
        let path = match (1..head.size).contains(&old) {
            true => path(ledger, old, &head, file)?,
            false => Vec::new(),
        };
        let records = records_in(ledger, head.size)?;
        Ok(Self {
            note,
            head,
            records,
            path,
        })
    }
}

fn path(ledger: &dyn Ledger, old: u64, head: &TreeHead, file: &str) -> Result<Vec<Digest>, String> {
    let derived = ledger.derived();
    let kept = derived
        .iter()
        .filter_map(|derived| derived.load::<Frontier>(file));
    // An edge from before a restore belongs to another tree.
    for mut edge in kept
        .filter(|edge| edge.size() <= old)
        .chain([Frontier::default()])
    {
        let hashes = ledger.block_hashes_from(edge.size());
        let mut added = Vec::new();
        for (place, hash) in (edge.size()..head.size).zip(hashes.map_err(|error| text(&error))?) {
            match place < old {
                true => edge.push(tree::leaf_hash(&hash.0)),
                false => added.push(tree::leaf_hash(&hash.0)),
            }
        }
        let path = edge.consistency_path(&added);
        if tree::verify_consistency((old, edge.root()), (head.size, head.root), &path) {
            derived.iter().for_each(|derived| derived.save(file, &edge));
            return Ok(path);
        }
    }
    Err("the blocks of the ledger do not lead to its checkpoint".to_owned())
}

/// The number of records in the first `size` blocks, which must be durable.
fn records_in(ledger: &dyn Ledger, size: u64) -> Result<u64, String> {
    let mut end = *ledger.durable().borrow();
    while let Some(last) = end.checked_sub(1)
        && let Some((place, block)) = ledger.block_of(last).map_err(|error| text(&error))?
        && place >= size
    {
        end = BlockHeader::decode(&block.header)
            .map_err(|error| text(&error))?
            .first;
    }
    Ok(end)
}
