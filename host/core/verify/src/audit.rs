//! The audit of a ledger folder. It checks every byte.
//!
//! Memory: one segment at a time, 64 bytes for each block, and 32 bytes for each event, blob and
//! artifact.

use crate::finding::{AuditFinding, Problem};
use crate::folder::{self, LedgerLayout};
use crate::limits::{CHECKPOINT_BYTES_MAX, SEGMENT_BYTES_MAX};
use crate::report::{AuditReport, Tier};
use crate::witnesses::Evidence;
use manes_format::block::{Block, StoredBody};
use manes_format::cbor::Item;
use manes_format::checkpoint::{self, TreeHead};
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::packed::unpack_in;
use manes_format::record::{Envelope, RecordKind};
use manes_format::segment::{Frame, FrameError, Frames};
use manes_format::verify::{ChainVerifier, ExtendsError, VerifiedBlock};
use manes_format::witness::{CONFLICT, COSIGNED, WitnessBody};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The folder to audit, and the facts that the auditor already knows.
#[derive(Debug, Clone, Default)]
pub struct AuditOptions {
    /// The ledger folder. The path may be a symbolic link. Symbolic links inside the folder are
    /// refused.
    pub folder: PathBuf,
    /// Checkpoints that the auditor holds, as text. The ledger must extend all of them.
    pub checkpoints: Vec<String>,
    /// The expected ledger.
    pub ledger: Option<LedgerId>,
}

/// Audits a ledger folder. The audit writes nothing.
///
/// # Errors
/// The first problem that was found.
pub fn audit(options: &AuditOptions) -> Result<AuditReport, AuditFinding> {
    audit_with_progress(options, &mut |_| {})
}

/// Like [`audit`], and calls `watch` with the progress after each block.
///
/// # Errors
/// The first problem that was found.
pub fn audit_with_progress(
    options: &AuditOptions,
    watch: &mut dyn FnMut(AuditProgress),
) -> Result<AuditReport, AuditFinding> {
    run(options, watch, None)
}

/// Like [`audit`], and collects the cosignatures. This takes memory for each of them, and 24 more bytes for each block.
///
/// # Errors
/// The first problem that was found.
pub fn audit_with_evidence(
    options: &AuditOptions,
) -> Result<(AuditReport, Evidence), AuditFinding> {
    let mut evidence = Evidence::default();
    let report = run(options, &mut |_| {}, Some(&mut evidence))?;
    Ok((report, evidence))
}

fn run<'a>(
    options: &'a AuditOptions,
    watch: &mut dyn FnMut(AuditProgress),
    evidence: Option<&'a mut Evidence>,
) -> Result<AuditReport, AuditFinding> {
    // A running host may add blocks and sign them during the audit. So the checkpoint is read before the blocks.
    let note = folder::read(&options.folder, "checkpoint", CHECKPOINT_BYTES_MAX);
    let mut audit = Audit {
        root: &options.folder,
        layout: LedgerLayout::read(&options.folder)?,
        chain: ChainVerifier::new(),
        named_blobs: BTreeSet::new(),
        named_artifacts: BTreeSet::new(),
        evidence,
    };
    for number in 0..audit.layout.segments {
        audit.check_segment(number, options.ledger, watch)?;
    }
    let checkpoint = audit.checkpoint(note)?;
    let held = audit.check_held_checkpoints(&options.checkpoints)?;
    audit.check_unnamed_files()?;
    audit.report(checkpoint, held)
}

/// Progress of an audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditProgress {
    /// Number of checked blocks.
    pub blocks: u64,
    /// Number of the current segment, from 1.
    pub segment: u64,
    /// Total number of segments.
    pub segments: u64,
}

struct Audit<'a> {
    root: &'a Path,
    layout: LedgerLayout,
    chain: ChainVerifier,
    /// Blobs that a block names. Their content is already checked.
    named_blobs: BTreeSet<Digest>,
    /// Artifacts that a deployment names.
    named_artifacts: BTreeSet<Digest>,
    evidence: Option<&'a mut Evidence>,
}

