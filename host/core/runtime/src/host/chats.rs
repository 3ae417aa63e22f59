//! The messages of chats, which can replace or withdraw earlier turns of their threads.

use super::edits;
use super::placing::{self, Place, Thread};
use super::submissions::{Urgency, is_recorded};
use super::{Host, HostError, Submission, SubmissionReceipt};
use crate::page::Page;
use crate::query;
use crate::router::RouterCommand;
use crate::turns::{TURNS_MAX, Turn, at, line, remaining, turns};
use manes_engine::content::event::{HISTORY, THREAD, USER};
use manes_engine::content::memory_keys::of_audience;
use manes_engine::content::pictures::references;
use manes_engine::content::turn::{Branch, FILES, TURN, TurnMark};
use manes_format::ids::{FlowId, ThreadId};
use manes_ledger::{Ledger, LedgerError, RecordQuery, Tag};
use manes_policy::marks::INSTRUCTIONS;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::timeout;

/// The number of earlier turns whose attachments a turn gets.
const TURNS_WITH_FILES: usize = 10;
/// Time limit for a cancelled turn to end.
const ENDING: Duration = Duration::from_secs(30);
/// The number of the newest turns among which a message looks for an open question.
const WAITING_MAX: usize = 20;

const ERASED: &str = "its state at that time was erased or changed; send a new message instead";
const POSTPONED: &str =
    "the page has removed a turn, which agents still get while a later one is open";
const IRREMOVABLE: &str =
    "the page has removed a turn, which agents still get because the state before it was erased";
const REWOUND: &str = "a turn was removed, so the state of a program went back to before it; the program gets only the messages and writes of the later turns";

/// Lets the messages of one thread find their places one after the other.
#[derive(Debug, Default)]
pub(super) struct ThreadLocks(Mutex<HashMap<String, Weak<AsyncMutex<()>>>>);

impl ThreadLocks {
    pub(super) fn of(&self, user: Option<&str>, thread: &str) -> Arc<AsyncMutex<()>> {
        let mut locks = self.0.lock();
        if locks.len() == locks.capacity() {
            locks.retain(|_, lock| lock.strong_count() > 0);
        }
        let known = locks.entry(format!("{user:?}{thread}")).or_default();
        let lock = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&lock);
        lock
    }
}

impl Host {
    /// The id of a thread. `None` if the ledger does not know its user.
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn thread_id(
        &self,
        user: Option<&str>,
        thread: &str,
    ) -> Result<Option<ThreadId>, HostError> {
        let user = self
            .memory()
            .entries()
            .await?
            .user(user.unwrap_or_default())?;
        Ok(user.map(|user| user.key.thread(thread)))
    }

