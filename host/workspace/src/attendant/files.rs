//! The tools that read, write and edit a file.

use crate::tree::WORKSPACE;
use crate::wire::Done;
use rustix::fs::{Mode, OFlags};
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Component, Path, PathBuf};

/// Linux follows no more links in one path.
const LINKS_MAX: u32 = 40;
const FILE_MIB_MAX: u64 = 64;
/// The most text that one read returns.
const TEXT_BYTES_MAX: usize = 32 << 10;

pub(super) fn resolve(path: &str) -> PathBuf {
    match path.strip_prefix("~/") {
        Some(rest) => Path::new(manes_process::HOME).join(rest),
        None => Path::new(WORKSPACE).join(path),
    }
}

/// The file behind a path, if the path leads through a symbolic link. The file need not exist yet.
pub(super) fn linked(path: &str) -> Option<String> {
    fn follow(mut here: PathBuf, path: &Path, links: &mut u32) -> PathBuf {
        for step in path.components() {
            if step == Component::ParentDir {
                here.pop();
                continue;
            }
            let next = here.join(step);
            here = match std::fs::read_link(&next) {
                Ok(target) if *links < LINKS_MAX => {
                    *links += 1;
                    follow(here, &target, links)
                }
                _ => next,
            };
        }
        here
    }
    let mut links = 0;
    let file = follow(PathBuf::new(), &resolve(path), &mut links);
    (links > 0).then(|| file.to_string_lossy().into_owned())
}

/// Lets a tool work on the file that a model has named.
pub(super) fn at(path: &str, work: impl FnOnce(&Path) -> io::Result<String>) -> Done {
    let file = resolve(path);
    Done::File(work(&file).map_err(|why| format!("{}: {why}", file.display())))
}

/// A pipe or a device would let the attendant wait for ever.
fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::from_raw_mode(0o644))?);
    match file.metadata()? {
        kind if kind.is_file() => Ok(file),
        kind if kind.is_dir() => Err(io::Error::other("it is a folder; list it with a command")),
        _ => Err(io::Error::other("it is no ordinary file")),
    }
}

pub(super) fn content(path: &Path) -> io::Result<Vec<u8>> {
    let (mut content, max) = (Vec::new(), FILE_MIB_MAX << 20);
    match open(path, OFlags::RDONLY)?
        .take(max + 1)
        .read_to_end(&mut content)? as u64
        > max
    {
        true => Err(io::Error::other(format!(
            "it is larger than {FILE_MIB_MAX} MiB; use a command"
        ))),
        false => Ok(content),
    }
}

pub(super) fn read(path: &Path, first: usize, count: usize) -> io::Result<String> {
    let content = content(path)?;
    if content.contains(&0) {
        return Err(io::Error::other(format!(
            "its {} bytes are no text in UTF-8; use a command",
            content.len()
        )));
    }
    let whole = String::from_utf8_lossy(&content);
    let mut text = page(&whole, first, count).map_err(io::Error::other)?;
    if whole.as_bytes() != content {
        text += "\n[the file is not in UTF-8, so \u{fffd} stands for some of its bytes]";
    }
    Ok(text)
}

fn page(text: &str, first: usize, count: usize) -> Result<String, String> {
    let lines = || text.split_inclusive('\n');
    let total = lines().count();
    if first > total.max(1) {
        return Err(format!("it ends with line {total}"));
    }
    let wanted: String = lines().skip(first.saturating_sub(1)).take(count).collect();
    if wanted.len() <= TEXT_BYTES_MAX {
        return Ok(wanted);
    }
    let (fitting, _) = wanted.split_at(wanted.floor_char_boundary(TEXT_BYTES_MAX));
    let (shown, advice) = match fitting.rsplit_once('\n') {
        Some((whole, _)) => (
            whole,
            format!(
                "continue with line {} of {total}",
                first + whole.split('\n').count()
            ),
        ),
        None => (fitting, format!("line {first} is too long for this tool")),
    };
    Ok(format!(
        "{shown}\n[{advice}; {} more bytes were cut]",
        wanted.len() - shown.len()
    ))
}

pub(super) fn write(path: &Path, content: &[u8]) -> io::Result<String> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    open(path, OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC)?.write_all(content)?;
    Ok(format!(
        "wrote {} bytes to {}",
        content.len(),
        path.display()
    ))
}

pub(super) fn edit(path: &Path, old: &str, new: &str) -> io::Result<String> {
    let (edited, line) = replaced(&content(path)?, old, new).map_err(io::Error::other)?;
    write(path, &edited)?;
    Ok(format!("changed {} at line {line}", path.display()))
}

/// The new content, and the line at which the change begins. All other bytes stay, whatever their encoding is.
fn replaced(content: &[u8], old: &str, new: &str) -> Result<(Vec<u8>, usize), String> {
    // Models write line feeds, also for a file from Windows.
    let mut ends = content
        .split_inclusive(|byte| *byte == b'\n')
        .filter(|line| line.ends_with(b"\n"))
        .peekable();
    let needs_returns =
        ends.peek().is_some() && ends.all(|line| line.ends_with(b"\r\n")) && !old.contains('\r');
    let [old, new] = [old, new].map(|text| match needs_returns {
        true => text.replace("\r\n", "\n").replace('\n', "\r\n"),
        false => text.to_owned(),
    });
    let find =
        |from: usize| Some(from + memchr::memmem::find(content.get(from..)?, old.as_bytes())?);
    let line = |at: usize| content.split_at(at).0.split(|byte| *byte == b'\n').count();
    let at = find(0).ok_or(
        "it does not contain `old`; read the file, and copy the text with its white space",
    )?;
    if let Some(again) = find(at + 1) {
        return Err(format!(
            "`old` occurs at line {} and again at line {}; include more of the text around it",
            line(at),
            line(again)
        ));
    }
    let (before, after) = (content.split_at(at).0, content.split_at(at + old.len()).1);
    Ok(([before, new.as_bytes(), after].concat(), line(at)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_keeps_the_encoding_and_the_line_ends() {
        let edited = replaced(b"caf\xe9\r\na\r\nb\r\n", "a\nb", "a\nx\nb");
        assert_eq!(edited, Ok((b"caf\xe9\r\na\r\nx\r\nb\r\n".to_vec(), 2)));
    }

    #[test]
    fn overlapping_places_are_ambiguous() {
        assert!(
            replaced(b"x\nx\nx\n", "x\nx", "y")
                .unwrap_err()
                .contains("again at line 2")
        );
    }

    #[test]
    fn the_pages_of_a_file_add_up_to_it() {
        let text: String = (0..20_000).map(|number| format!("ä{number}\n\n")).collect();
        let (mut joined, mut line) = (String::new(), 1);
        while let Some((shown, note)) = page(&text, line, usize::MAX)
            .unwrap()
            .split_once("[continue with line ")
        {
            joined += shown;
            line = note.split(' ').next().unwrap().parse().unwrap();
        }
        assert!(line > 1 && joined + &page(&text, line, usize::MAX).unwrap() == text);
    }
}