impl Audit<'_> {
    fn check_segment(
        &mut self,
        number: u64,
        expected: Option<LedgerId>,
        watch: &mut dyn FnMut(AuditProgress),
    ) -> Result<(), AuditFinding> {
        let file = folder::segment(number);
        let bytes = folder::read(self.root, &file, SEGMENT_BYTES_MAX)?;
        let before = self.chain.head().size;
        let damaged = |error: FrameError| {
            let at = match error {
                FrameError::Head => 0,
                FrameError::Damaged { at } => at as u64,
            };
            AuditFinding {
                offset: Some(at),
                ..AuditFinding::of(&file, Problem::Frame(error))
            }
        };
        for frame in Frames::new(&bytes).map_err(damaged)? {
            let frame = frame.map_err(|error| AuditFinding {
                block: Some(self.chain.head().size),
                ..damaged(error)
            })?;
            self.check_block(&file, &bytes, frame)?;
            self.check_ledger_id(&file, expected)?;
            watch(AuditProgress {
                blocks: self.chain.head().size,
                segment: number + 1,
                segments: self.layout.segments,
            });
        }
        let last = number + 1 == self.layout.segments;
        if self.chain.head().size == before && !last {
            Err(AuditFinding::of(file, Problem::NoBlocks))
        } else {
            Ok(())
        }
    }

    fn check_ledger_id(&self, file: &str, expected: Option<LedgerId>) -> Result<(), AuditFinding> {
        match (expected, self.chain.ledger()) {
            (Some(expected), Some(found)) if expected != found => Err(AuditFinding::of(
                file,
                Problem::OtherLedger { expected, found },
            )),
            _ => Ok(()),
        }
    }

    fn check_block(
        &mut self,
        file: &str,
        segment: &[u8],
        frame: Frame<'_>,
    ) -> Result<(), AuditFinding> {
        let (at, place) = (frame.at as u64, self.chain.head().size);
        let block = unpack_in(segment, frame)
            .and_then(|block| Block::decode(&block))
            .map_err(|error| AuditFinding::of(file, Problem::Block(error)).at(at, place))?;
        // If a blob cannot be read, that problem is reported, because it is more precise than an
        // absent body.
        let mut blob_finding = None;
        let root = self.root;
        let layout = &self.layout;
        let named_blobs = &mut self.named_blobs;
        let blob = |digest: &Digest| {
            named_blobs.insert(*digest);
            read_blob(root, layout, digest)
                .map_err(|finding| blob_finding = Some(finding))
                .ok()
        };
        let pushed = self.chain.push(&block, blob);
        if let Some(finding) = blob_finding {
            return Err(AuditFinding {
                block: Some(place),
                ..finding
            });
        }
        let checked = pushed.map_err(|violation| AuditFinding::chain(file, at, violation))?;
        self.collect_evidence(place, &block, &checked);
        self.check_artifacts(&block, &checked)
    }

    /// The records of witnesses need no cosignature themselves, because the last one could never get it.
    fn collect_evidence(&mut self, place: u64, block: &Block, checked: &VerifiedBlock) {
        let Some(evidence) = &mut self.evidence else {
            return;
        };
        let records = checked.envelopes.iter().zip(&block.bodies);
        for (index, (envelope, body)) in (checked.header.first..).zip(records) {
            let Some((witness, note)) = answer_of_witness(envelope, body) else {
                match evidence.records.last_mut() {
                    Some((last, run)) if (*last, run.end) == (place, index) => run.end += 1,
                    _ => evidence.records.push((place, index..index + 1)),
                }
                continue;
            };
            if envelope.status == Some(CONFLICT) {
                evidence.refusing.insert(witness);
                continue;
            }
            evidence.refusing.remove(&witness);
            let is_own = checkpoint::parse(&note).is_ok_and(|(ledger, head)| {
                self.chain.ledger() == Some(ledger)
                    && self.chain.root_at(head.size) == Some(head.root)
            });
            match is_own {
                true => evidence.notes.push(note),
                false => evidence.other_notes.push(note),
            }
        }
    }

    /// Checks that the artifacts of each deployment exist.
    fn check_artifacts(
        &mut self,
        block: &Block,
        checked: &VerifiedBlock,
    ) -> Result<(), AuditFinding> {
        let records = (checked.header.first..)
            .zip(&checked.envelopes)
            .zip(&block.bodies);
        for ((record, envelope), body) in
            records.filter(|((_, envelope), _)| envelope.kind() == RecordKind::Deployment)
        {
            for component in envelope.component.into_iter().chain(self.component(body)?) {
                if !self.layout.artifacts.contains(&component) {
                    let missing = AuditFinding::of(folder::artifact(&component), Problem::Missing);
                    return Err(AuditFinding {
                        record: Some(record),
                        block: self.chain.head().size.checked_sub(1),
                        ..missing
                    });
                }
                self.named_artifacts.insert(component);
            }
        }
        Ok(())
    }

    /// Returns the component that the body of a deployment names. Returns `None` if the body is not
    /// stored or does not name a component.
    fn component(&self, body: &StoredBody) -> Result<Option<Digest>, AuditFinding> {
        let read;
        let bytes = match body {
            StoredBody::Absent => return Ok(None),
            StoredBody::Inline { bytes, .. } => bytes,
            StoredBody::Blob { digest, .. } => {
                read = read_blob(self.root, &self.layout, digest)?;
                &read
            }
        };
        let item = Item::decode(bytes).ok();
        let text = item
            .as_ref()
            .and_then(|item| item.get("component"))
            .and_then(Item::as_text);
        // Only lower-case hex names a component. The content of other bodies is not checked.
        let digest = text.and_then(|hex| {
            hex.parse::<Digest>()
                .ok()
                .filter(|digest| digest.to_string() == hex)
        });
        Ok(digest)
    }

    /// Checks the folder's own checkpoint.
    fn checkpoint(&self, bytes: Result<Vec<u8>, AuditFinding>) -> Result<TreeHead, AuditFinding> {
        let file = "checkpoint";
        if self.chain.ledger().is_none() {
            return Err(AuditFinding::of(folder::segment(0), Problem::Empty));
        }
        let wrong = |why| AuditFinding::of(file, Problem::Checkpoint(why));
        let note = checkpoint::text(bytes?).map_err(|error| wrong(ExtendsError::Note(error)))?;
        let head = self.chain.extends(&note).map_err(wrong)?;
        checkpoint::check_single_signature(&note)
            .map_err(|error| wrong(ExtendsError::Note(error)))?;
        Ok(head)
    }

    /// Checks the checkpoints that the auditor holds.
    fn check_held_checkpoints(&self, notes: &[String]) -> Result<Vec<TreeHead>, AuditFinding> {
        let extends = |(place, note): (usize, &String)| {
            self.chain
                .extends(note)
                .map_err(|why| AuditFinding::held(place + 1, why))
        };
        notes.iter().enumerate().map(extends).collect()
    }

    /// Checks the content of blobs that no block names, and of all artifacts. Each must match the
    /// digest in its name. The interpreter of a deployed program must exist.
    fn check_unnamed_files(&mut self) -> Result<(), AuditFinding> {
        for digest in self.layout.blobs.difference(&self.named_blobs) {
            folder::read_named(self.root, &folder::blob(digest), digest)?;
        }
        let mut interpreters = BTreeSet::new();
        for digest in &self.layout.artifacts {
            let content = folder::read_named(self.root, &folder::artifact(digest), digest)?;
            if self.named_artifacts.contains(digest) {
                interpreters.extend(manes_format::program::interpreter_of(&content));
            }
        }
        if let Some(missing) = interpreters.difference(&self.layout.artifacts).next() {
            return Err(AuditFinding::of(
                folder::artifact(missing),
                Problem::Missing,
            ));
        }
        self.named_artifacts.extend(interpreters);
        Ok(())
    }

    fn report(
        &self,
        checkpoint: TreeHead,
        held: Vec<TreeHead>,
    ) -> Result<AuditReport, AuditFinding> {
        let head = self.chain.head();
        let ledger = self
            .chain
            .ledger()
            .ok_or_else(|| AuditFinding::of(folder::segment(0), Problem::Empty))?;
        let covered = held
            .iter()
            .map(|head| head.size)
            .max()
            .unwrap_or_default()
            .max(checkpoint.size);
        Ok(AuditReport {
            ledger,
            tier: if held.is_empty() {
                Tier::Consistent
            } else {
                Tier::Extends
            },
            blocks: head.size,
            records: self.chain.records(),
            head,
            checkpoint,
            held,
            tail: head.size.saturating_sub(covered),
            absent: self.chain.absent_bodies().clone(),
            open_attempts: self.chain.open_attempts() as u64,
            hosts: self.chain.hosts().copied().collect(),
            segments: self.layout.segments,
            blobs: self.layout.blobs.len() as u64,
            blobs_unnamed: self.layout.blobs.difference(&self.named_blobs).count() as u64,
            artifacts: self.layout.artifacts.len() as u64,
            artifacts_unnamed: self
                .layout
                .artifacts
                .difference(&self.named_artifacts)
                .count() as u64,
            leftovers: self.layout.leftovers,
        })
    }
}

/// The witness and the note in a record, if it has the form of a witness's answer.
fn answer_of_witness(envelope: &Envelope, body: &StoredBody) -> Option<(PublicKey, String)> {
    let is_answer = envelope.kind() == RecordKind::Witness
        && matches!(envelope.status, Some(COSIGNED | CONFLICT))
        && envelope.flow.is_none();
    let (true, StoredBody::Inline { bytes, .. }) = (is_answer, body) else {
        return None;
    };
    let WitnessBody { note, .. } = WitnessBody::decode(bytes)?;
    checkpoint::parse(&note).ok()?;
    Some((envelope.key?, note))
}

fn read_blob(root: &Path, layout: &LedgerLayout, digest: &Digest) -> Result<Vec<u8>, AuditFinding> {
    let path = folder::blob(digest);
    if !layout.blobs.contains(digest) {
        return Err(AuditFinding::of(path, Problem::Missing));
    }
    folder::read_named(root, &path, digest)
}
