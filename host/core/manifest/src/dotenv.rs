//! Credentials and variables in the file `.env` beside a manifest. They never enter the environment, so no child process inherits them.

mod loss;

use crate::secrecy::is_stand_in;
use crate::text_file;
use loss::Loss;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The `.env` of a folder, or else its `.env.local`, which projects on Next.js have instead.
#[must_use]
pub fn file(folder: &Path) -> PathBuf {
    let (usual, local) = (folder.join(".env"), folder.join(".env.local"));
    if !usual.is_file() && local.is_file() {
        local
    } else {
        usual
    }
}

/// The existing files that stand for `file`. As in Next.js and Vite, a `.env.local` overrides the `.env` beside it.
pub(crate) fn layers(file: &Path) -> Vec<PathBuf> {
    let local = file
        .ends_with(".env")
        .then(|| file.with_file_name(".env.local"));
    let all = [file.to_owned()].into_iter().chain(local);
    all.filter(|file| file.is_file()).collect()
}

/// The value of a variable of this process, or else its last value in the `.env` of `folder`.
///
/// # Errors
/// The variable has no value, or would lose a part of it. The message has no content of the file.
pub fn credential(folder: &Path, name: &str) -> Result<String, String> {
    let file = file(folder);
    let unset = format!("the variable {name} is not set");
    match std::env::var(name) {
        Ok(value) => return Ok(value),
        // A virtual environment of Python can have this name too.
        Err(_) if !file.is_file() => return Err(unset),
        Err(_) => {}
    }
    let entry = read(&file)
        .map_err(|why| format!("{unset}, and {why}"))?
        .remove(name)
        .filter(|entry| entry.has_valid_line)
        .ok_or_else(|| format!("{unset}, and .env has no valid line {name}='VALUE'"))?;
    match entry.certain_loss(name) {
        Some(message) => Err(message),
        None => Ok(entry.used(name)),
    }
}

/// The last value of each variable in a file. A missing file has none.
///
/// # Errors
/// The file cannot be read.
pub fn variables(file: &Path) -> Result<BTreeMap<String, String>, String> {
    let entries = read(file)?
        .into_iter()
        .filter(|(_, entry)| entry.has_valid_line);
    Ok(entries.map(|(name, entry)| (name, entry.value)).collect())
}

/// Those [`variables`] that have these names. A value that may lose characters gets a warning.
pub(crate) fn granted(file: &Path, names: &[String]) -> Result<Vec<(String, String)>, String> {
    let mut entries = read(file)?;
    entries.retain(|_, entry| entry.has_valid_line);
    let value = |name: &String| Some((name.clone(), entries.remove(name)?.used(name)));
    Ok(names.iter().filter_map(value).collect())
}

/// A message for each of these variables that [`granted`] leaves out, or returns with another value than the written one.
pub(crate) fn losses(file: &Path, names: &[String]) -> Vec<String> {
    let entries = match read(file) {
        Ok(entries) => entries,
        Err(why) => return vec![why],
    };
    let loss = |name: &String| entries.get(name)?.certain_loss(name);
    names.iter().filter_map(loss).collect()
}

/// The last entry of each variable.
type Entries = BTreeMap<String, Entry>;

#[derive(Default)]
struct Entry {
    value: String,
    /// The name of its file.
    file: String,
    /// True if it overrides another real value in `.env`.
    overrides: bool,
    line: usize,
    loss: Option<Loss>,
    has_valid_line: bool,
}

impl Entry {
    fn message(&self, name: &str, why: &str) -> String {
        format!(
            "the value of {name} in line {} of {} {why}",
            self.line, self.file
        )
    }

    fn certain_loss(&self, name: &str) -> Option<String> {
        match self.loss? {
            Loss::Certain(why) => Some(self.message(name, why)),
            Loss::Possible(_) => None,
        }
    }

    /// Returns the value. A running host reads the file every second, but warns once.
    fn used(self, name: &str) -> String {
        static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        let why = match self.loss {
            Some(Loss::Possible(why)) => Some(why),
            _ => self.overrides.then_some("overrides another one in .env"),
        };
        if let Some(why) = why {
            let message = self.message(name, why);
            let mut warned = WARNED.lock();
            if warned.insert(message.clone()) {
                tracing::warn!(target: "manes::manifest", "{message}");
            }
        }
        self.value
    }
}

