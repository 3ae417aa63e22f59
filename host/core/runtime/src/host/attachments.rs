//! Reads attached documents before their event is recorded. Their text is a part of that event, so later turns, workers and
//! replays need no reader, and whatever erases the file also erases its text.

use super::chats::ThreadLocks;
use super::submissions::is_recorded;
use super::{Host, HostError, Submission, SubmissionReceipt};
use crate::page::Page;
use crate::turns::event_in;
use manes_engine::content::attached::Reading;
use manes_engine::content::event::{THREAD, USER};
use manes_engine::content::pictures::Picture;
use manes_engine::content::turn::{self, FILES, TURN};
use manes_format::ids::{Digest, hash};
use manes_ledger::records::Records as _;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The number of documents in one event.
const DOCUMENTS_MAX: usize = 20;
/// The size of their texts after which no further one is read.
const TEXT_MIB_MAX: usize = 4;
/// The time to read them, including the wait for a reader.
const TIME_MAX: Duration = Duration::from_secs(45);
const REMEMBERED_MAX: usize = 100_000;

/// The readings by the [`key`] of their files. A file that is no document has `None`.
type Readings = HashMap<Digest, Option<Reading>>;

#[derive(Debug, Default)]
pub(super) struct Attachments {
    /// The position of an event with the reading of each file, for clients that send a file again.
    positions: Mutex<HashMap<Digest, u64>>,
    /// No message overtakes one whose files are still being read.
    threads: ThreadLocks,
    /// No sender occupies more than one reader.
    senders: ThreadLocks,
}

impl Attachments {
    fn positions(&self) -> MutexGuard<'_, HashMap<Digest, u64>> {
        self.positions.lock()
    }
}

fn user(submission: &Submission) -> Option<&str> {
    submission.content.extensions.get(USER).map(String::as_str)
}

/// Senders share no readings, because a fast answer would reveal that somebody else has sent the file.
fn key(submission: &Submission, file: &Picture) -> Digest {
    let sender = format!(
        "{:?}",
        (
            &submission.submitter,
            user(submission),
            &file.media_type,
            file.text_format()
        )
    );
    Digest(hash(
        "attachment",
        &[sender.as_bytes(), file.data.as_bytes()],
    ))
}

impl Host {
    /// Like [`Host::submit_turn`], and first reads the attached documents.
    ///
    /// # Errors
    /// As for [`Host::submit_turn`]. A file that cannot be read only gets a warning.
    pub async fn submit_message(
        &self,
        mut submission: Submission,
        page: Option<Page>,
    ) -> Result<SubmissionReceipt, HostError> {
        let extensions = &submission.content.extensions;
        let _in_order = match extensions
            .get(THREAD)
            .filter(|_| extensions.contains_key(TURN))
        {
            Some(thread) => Some(
                self.attachments
                    .threads
                    .of(user(&submission), thread)
                    .lock_owned()
                    .await,
            ),
            None => None,
        };
        let read = self.add_readings(&mut submission).await?;
        let receipt = self.submit_turn(submission, page).await?;
        if receipt.new && !read.is_empty() {
            let mut positions = self.attachments.positions();
            if positions.len() >= REMEMBERED_MAX {
                positions.clear();
            }
            positions.extend(read.into_iter().map(|key| (key, receipt.index)));
        }
        Ok(receipt)
    }

    /// Returns the keys of the files that another try would read in the same way.
    async fn add_readings(&self, submission: &mut Submission) -> Result<Vec<Digest>, HostError> {
        let mut files = turn::files(&submission.content.extensions);
        let documents = files.iter_mut().filter(|file| file.needs_reader());
        let documents = Vec::from_iter(documents.map(|file| (key(submission, file), file)));
        if documents.is_empty() || is_recorded(&self.context, submission).await? {
            return Ok(Vec::new());
        }
        self.check(submission).await?;
        let keys = Vec::from_iter(documents.iter().take(DOCUMENTS_MAX).map(|(key, _)| *key));
        let mut known = self.recorded_readings(submission, &keys).await?;
        let (deadline, mut room) = (Instant::now() + TIME_MAX, TEXT_MIB_MAX << 20);
        for (number, (key, file)) in documents.into_iter().enumerate() {
            let read = match known.remove(&key) {
                _ if number >= DOCUMENTS_MAX => Err(format!(
                    "only {DOCUMENTS_MAX} documents of a request are read"
                )),
                _ if room == 0 => Err(format!(
                    "the other documents of its request have {TEXT_MIB_MAX} MiB of text"
                )),
                Some(reading) => Ok(reading),
                None => self.read_attachment(submission, file, deadline).await,
            };
            if let Ok(reading) = &read {
                room =
                    room.saturating_sub(reading.as_ref().map_or(0, |reading| reading.text.len()));
                known.insert(key, reading.clone());
            }
            file.reading =
                read.unwrap_or_else(|why| Some(Reading::failed(format!("{why}; attach it again"))));
        }
        submission
            .content
            .extensions
            .insert(FILES.to_owned(), serde_json::json!(files).to_string());
        Ok(known.into_keys().collect())
    }

    async fn read_attachment(
        &self,
        submission: &Submission,
        file: &Picture,
        deadline: Instant,
    ) -> Result<Option<Reading>, String> {
        let read = async {
            let sender = self
                .attachments
                .senders
                .of(user(submission), &submission.submitter);
            let one = sender.lock_owned().await;
            let (builtin, file) = (self.builtin.clone(), file.clone());
            // A reader goes on if its client disconnects, so it keeps the sender's lock.
            let reader = tokio::spawn(async move {
                let _one = one;
                let reading = builtin
                    .iter()
                    .find_map(|builtin| builtin.read_attachment(&file));
                match reading {
                    Some(reading) => reading.await,
                    None => Ok(None),
                }
            });
            reader.await.map_err(|why| why.to_string())?
        };
        let read = if Instant::now() < deadline
            && let Ok(read) = timeout_at(deadline, read).await
        {
            read
        } else {
            Err("the host had no time to read it".to_owned())
        };
        read.inspect_err(|why| tracing::warn!("an attachment was not read: {why}"))
    }

    /// The readings that earlier events still contain.
    async fn recorded_readings(
        &self,
        submission: &Submission,
        keys: &[Digest],
    ) -> Result<Readings, HostError> {
        let place = |key: &Digest| Some((*key, *self.attachments.positions().get(key)?));
        let places: HashMap<Digest, u64> = keys.iter().filter_map(place).collect();
        let mut readings = Readings::new();
        for position in BTreeSet::from_iter(places.values().copied()) {
            let files = self.reading(move |ledger| {
                let event = ledger.window(position, 1)?.first().and_then(event_in);
                Ok(event.map(|event| turn::files(&event.content.extensions)))
            });
            for file in files.await?.unwrap_or_default() {
                let key = key(submission, &file);
                if places.get(&key) == Some(&position) {
                    readings.insert(key, file.reading);
                }
            }
        }
        Ok(readings)
    }
}
