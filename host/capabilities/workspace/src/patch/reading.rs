//! A patch of limited size, for a model or a page.

use super::blob::Blob;
use super::{Form, Patch, listed};
use crate::error::Result;
use crate::history::State;
use crate::tree::WORKSPACE;
use manes_ledger::records::Records;
use std::collections::HashSet;
use std::path::{Component, Path, PathBuf};

const MODEL_BYTES: usize = 64 << 10;
const NAMES_BYTES: usize = 4 << 10;
/// After this much content, files are only named, and count with their sizes.
const COMPARED_BYTES_MAX: u64 = 64 << 20;
/// Reading a small file takes about as long as comparing this much.
const FILE_BYTES_MIN: u64 = 8 << 10;

impl<R: Records> Patch<'_, R> {
    /// Up to `room` bytes of the patch, and the sentences about all that they lack. One long file does not displace the short ones.
    ///
    /// # Errors
    /// The content was erased, or cannot be read.
    pub fn for_reading(&self, room: usize) -> Result<(String, Vec<String>)> {
        let (mut text, mut first_cut, mut cut) = (String::new(), None, Vec::new());
        let (mut compared, mut cut_bytes) = (0, 0_u64);
        for (path, _) in &self.files {
            let blobs = self.blobs(path);
            if compared > COMPARED_BYTES_MAX {
                cut_bytes = blobs
                    .iter()
                    .map(Blob::size)
                    .fold(cut_bytes, u64::saturating_add);
                cut.push(*path);
                continue;
            }
            compared += blobs
                .iter()
                .filter(|blob| !blob.is_large())
                .map(Blob::size)
                .sum::<u64>()
                .max(FILE_BYTES_MIN);
            let mut part = Vec::new();
            self.write(path, Form::Reading, &mut part)?;
            let part = String::from_utf8_lossy(&part);
            if text.len() + part.len() <= room {
                text += &part;
            } else {
                cut_bytes += part.len() as u64;
                cut.push(*path);
                first_cut.get_or_insert_with(|| part.into_owned());
            }
        }
        for line in first_cut.unwrap_or_default().split_inclusive('\n') {
            if text.len() + line.len() > room {
                break;
            }
            text += line;
            cut_bytes -= line.len() as u64;
        }
        let mut notes = self.left_out.clone();
        if !cut.is_empty() {
            notes.push(format!(
                "the patch has no room for all changes in {}; {cut_bytes} more bytes were cut",
                listed(&cut, NAMES_BYTES)
            ));
        }
        Ok((text, notes))
    }
}

fn absolute(place: &str, path: &str) -> PathBuf {
    let mut whole = PathBuf::from(place);
    for part in Path::new(path).components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => _ = whole.pop(),
            _ => whole.push(part),
        }
    }
    whole
}

/// The answer of the tool `diff`. An empty `path` stands for all files.
pub(crate) fn for_model(
    records: &impl Records,
    step: u64,
    place: &str,
    path: &str,
) -> Result<String> {
    let whole = absolute(place, path);
    let Ok(only) = whole.strip_prefix(place) else {
        return Ok(format!(
            "[nothing was compared, because {whole:?} is not in {place}]"
        ));
    };
    let new = State::read(records, step)?;
    let old = State::read(records, new.template)?;
    let recorded = Path::new(WORKSPACE).join(only);
    if only.file_name().is_some()
        && !new.tree.contains_key(&recorded)
        && !old.tree.contains_key(&recorded)
    {
        return Ok(format!(
            "[nothing was compared, because there is no recorded file or folder {whole:?}]"
        ));
    }
    let patch = Patch::below(records, [&old, &new], only)?;
    let (mut text, mut notes) = patch.for_reading(MODEL_BYTES)?;
    if only.file_name().is_some() {
        let delivered = HashSet::<_>::from_iter(
            Patch::new(records, &old, &new)?
                .files
                .into_iter()
                .map(|(path, _)| path),
        );
        let lost = Vec::from_iter(
            patch
                .files
                .iter()
                .map(|(path, _)| *path)
                .filter(|path| !delivered.contains(path)),
        );
        if !lost.is_empty() {
            notes.push(format!(
                "the whole patch leaves out {}, because git ignores or reserves this path",
                listed(&lost, NAMES_BYTES)
            ));
        }
    }
    if text.is_empty() {
        text = match notes.is_empty() {
            true => format!("Nothing has changed in {}.", whole.display()),
            false => "The patch is empty.\n".to_owned(),
        };
    }
    Ok(text + &Vec::from_iter(notes.iter().map(|note| format!("[{note}]"))).join("\n"))
}
