//! A process that loads a program before its turn arrives. It learns nothing of any turn until one takes it, and serves only that one.

use manes_process::{Cell, Cells};
use serde_json::{Map, Value as Json};
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncWriteExt as _, Interest};
use tokio::sync::Mutex;

/// The fields of the first line in which turns differ.
const OF_TURN: [&str; 4] = ["attempt", "event", "seed", "time"];

static IS_WANTED: AtomicBool = AtomicBool::new(false);

/// Lets programs keep a spare process from now on. This pays only in a host that waits for further turns.
pub fn keep_spares() {
    IS_WANTED.store(true, Ordering::Relaxed);
}

/// The first line for a spare that can serve the turn with this first line. `None` if this process keeps no spares.
pub(crate) fn line_for(turn: &Map<String, Json>) -> Option<String> {
    let shared = turn
        .iter()
        .filter(|(name, _)| !OF_TURN.contains(&name.as_str()));
    let shared = shared.map(|(name, value)| (name.clone(), value.clone()));
    IS_WANTED
        .load(Ordering::Relaxed)
        .then(|| format!("{}\n", Json::Object(shared.collect())))
}

/// The cell with the line that it has got. It is locked while the cell starts.
#[derive(Default)]
pub(crate) struct Spare(Mutex<Option<(String, Cell)>>);

impl Spare {
    /// Takes the cell, if it has got this line and still runs.
    pub(crate) async fn take(&self, line: &str) -> Option<Cell> {
        let (_, cell) = self
            .0
            .try_lock()
            .ok()?
            .take()
            .filter(|(own, _)| own == line)?;
        let ready = cell
            .channel
            .ready(Interest::READABLE | Interest::WRITABLE)
            .await;
        ready
            .is_ok_and(|ready| !ready.is_read_closed())
            .then_some(cell)
    }

    /// Starts a cell, unless there is one. After a failure, the next turn starts its own and reports the reason.
    pub(crate) async fn fill(&self, cells: &Cells, line: String) {
        if let Ok(mut spare) = self.0.try_lock()
            && spare.is_none()
            && let Ok(mut cell) = cells.start("").await
            && cell.channel.write_all(line.as_bytes()).await.is_ok()
        {
            *spare = Some((line, cell));
        }
    }
}
