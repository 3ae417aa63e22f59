//! The newest results of `manes eval`, for the dashboard.
//!
//! Each turn is an excerpt of its flow's first record, so it is erased with the flow. The outline of a comparison contains no
//! recorded text, and keeps its counts true.

use manes_api::{ComparedTurn, ComparisonSummary, ComparisonView, TurnVerdict};
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_ledger::{Excerpts, RecordQuery};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

const KEPT: usize = 30;
const PREFIX: &str = "comparison-";
const OUTLINE: &str = "outline.json";
/// The message of a turn whose flow was erased.
const ERASED: &str = "(erased)";

#[derive(Serialize, Deserialize)]
struct Outline {
    summary: ComparisonSummary,
    untried: Vec<String>,
    turns: Vec<TurnOutline>,
}

#[derive(Serialize, Deserialize)]
struct TurnOutline {
    flow: FlowId,
    root: u64,
    verdict: TurnVerdict,
    again: Option<TurnVerdict>,
}

/// Stores a comparison without the content of erased flows, and removes the oldest ones.
///
/// # Errors
/// The disk has failed, or something was erased since `records` was opened.
pub fn store(records: &impl Records, view: &ComparisonView) -> io::Result<()> {
    let excerpts = records.excerpts().ok_or(io::ErrorKind::Unsupported)?;
    let group = group(&view.id).ok_or(io::ErrorKind::InvalidInput)?;
    let _lock = excerpts.lock(|position| records.has(position))?;
    let erased = records.erased_since(0).map_err(io::Error::other)?;
    for (folder, _) in stored(&excerpts)?.iter().skip(KEPT - 1) {
        fs::remove_dir_all(folder)?;
    }
    let folder = excerpts.0.join(&group);
    fs::create_dir_all(&folder)?;
    let mut turns = Vec::new();
    for turn in &view.turns {
        let positions = records
            .positions(&RecordQuery::Flow(turn.flow))
            .map_err(io::Error::other)?;
        let root = *positions.first().ok_or(io::ErrorKind::NotFound)?;
        if !erased.contains(root) {
            fs::write(
                turn_file(&excerpts, &group, root),
                serde_json::to_vec(turn)?,
            )?;
        }
        turns.push(TurnOutline {
            flow: turn.flow,
            root,
            verdict: turn.verdict,
            again: turn.again,
        });
    }
    let outline = Outline {
        summary: summary(view),
        untried: view.untried.clone(),
        turns,
    };
    fs::write(folder.join(OUTLINE), serde_json::to_vec(&outline)?)
}

/// The stored comparisons, the newest first.
///
/// # Errors
/// The disk cannot be read.
pub fn list(records: &impl Records) -> io::Result<Vec<ComparisonSummary>> {
    let excerpts = records.excerpts().filter(|excerpts| excerpts.0.exists());
    let all = excerpts.as_ref().map(stored).transpose()?;
    Ok(all
        .into_iter()
        .flatten()
        .filter_map(|(_, summary)| summary)
        .collect())
}

/// One comparison, if it is stored.
///
/// # Errors
/// The disk cannot be read.
pub fn load(records: &impl Records, id: &str) -> io::Result<Option<ComparisonView>> {
    let Some((excerpts, group)) = records.excerpts().zip(group(id)) else {
        return Ok(None);
    };
    let Some(Outline {
        summary,
        untried,
        turns,
    }) = read(&excerpts.0.join(&group).join(OUTLINE))?
    else {
        return Ok(None);
    };
    let erased = records.erased_since(0).map_err(io::Error::other)?;
    let turns = turns.into_iter().map(|turn| {
        let file = turn_file(&excerpts, &group, turn.root);
        // The host that erased the turn may have had another home.
        if erased.contains(turn.root) && file.exists() {
            fs::remove_file(&file)?;
        }
        let whole = read(&file)?;
        Ok(whole.unwrap_or_else(|| ComparedTurn {
            flow: turn.flow,
            message: ERASED.to_owned(),
            verdict: turn.verdict,
            again: turn.again,
            ..ComparedTurn::default()
        }))
    });
    Ok(Some(ComparisonView {
        id: summary.id,
        time: summary.time,
        about: summary.about,
        spent: summary.spent,
        untried,
        turns: turns.collect::<io::Result<_>>()?,
    }))
}

fn group(id: &str) -> Option<String> {
    let is_id = id.len() <= 64 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_id.then(|| format!("{PREFIX}{id}"))
}

fn turn_file(excerpts: &Excerpts, group: &str, root: u64) -> PathBuf {
    excerpts.file(group, &(root..root + 1), "json")
}

fn summary(view: &ComparisonView) -> ComparisonSummary {
    let count = |verdict| {
        view.turns
            .iter()
            .filter(|turn| turn.verdict == verdict)
            .count()
    };
    ComparisonSummary {
        id: view.id.clone(),
        time: view.time.clone(),
        about: view.about.clone(),
        spent: view.spent,
        same: count(TurnVerdict::Same),
        answered: count(TurnVerdict::Answered),
        acted: count(TurnVerdict::Acted),
        unjudged: count(TurnVerdict::Unjudged),
    }
}

/// The folders of all comparisons, the newest first. Unfinished ones have no summary, and come last.
fn stored(excerpts: &Excerpts) -> io::Result<Vec<(PathBuf, Option<ComparisonSummary>)>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(&excerpts.0)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(PREFIX) {
            let outline = match read::<Outline>(&entry.path().join(OUTLINE)) {
                Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
                outline => outline?,
            };
            all.push((entry.path(), outline.map(|outline| outline.summary)));
        }
    }
    all.sort_by_cached_key(|(_, summary)| summary.as_ref().map(|summary| summary.time.clone()));
    all.reverse();
    Ok(all)
}

fn read<T: DeserializeOwned>(file: &Path) -> io::Result<Option<T>> {
    match manes_system::named_file::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        bytes => serde_json::from_slice(&bytes?)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error)),
    }
}