    /// Like [`Host::submit`], for an event with the client's part of a [`TurnMark`]. If the message follows an earlier turn than
    /// the newest one, the host cancels the later turns, and restores the conversations that it keeps for agents.
    ///
    /// # Errors
    /// As for [`Host::submit`], or [`HostError::Edit`].
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub async fn submit_turn(
        &self,
        mut submission: Submission,
        page: Option<Page>,
    ) -> Result<SubmissionReceipt, HostError> {
        let extensions = &submission.content.extensions;
        let (Some(mut mark), Some(thread)) = (TurnMark::of(extensions), extensions.get(THREAD))
        else {
            return self.submit(submission).await;
        };
        let user = extensions.get(USER).map(String::as_str);
        let _one = self.threads.of(user, thread).lock_owned().await;
        let (mut found, mut restored) = (Found::default(), BTreeMap::new());
        if let Some(id) = self.thread_id(user, thread).await?
            && !is_recorded(&self.context, &submission).await?
        {
            let has_rollbacks = self.has_rollbacks(user, thread).await?;
            let (mark, sender) = (mark.clone(), submission.submitter.clone());
            found = self
                .reading(move |ledger| {
                    Found::read(ledger, id, has_rollbacks, &sender, &mark, page.as_ref())
                })
                .await?;
        }
        let Found {
            all,
            left,
            place,
            lacks_beginning,
        } = found;
        let Place {
            mut after,
            mut retold,
            mut is_edit,
            removal,
            missing,
            mut warnings,
        } = place;
        if let Some(removal) = removal {
            match self.why_not_removed(&all, &removal).await? {
                None => (after, retold, is_edit) = (removal.after, removal.retold, true),
                Some(why) => {
                    warnings.push(why);
                    // Without this hash, the next message is compared with the whole thread again.
                    mark.page.take_if(|_| why != IRREMOVABLE);
                }
            }
        }
        let left = left.as_ref().unwrap_or(&all);
        if after.is_some_and(|after| all.iter().all(|turn| turn.position != after)) {
            return Err(HostError::Edit(ERASED));
        }
        mark.unanswered
            .drain(..mark.unanswered.len().saturating_sub(missing));
        let before = line(left, after).find(|turn| turn.mark.is_some());
        mark.branch = (is_edit || after != all.last().map(|turn| turn.position)).then(|| Branch {
            after,
            retold: retold.clone(),
        });
        mark.is_edited = mark.branch.is_some()
            || before
                .and_then(|turn| turn.mark.as_ref())
                .is_some_and(|mark| mark.is_edited);
        // Some pages attach the same text to each message, which must not displace other files.
        let text = submission.content.data.to_text();
        let is_repeated = |turn: &&Turn| {
            let earlier = turn.text();
            let has_only_instructions =
                earlier
                    .rsplit_once(INSTRUCTIONS)
                    .is_some_and(|(own, last)| {
                        references(own).is_empty() && references(last).len() == 1
                    });
            // The first turn also carries the attachments of the client's history.
            (has_only_instructions && !turn.event.content.extensions.contains_key(HISTORY))
                || (references(&earlier) == references(&text) && extensions.contains_key(FILES))
        };
        let repeated = before.filter(is_repeated).map(|turn| turn.position);
        mark.files = at(left, &retold)
            .rev()
            .filter(|turn| turn.has_files && !is_repeated(turn))
            .map(|turn| turn.position)
            .chain(before.into_iter().flat_map(Turn::turns_with_files))
            .filter(|position| Some(*position) != repeated)
            .take(TURNS_WITH_FILES)
            .collect();
        if !all.is_empty() || (lacks_beginning && self.has_memory(user, thread).await?) {
            // The history of a client only begins a thread.
            let extensions = &mut submission.content.extensions;
            let sent = extensions.remove(HISTORY).filter(|_| after.is_none());
            let sent = placing::messages(sent.as_ref());
            let (known, has_others) = of_opening(sent, &all);
            extensions.extend(
                (!known.is_empty()).then(|| (HISTORY.to_owned(), Value::from(known).to_string())),
            );
            if has_others && retold.is_empty() && warnings.is_empty() {
                warnings.push(placing::UNKNOWN);
            }
        }
        if is_edit {
            self.check(&submission).await?;
            self.end_after(&all, after, &submission.submitter).await?;
            let manifest = self.manifest();
            let entries = self
                .reading(move |ledger| edits::restored(ledger, &manifest, &all, after))
                .await?;
            let entries = entries.ok_or(HostError::Edit(ERASED))?;
            warnings.extend(entries.has_others.then_some(edits::STAYS));
            warnings.extend((entries.has_state() && !retold.is_empty()).then_some(REWOUND));
            restored = entries.changes;
        }
        mark.warnings = warnings.into_iter().map(str::to_owned).collect();
        submission
            .content
            .extensions
            .insert(TURN.to_owned(), serde_json::json!(mark).to_string());
        let receipt = self
            .submit_restoring(submission, None, restored, Urgency::Durable)
            .await?;
        for warning in mark.warnings {
            tracing::warn!(flow = %receipt.flow, "{warning}");
        }
        Ok(receipt)
    }

    /// The reason why turns cannot be removed now. A refusal would also hit each further message of that page.
    async fn why_not_removed(
        &self,
        all: &[Turn],
        removal: &Branch,
    ) -> Result<Option<&'static str>, HostError> {
        let flows: Vec<_> = at(all, &removal.retold)
            .map(|turn| turn.event.flow)
            .collect();
        for flow in flows {
            if self
                .ask(|reply| RouterCommand::IsOpen { flow, reply })
                .await?
            {
                return Ok(Some(POSTPONED));
            }
        }
        let (manifest, all, after) = (self.manifest(), all.to_vec(), removal.after);
        let restored = self.reading(move |ledger| edits::restored(ledger, &manifest, &all, after));
        Ok(restored.await?.is_none().then_some(IRREMOVABLE))
    }

    /// True if a thread has entries, which outlive the erasure of its flows.
    async fn has_memory(&self, user: Option<&str>, thread: &str) -> Result<bool, HostError> {
        let Some(Ok(prefix)) = of_audience("thread/", user, Some(thread)) else {
            return Ok(false);
        };
        Ok(!self
            .memory()
            .entries()
            .await?
            .scan(&prefix, "", 1, 1)?
            .is_empty())
    }

    /// Cancels the open turns after a position, and waits for their ends.
    async fn end_after(
        &self,
        all: &[Turn],
        after: Option<u64>,
        sender: &str,
    ) -> Result<(), HostError> {
        let mut open = Vec::new();
        // The newest one ends first, so that none begins because the one before it has ended.
        let later = all
            .iter()
            .rev()
            .take_while(|turn| Some(turn.position) > after);
        for turn in later.clone() {
            let flow = turn.event.flow;
            if self
                .ask(|reply| RouterCommand::IsOpen { flow, reply })
                .await?
            {
                if turn.event.source != sender {
                    return Err(HostError::Edit(
                        "a later event of another client is still open",
                    ));
                }
                open.push(flow);
            }
        }
        for flow in open {
            self.cancel_if_open(flow, sender).await?;
        }
        for turn in later {
            if !self.ends_soon(turn).await? {
                return Err(HostError::Edit("a later turn has not ended yet; try again"));
            }
        }
        Ok(())
    }

    /// Waits for the end of a cancelled turn. Returns false after the time limit.
    pub(super) async fn ends_soon(&self, turn: &Turn) -> Result<bool, HostError> {
        let receipt = SubmissionReceipt {
            key: turn.event.key,
            flow: turn.event.flow,
            index: turn.position,
            new: false,
        };
        let ended = timeout(ENDING, self.flow_ended(&receipt)).await;
        Ok(ended.ok().transpose()?.is_some())
    }

    /// With `withdraw` in `[chat]`, cancels the earlier turns in the thread of a flow that have the same sender, and that wait for
    /// an approval. Returns true if there were any.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn withdraw_before(&self, flow: FlowId) -> Result<bool, HostError> {
        if !self.manifest().chat.withdraw {
            return Ok(false);
        }
        let waiting = self
            .reading(move |ledger| waiting_before(ledger, flow))
            .await?;
        let mut has_withdrawn = false;
        for Turn { event, .. } in &waiting {
            // The question of an undoing stays.
            if self
                .standing(event.flow)
                .await?
                .is_some_and(|standing| standing.is_cancelled && standing.can_undo)
            {
                continue;
            }
            match self.cancel_if_open(event.flow, &event.source).await {
                // The new message is recorded already, and waits behind that question.
                Err(HostError::Other(why)) => {
                    tracing::error!(flow = %event.flow, "a question cannot be withdrawn: {why}")
                }
                cancelled => {
                    cancelled?;
                    has_withdrawn = true;
                }
            }
        }
        Ok(has_withdrawn)
    }

    pub(super) async fn reading<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Arc<dyn Ledger>) -> Result<T, LedgerError> + Send + 'static,
    ) -> Result<T, HostError> {
        let ledger = self.ledger().clone();
        let read = tokio::task::spawn_blocking(move || read(&ledger)).await;
        Ok(read.map_err(|_| HostError::Stopped)??)
    }
}

