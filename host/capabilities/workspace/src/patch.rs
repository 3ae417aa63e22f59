//! The difference between two states below `/workspace`, in the format of git.

mod binary;
mod blob;
mod hunks;
mod ignored;
mod names;
mod reading;
mod selection;
mod tracked;

pub(crate) use names::{is_git, listed};
pub(crate) use reading::for_model;

use crate::error::Result;
use crate::history::State;
use crate::tree::Fate;
use blob::Blob;
use hunks::Differ;
use manes_ledger::records::Records;
use std::io::Write;
use std::path::Path;

/// How a patch is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// For `git apply`.
    Bytes,
    /// For `git apply` too. Text in another encoding is written like a binary file.
    Utf8,
    /// For people and models. Binary files are only named.
    Reading,
}

pub struct Patch<'a, R> {
    records: &'a R,
    states: [&'a State; 2],
    differ: Differ,
    has_long_ids: bool,
    /// The files and links that differ, by their paths below `/workspace`.
    pub files: Vec<(&'a Path, Fate)>,
    /// Sentences about all other differences.
    pub left_out: Vec<String>,
}

impl<'a, R: Records> Patch<'a, R> {
    /// # Errors
    /// A `.gitignore` was erased, or cannot be read.
    pub fn new(records: &'a R, old: &'a State, new: &'a State) -> Result<Self> {
        Self::below(records, [old, new], Path::new(""))
    }

    fn below(records: &'a R, states: [&'a State; 2], only: &Path) -> Result<Self> {
        let selection = selection::select(records, states, only)?;
        Ok(Self {
            records,
            states,
            differ: Differ::default(),
            has_long_ids: selection.has_long_ids,
            left_out: selection.sentences(),
            files: selection.files,
        })
    }

    fn blobs(&self, path: &Path) -> [Blob<'a, R>; 2] {
        self.states
            .map(|state| Blob::new(self.records, state, path))
    }

    /// Writes the part for one of its files.
    ///
    /// # Errors
    /// The content was erased or cannot be read, or `out` has failed.
    pub fn write(&self, path: &Path, form: Form, out: &mut dyn Write) -> Result<()> {
        let [old, new] = self.blobs(path);
        if old.mode().is_some() && new.mode().is_some() && old.is_link() != new.is_link() {
            self.write_pair(path, [&old, &new.absent()], form, out)?;
            return self.write_pair(path, [&old.absent(), &new], form, out);
        }
        self.write_pair(path, [&old, &new], form, out)
    }

    fn write_pair(
        &self,
        path: &Path,
        [old, new]: [&Blob<'a, R>; 2],
        form: Form,
        out: &mut dyn Write,
    ) -> Result<()> {
        let [from, to] = ["a", "b"].map(|side| names::quoted(&Path::new(side).join(path), form));
        writeln!(out, "diff --git {from} {to}")?;
        let mut same_mode = String::new();
        match (old.mode(), new.mode()) {
            (None, None) => {}
            (None, Some(mode)) => writeln!(out, "new file mode {mode}")?,
            (Some(mode), None) => writeln!(out, "deleted file mode {mode}")?,
            (Some(was), Some(mode)) if was == mode => same_mode = format!(" {mode}"),
            (Some(was), Some(mode)) => writeln!(out, "old mode {was}\nnew mode {mode}")?,
        }
        if old.has_content_of(new) {
            return Ok(());
        }
        let [from, to] = [(old, &*from), (new, &*to)]
            .map(|(blob, name)| blob.mode().map_or("/dev/null", |_| name));
        let id = |blob: &Blob<'a, R>| match self.has_long_ids {
            true => blob.id::<sha2::Sha256>(),
            false => blob.id::<sha1::Sha1>(),
        };
        let fits = |text: &Vec<u8>| form != Form::Utf8 || str::from_utf8(text).is_ok();
        if let Some(after) = new.text()?.filter(fits)
            && let Some(before) = old.text()?.filter(fits)
        {
            writeln!(out, "index {:.12}..{:.12}{same_mode}", id(old)?, id(new)?)?;
            if before != after {
                for (mark, name) in [("---", from), ("+++", to)] {
                    writeln!(
                        out,
                        "{mark} {name}{}",
                        if name.contains(' ') { "\t" } else { "" }
                    )?;
                }
                self.differ.write(&before, &after, out)?;
            }
        } else if form == Form::Reading {
            let kind = if old.is_large() || new.is_large() {
                "Large"
            } else {
                "Binary"
            };
            writeln!(out, "{kind} files {from} and {to} differ")?;
        } else {
            writeln!(
                out,
                "index {}..{}{same_mode}\nGIT binary patch",
                id(old)?,
                id(new)?
            )?;
            binary::write(new, out)?;
            binary::write(old, out)?;
        }
        Ok(())
    }
}