fn read(file: &Path) -> Result<Entries, String> {
    let mut all = Entries::new();
    for layer in layers(file) {
        let file = layer.file_name().unwrap_or_default().display();
        let text =
            text_file::read(&layer).map_err(|error| format!("{file} cannot be read: {error}"))?;
        for (name, mut entry) in parse(&text) {
            entry.file = file.to_string();
            entry.overrides = all
                .get(&name)
                .is_some_and(|below| below.value != entry.value && !is_stand_in(&below.value));
            all.insert(name, entry);
        }
    }
    Ok(all)
}

/// Leaves out invalid lines, so that an open quote, as in NAME=Bob's, does not swallow those after it.
fn parse(text: &str) -> Entries {
    let text = text.replace('\r', "\n") + "\n";
    let (mut entries, mut valid) = (Entries::new(), String::new());
    let (mut rest, mut line) = (text.as_str(), 1);
    while !rest.is_empty() {
        let written;
        (written, rest) = rest.split_at(entry_length(rest));
        if let Some((name, value)) = written.split_once('=')
            && !name.contains('#')
        {
            let name = name.split_whitespace().last().unwrap_or_default();
            if begins_with_entry(written) {
                let next = rest.lines().next().unwrap_or_default().trim();
                let is_wrapped = !next.is_empty() && !next.contains(['=', '#', ' ', '[']);
                let loss = loss::find(value, &entries).or(is_wrapped.then_some(loss::WRAPPED));
                entries.insert(
                    name.to_owned(),
                    Entry {
                        line,
                        loss,
                        has_valid_line: true,
                        ..Entry::default()
                    },
                );
                valid += written;
            } else {
                let entry = entries.entry(name.to_owned()).or_default();
                (entry.line, entry.loss) = (line, Some(loss::INVALID));
            }
        }
        line += written.lines().count();
    }
    for (name, value) in dotenvy::from_read_iter(valid.as_bytes()).flatten() {
        entries.entry(name).and_modify(|entry| entry.value = value);
    }
    entries
}

fn begins_with_entry(text: &str) -> bool {
    matches!(dotenvy::from_read_iter(text.as_bytes()).next(), Some(Ok(_)))
}

/// The length of the first line, or of all lines of its value in quotes.
fn entry_length(text: &str) -> usize {
    let first = text.split_inclusive('\n').next().unwrap_or(text);
    let is_quoted = first.split_once('=').is_some_and(|(name, value)| {
        !name.contains('#') && value.trim_start().starts_with(['"', '\''])
    });
    if !is_quoted || !begins_with_entry(text) {
        return first.len();
    }
    let mut ends = text.match_indices('\n').map(|(at, _)| at + 1);
    ends.find(|end| begins_with_entry(text.split_at(*end).0))
        .unwrap_or(first.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_lose_nothing_are_read() {
        for (text, value) in [
            ("K=a#b=c # it's $5", "a#b=c"),
            ("export K = 'a$b \"#c' #new", "a$b \"#c"),
            (r#"K="a\$b\n""#, "a$b\n"),
            (r"K='it'\''s'", "it's"),
            ("K=\"a\nK=b\"\nOTHER=$unset", "a\nK=b"),
            ("# K='old'\rK=a\rOTHER=b ", "a"),
            ("N=Bob's\nMY_PART=b\nK=a${MY_PART}\nM=Al's", "ab"),
            ("part=b\nnone=\nK=a$part-\"${none}\"", "ab-"),
            ("K=a$unset\nK=b ", "b"),
        ] {
            let entry = &parse(text)["K"];
            assert_eq!(entry.value, value);
            assert!(entry.loss.is_none(), "{text}");
        }
    }

    #[test]
    fn no_loss_is_silent() {
        for text in [
            "K=a$unset",
            "K=a$",
            "K=a$$",
            "K=\"a$-b\"",
            "K=${unset}a$unset",
            "K='a''b'$unset",
            "part=a$unset\nK=${part}",
            "my=a\nmy_part=b\nK=$my_part",
            "K=old\nK=a b",
            "K=a b",
            "K=sk-\"abcdefgh\"",
            "K='it''s'",
            r#"K="{"a":1}""#,
        ] {
            assert!(
                matches!(parse(text)["K"].loss, Some(Loss::Certain(_))),
                "{text}"
            );
        }
        for text in [
            "K=a #b",
            "K=#a",
            r"K=a\\b",
            "K=a\nb",
            "K=a${unset}",
            "K=a${unset:-b}",
            "K=a${late}\nlate=b",
        ] {
            assert!(
                matches!(parse(text)["K"].loss, Some(Loss::Possible(_))),
                "{text}"
            );
        }
    }
}