/// The place of a message, and the turns that were read for it.
#[derive(Default)]
struct Found {
    all: Vec<Turn>,
    /// The turns that were not rolled back, unless these are all.
    left: Option<Vec<Turn>>,
    place: Place,
    /// See [`Thread::lacks_beginning`].
    lacks_beginning: bool,
}

impl Found {
    fn read(
        ledger: &Arc<dyn Ledger>,
        id: ThreadId,
        has_rollbacks: bool,
        sender: &str,
        mark: &TurnMark,
        page: Option<&Page>,
    ) -> Result<Self, LedgerError> {
        let read = |last| {
            let all = turns(ledger, id, last)?;
            let left = has_rollbacks.then(|| remaining(ledger, all.clone()));
            left.transpose().map(|left| (all, left))
        };
        let (all, left) = read(1)?;
        let newest = Thread {
            ledger,
            turns: left.as_ref().unwrap_or(&all),
            sender,
            lacks_beginning: true,
        };
        if let Some(place) = newest.continued(mark, page)? {
            return Ok(Self {
                all,
                left,
                place,
                lacks_beginning: true,
            });
        }
        let (all, left) = read(TURNS_MAX)?;
        let positions = ledger.positions(&RecordQuery::Tagged(Tag::Thread(id)))?;
        let thread = Thread {
            turns: left.as_ref().unwrap_or(&all),
            lacks_beginning: positions.first() != all.first().map(|turn| &turn.position),
            ..newest
        };
        let place = thread.place(mark, page)?;
        Ok(Self {
            lacks_beginning: thread.lacks_beginning,
            all,
            left,
            place,
        })
    }
}

/// Keeps the instructions, and the messages with which the thread has begun. Also returns whether there were other answers.
fn of_opening(sent: Vec<Value>, all: &[Turn]) -> (Vec<Value>, bool) {
    let has_role = |message: &Value, role: &str| message.get("role").is_some_and(|own| own == role);
    let opening: HashSet<Value> = placing::opening(all).into_iter().collect();
    let (known, others): (Vec<_>, Vec<_>) = sent.into_iter().partition(|message| {
        opening.contains(message) || !(has_role(message, "user") || has_role(message, "assistant"))
    });
    (
        known,
        others.iter().any(|message| has_role(message, "assistant")),
    )
}

fn waiting_before(ledger: &Arc<dyn Ledger>, flow: FlowId) -> Result<Vec<Turn>, LedgerError> {
    let mut waiting = Vec::new();
    if let Some(new) = Turn::of_flow(ledger, flow)?
        && let Some(thread) = new.event.thread
    {
        let is_earlier =
            |turn: &Turn| turn.position < new.position && turn.event.source == new.event.source;
        for turn in turns(ledger, thread, WAITING_MAX)?
            .into_iter()
            .filter(is_earlier)
        {
            let (_, letters) = query::dead_letters_of(ledger, turn.event.flow)?;
            waiting.extend(
                letters
                    .iter()
                    .any(|letter| letter.question.is_some())
                    .then_some(turn),
            );
        }
    }
    Ok(waiting)
}
