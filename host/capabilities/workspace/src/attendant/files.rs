//! The tools that read and write a file.

use crate::wire::Done;
use manes_policy::marks;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::path::{Component, Path, PathBuf};

/// Linux follows no more links in one path.
const LINKS_MAX: u32 = 40;
const FILE_MIB_MAX: u64 = 64;
/// The most text that one read returns.
const TEXT_BYTES_MAX: usize = 32 << 10;

pub(super) fn resolve(place: &Path, path: &str) -> PathBuf {
    match path.strip_prefix("~/") {
        Some(rest) => Path::new(manes_process::HOME).join(rest),
        None => place.join(path),
    }
}

/// The file behind a path, if the path leads through a symbolic link. The file need not exist yet.
pub(super) fn linked(path: &Path) -> Option<String> {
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
    let file = follow(PathBuf::new(), path, &mut links);
    (links > 0).then(|| file.to_string_lossy().into_owned())
}

/// Lets a tool work on the file that a model has named.
pub(super) fn at(place: &Path, path: &str, work: impl FnOnce(&Path) -> io::Result<String>) -> Done {
    let file = resolve(place, path);
    Done::File(work(&file).map_err(|why| format!("{}: {why}", file.display())))
}

/// A pipe or a device would let the attendant wait for ever, and the links in `/proc` lead to its own descriptors.
fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let mode = Mode::from_raw_mode(if flags.contains(OFlags::CREATE) {
        0o644
    } else {
        0
    });
    let file = File::from(rustix::fs::openat2(
        CWD,
        path,
        flags,
        mode,
        ResolveFlags::NO_MAGICLINKS,
    )?);
    match file.metadata()? {
        kind if kind.is_file() => Ok(file),
        kind if kind.is_dir() => Err(io::Error::other("it is a folder; list it with a command")),
        _ => Err(io::Error::other("it is no ordinary file")),
    }
}

pub(super) fn folder(path: &Path) -> io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    Ok(rustix::fs::openat2(
        CWD,
        path,
        flags,
        Mode::empty(),
        ResolveFlags::NO_MAGICLINKS,
    )?)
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
        text.extend(["\n", crate::wire::NOT_UTF8]);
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
    let note = marks::BYTES_CUT.around(format_args!("{advice}; {}", wanted.len() - shown.len()));
    Ok(format!("{shown}\n{note}"))
}

pub(super) fn write(path: &Path, content: &[u8]) -> io::Result<String> {
    for step in Vec::from_iter(path.ancestors().skip(1)).into_iter().rev() {
        match folder(step) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => std::fs::create_dir(step)?,
            found => drop(found?),
        }
    }
    open(path, OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC)?.write_all(content)?;
    Ok(format!(
        "wrote {} bytes to {}",
        content.len(),
        path.display()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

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
