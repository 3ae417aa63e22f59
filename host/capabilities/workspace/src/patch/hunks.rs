//! The changed lines of a text. As in git, only a line feed ends a line.

use similar::{Algorithm, DiffOp, DiffTag, capture_diff_slices_deadline, group_diff_ops};
use std::cell::Cell;
use std::io::{self, Write};
use std::time::{Duration, Instant};

const CONTEXT_LINES: usize = 3;
/// The time in which short hunks are searched. After it they get longer, but stay correct.
const PATCH_TIME: Duration = Duration::from_secs(5);
const FILE_TIME_MAX: Duration = Duration::from_secs(1);
const FILE_TIME_MIN: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(super) struct Differ {
    spent: Cell<Duration>,
}

impl Differ {
    pub(super) fn write(&self, old: &[u8], new: &[u8], out: &mut dyn Write) -> io::Result<()> {
        let [old, new] =
            [old, new].map(|text| Vec::from_iter(text.split_inclusive(|byte| *byte == b'\n')));
        for hunk in group_diff_ops(self.compare(&old, &new), CONTEXT_LINES) {
            let [from, to] = [DiffOp::old_range, DiffOp::new_range].map(|range| {
                // The place of an empty range is not reliable. With context, a side has no lines only in an empty file.
                let ranges = hunk.iter().map(range).filter(|range| !range.is_empty());
                let first = ranges.clone().next().map_or(0, |range| range.start + 1);
                match ranges.map(|range| range.len()).sum::<usize>() {
                    1 => first.to_string(),
                    count => format!("{first},{count}"),
                }
            });
            writeln!(out, "@@ -{from} +{to} @@")?;
            for part in hunk {
                if part.tag() == DiffTag::Equal {
                    write_lines(b' ', old.get(part.old_range()), out)?;
                } else {
                    write_lines(b'-', old.get(part.old_range()), out)?;
                    write_lines(b'+', new.get(part.new_range()), out)?;
                }
            }
        }
        Ok(())
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "the library takes its deadline from the real clock"
    )]
    fn compare(&self, old: &[&[u8]], new: &[&[u8]]) -> Vec<DiffOp> {
        let time = PATCH_TIME
            .saturating_sub(self.spent.get())
            .clamp(FILE_TIME_MIN, FILE_TIME_MAX);
        let start = Instant::now();
        let parts = capture_diff_slices_deadline(Algorithm::Myers, old, new, Some(start + time));
        self.spent.update(|spent| spent + start.elapsed());
        parts
    }
}

fn write_lines(mark: u8, lines: Option<&[&[u8]]>, out: &mut dyn Write) -> io::Result<()> {
    for line in lines.unwrap_or_default() {
        out.write_all(&[mark])?;
        out.write_all(line)?;
        if !line.ends_with(b"\n") {
            out.write_all(b"\n\\ No newline at end of file\n")?;
        }
    }
    Ok(())
}
