//! Decides whether a write to a file has to be made, if an earlier attempt has announced it.
//!
//! The intent of each such write notes the state of its files. Before a repetition, the host compares that note with the files. It
//! leaves out what has taken effect, makes what certainly has not, and leaves everything else to a person. Bytes are never appended
//! twice, whereas a guest that does its whole work again may also replace and remove files again.

use super::WasiInstance;
use super::files::{Place, Stamp, Standing, empties, has_flag, length, number, stamp};
use crate::provider::file_write::{EarlierWrite, FileWrite, Inspection, WriteState};
use crate::provider::{ProviderCall, ProviderFailure};
use manes_format::value::Value;
use memchr::memmem;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The most bytes that are searched behind the place of an append.
const TAIL_BYTES_MAX: u64 = 16 << 20;
/// The number of bytes before that place which show whether other writers append equal bytes.
const HEAD_BYTES: u64 = 64 << 10;

const CHANGED: &str = "its outcome is unknown, and the file has changed since";
const MISSING: &str = "it has succeeded, but its bytes are no longer in the file";
const UNCHECKED: &str = "the host cannot check whether its bytes are in the file";

/// The note in the intent of a write.
#[derive(Debug, Serialize, Deserialize)]
struct Before {
    /// The state of each file that the write names. `None` if it does not exist.
    stamps: Vec<Option<Stamp>>,
    /// The position of the bytes, unless they are appended.
    offset: Option<u64>,
}

impl Before {
    fn of(earlier: &EarlierWrite) -> Option<Self> {
        serde_json::from_value(earlier.noted.clone()?).ok()
    }

    fn first(&self) -> Option<&Stamp> {
        self.stamps.first()?.as_ref()
    }

    fn make(&self) -> Inspection {
        Inspection::Make(Some(json!(self)))
    }
}

/// What the files say about an earlier write.
#[derive(Debug, PartialEq, Eq)]
enum Finding {
    Present,
    Absent,
    Unclear(&'static str),
}

/// Judges an append of `bytes` that has no outcome. `tail` is all that the file has gained since its intent, and `head` lies before it.
fn judge_append(head: &[u8], tail: &[u8], bytes: &[u8]) -> Finding {
    let has = |text: &[u8]| memmem::find(text, bytes).is_some();
    if let Some(rest) = tail.strip_prefix(bytes)
        && !has(head)
        && !has(rest)
    {
        return Finding::Present;
    }
    // A write that was cut off has left only its beginning.
    let mut lines = tail.split_inclusive(|byte| *byte == b'\n');
    match has(tail) || lines.any(|line| line.first() == bytes.first()) {
        true => Finding::Unclear(
            "its outcome is unknown, and the file has bytes that may come from it or from another writer",
        ),
        false => Finding::Absent,
    }
}

/// The bytes of a write. `None` if they come from another stream.
fn bytes_in(args: &[Value]) -> Option<Vec<u8>> {
    match args.get(1)? {
        Value::Bytes(bytes) => Some(bytes.clone()),
        Value::U64(zeroes @ ..=TAIL_BYTES_MAX) => Some(vec![0; usize::try_from(*zeroes).ok()?]),
        _ => None,
    }
}

/// The arguments of [`stamp`] for each file that a change of names or sizes concerns.
fn targets(method: &str, args: &[Value]) -> Vec<Vec<Value>> {
    let at =
        |folder: &Value, path: &Value| vec![folder.clone(), Value::Flags(Vec::new()), path.clone()];
    match (method, args) {
        ("set-size", [file, _]) => vec![vec![file.clone()]],
        ("rename-at", [from, old, to, new]) => vec![at(from, old), at(to, new)],
        ("link-at", [.., folder, path]) | ("symlink-at", [folder, _, path]) => {
            vec![at(folder, path)]
        }
        ("create-directory-at" | "remove-directory-at" | "unlink-file-at", [folder, path]) => {
            vec![at(folder, path)]
        }
        // Times can be set again.
        _ => Vec::new(),
    }
}

/// Judges such a change that has no outcome.
fn judge_change(method: &str, args: &[Value], before: Option<Before>, now: &Before) -> Finding {
    let Some(before) = before else {
        return match now.stamps.is_empty() {
            true => Finding::Absent,
            false => Finding::Unclear(CHANGED),
        };
    };
    match (method, before.stamps.as_slice(), now.stamps.as_slice()) {
        (_, before, now) if before == now => Finding::Absent,
        // The name was taken, so the call has failed.
        ("create-directory-at" | "link-at" | "symlink-at", [Some(_)], _) => Finding::Absent,
        ("create-directory-at" | "link-at" | "symlink-at", [None], [Some(_)])
        | ("remove-directory-at" | "unlink-file-at", [Some(_)], [None]) => Finding::Present,
        ("rename-at", [Some(old), _], [_, Some(new)]) if old.id == new.id => Finding::Present,
        ("set-size", _, [Some(file)]) if Some(file.size) == number(args.get(1)) => Finding::Present,
        _ => Finding::Unclear(CHANGED),
    }
}

impl WasiInstance {
    pub(super) async fn inspect_write(
        &mut self,
        write: FileWrite<'_>,
    ) -> Result<Inspection, ProviderFailure> {
        let first = write.args.first();
        if let Some(stream) = self.files.stream(first).cloned() {
            let target = (stream.file, stream.place, stream.offset);
            return self.inspect_bytes(write, target).await;
        }
        // The stubs of a test have made up the other handles.
        let (Some(file), Some(place)) = (first, self.files.place(first).cloned()) else {
            return Ok(Inspection::Make(None));
        };
        let method = write.function.name.rsplit('.').next().unwrap_or_default();
        match (method, write.args) {
            ("write", [.., Value::U64(offset)]) => {
                let target = (file.clone(), place, Some(*offset));
                self.inspect_bytes(write, target).await
            }
            ("open-at", [_, _, Value::String(path), ..]) => {
                self.inspect_opening(write, place.join(path)).await
            }
            _ => self.inspect_change(write, method, &place).await,
        }
    }

    /// A call that creates or empties a file. A repetition only opens it.
    async fn inspect_opening(
        &mut self,
        write: FileWrite<'_>,
        place: Place,
    ) -> Result<Inspection, ProviderFailure> {
        let path = Vec::from_iter(write.args.iter().take(3).cloned());
        let now = Before {
            stamps: vec![stamp(&mut self.wasi, path).await?],
            offset: None,
        };
        let standings = &mut self.files.standings;
        let is_checked = write.follows && standings.get(&place) != Some(&Standing::Emptied);
        let Some(earlier) = write.earlier.as_ref().filter(|_| is_checked) else {
            return Ok(now.make());
        };
        let (about, mut flags) = (earlier.leaf, Vec::new());
        match &earlier.state {
            WriteState::Failed => return Ok(now.make()),
            WriteState::Repeat => {
                standings.insert(place, Standing::Repeated);
                return Ok(now.make());
            }
            WriteState::Doubtful => {
                let is_harmless = !empties(write.args)
                    || now
                        .first()
                        .is_none_or(|file| file.size == 0 && !has_flag(write.args, "exclusive"))
                    || Before::of(earlier).is_some_and(|before| before.stamps == now.stamps);
                let why = CHANGED;
                return Ok(match is_harmless {
                    true => now.make(),
                    false => Inspection::Unknown { why, about },
                });
            }
            WriteState::Made(_) if now.first().is_none() => {
                let why = "it has succeeded, but its file no longer exists";
                return Ok(Inspection::Unknown { why, about });
            }
            WriteState::Made(_) if empties(write.args) => {
                standings.insert(place, Standing::Reopened { about, end: 0 });
            }
            WriteState::Made(_) => {}
            WriteState::Confirmed => {
                standings.insert(place, Standing::Confirmed);
                flags.push("create".to_owned());
            }
        }
        let mut args = write.args.to_vec();
        if let Some(given) = args.get_mut(3) {
            *given = Value::Flags(flags);
        }
        let opening = ProviderCall::local(write.function, write.number, args);
        let opened = self.perform(opening).await?;
        let lacking = || ProviderFailure::Trap("open-at has returned nothing".to_owned());
        opened.map(Inspection::Done).ok_or_else(lacking)
    }

    /// A call that changes names, sizes or times.
    async fn inspect_change(
        &mut self,
        write: FileWrite<'_>,
        method: &str,
        place: &Place,
    ) -> Result<Inspection, ProviderFailure> {
        let mut now = Before {
            stamps: Vec::new(),
            offset: None,
        };
        for target in targets(method, write.args) {
            if self.files.place(target.first()).is_none() {
                return Ok(Inspection::Make(None));
            }
            now.stamps.push(stamp(&mut self.wasi, target).await?);
        }
        let standing = self.files.standings.get_mut(place);
        let is_checked = write.follows && standing.as_deref() != Some(&Standing::Emptied);
        if let ("set-size", Some(Standing::Reopened { end, .. }), Some(size)) =
            (method, standing, number(write.args.get(1)))
        {
            *end = size;
        }
        let Some(earlier) = write.earlier.as_ref().filter(|_| is_checked) else {
            return Ok(now.make());
        };
        let finding = match earlier.state {
            WriteState::Made(_) | WriteState::Confirmed => Finding::Present,
            WriteState::Failed | WriteState::Repeat => Finding::Absent,
            WriteState::Doubtful => judge_change(method, write.args, Before::of(earlier), &now),
        };
        let about = earlier.leaf;
        Ok(match finding {
            Finding::Present => Inspection::Done(Value::ok(None)),
            Finding::Absent => now.make(),
            Finding::Unclear(why) => Inspection::Unknown { why, about },
        })
    }

    /// A call that puts bytes into the file with the descriptor `file`, at `offset` or at its end.
    async fn inspect_bytes(
        &mut self,
        write: FileWrite<'_>,
        (file, place, offset): (Value, Place, Option<u64>),
    ) -> Result<Inspection, ProviderFailure> {
        let now = Before {
            stamps: vec![stamp(&mut self.wasi, vec![file]).await?],
            offset,
        };
        let count = length(write.args);
        let standing = self.files.standings.get(&place).copied();
        let reach = offset.map(|offset| offset.saturating_add(count.unwrap_or(1)));
        if let (Some(Standing::Reopened { about, end }), Some(reach)) = (standing, reach)
            && reach > end
        {
            if write.earlier.is_none() && now.first().is_none_or(|file| file.size > end) {
                let why = "the file has grown since, and this write would overwrite the new bytes";
                return Ok(Inspection::Unknown { why, about });
            }
            let standing = Standing::Reopened { about, end: reach };
            self.files.standings.insert(place.clone(), standing);
        }
        let is_checked = standing != Some(Standing::Emptied);
        let Some(earlier) = write.earlier.as_ref().filter(|_| is_checked) else {
            return Ok(now.make());
        };
        let finding = match earlier.state {
            WriteState::Repeat => {
                self.files.standings.insert(place, Standing::Repeated);
                Finding::Absent
            }
            WriteState::Confirmed if count.is_some() => {
                self.files.standings.insert(place, Standing::Confirmed);
                Finding::Present
            }
            _ => self.find(&write, earlier, &place, &now).await?,
        };
        let was_made = matches!(earlier.state, WriteState::Made(_)) && count.is_some();
        match (finding, standing) {
            (Finding::Present, _) => {}
            (Finding::Unclear(_), Some(Standing::Confirmed)) if was_made => {}
            (Finding::Absent, _) | (Finding::Unclear(MISSING), Some(Standing::Repeated)) => {
                return Ok(now.make());
            }
            (Finding::Unclear(why), _) => {
                let about = earlier.leaf;
                return Ok(Inspection::Unknown { why, about });
            }
        }
        let count = count.unwrap_or_default();
        self.files.leave_out(write.args.first(), count);
        let counts = write.function.name == "[method]descriptor.write";
        Ok(Inspection::Done(match &earlier.state {
            WriteState::Made(outcome) => outcome.clone(),
            _ => Value::ok(counts.then_some(Value::U64(count))),
        }))
    }

    /// Looks for the bytes of an earlier write.
    async fn find(
        &mut self,
        write: &FileWrite<'_>,
        earlier: &EarlierWrite,
        place: &Place,
        now: &Before,
    ) -> Result<Finding, ProviderFailure> {
        let before = Before::of(earlier);
        // A library can append by asking for the size, and writing there.
        if before.as_ref().is_some_and(|old| old.offset != now.offset) {
            let why = "this attempt would put the same bytes at another place in the file";
            return Ok(Finding::Unclear(why));
        }
        let was_made = matches!(earlier.state, WriteState::Made(_));
        let (old, new) = (before.as_ref().and_then(Before::first), now.first());
        if (now.offset.is_some() && !write.follows) || (!was_made && old.is_some() && old == new) {
            return Ok(Finding::Absent);
        }
        let (Some(bytes), Some(new)) = (bytes_in(write.args), new) else {
            return Ok(Finding::Unclear(UNCHECKED));
        };
        let count = bytes.len() as u64;
        let Some(start) = now.offset.or(old.map(|old| old.size)) else {
            // An intent without the note does not say where the file ended.
            return Ok(match was_made {
                true => Finding::Present,
                false => Finding::Unclear(UNCHECKED),
            });
        };
        // Later writes may have changed bytes that have a position.
        if count == 0
            || (was_made && now.offset.is_some() && new.size >= start.saturating_add(count))
        {
            return Ok(Finding::Present);
        }
        let Self { wasi, files, .. } = self;
        let Some(found) = files.read(wasi, place, (start, count)).await? else {
            return Ok(Finding::Unclear(UNCHECKED));
        };
        match (now.offset, was_made) {
            (Some(_), _) | (_, true) if found == bytes => return Ok(Finding::Present),
            (Some(_), true) => return Ok(Finding::Unclear(MISSING)),
            (Some(_), false) if new.size >= start && bytes.starts_with(&found) => {
                return Ok(Finding::Absent);
            }
            (Some(_), false) => return Ok(Finding::Unclear(CHANGED)),
            (None, _) => {}
        }
        let tail = files.read(wasi, place, (start, TAIL_BYTES_MAX)).await?;
        let head = (start.saturating_sub(HEAD_BYTES), start.min(HEAD_BYTES));
        let head = files.read(wasi, place, head).await?;
        let has_only_grown = old.is_some_and(|old| old.id == new.id)
            && (1..=TAIL_BYTES_MAX).contains(&new.size.saturating_sub(start));
        Ok(match head.zip(tail) {
            Some((_, tail)) if was_made && memmem::find(&tail, &bytes).is_some() => {
                Finding::Present
            }
            Some(_) if was_made => Finding::Unclear(MISSING),
            Some((head, tail)) if has_only_grown => judge_append(&head, &tail, &bytes),
            Some(_) => Finding::Unclear(CHANGED),
            None => Finding::Unclear(UNCHECKED),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_append_without_an_outcome_is_judged_only_if_no_other_writer_can_explain_the_file() {
        let judge = |head: &str, tail: &str| match judge_append(
            head.as_bytes(),
            tail.as_bytes(),
            b"A7,90\n",
        ) {
            Finding::Present => Some(true),
            Finding::Absent => Some(false),
            Finding::Unclear(_) => None,
        };
        assert_eq!(judge("A6,10\n", "A7,90\n"), Some(true));
        assert_eq!(judge("", "A7,90\nB1,5\n"), Some(true));
        assert_eq!(judge("A7,90\n", "B1,5\nC2,5\n"), Some(false));
        for (head, tail) in [
            ("A7,90\n", "A7,90\n"),
            ("", "A7,90\nA7,90\n"),
            ("", "B1,5\nA7,90\n"),
            ("", "A7,"),
            ("", "A7,B1,5\n"),
            ("", "B1,5\nA7"),
        ] {
            assert_eq!(judge(head, tail), None, "{head:?} {tail:?}");
        }
    }
}
