//! The first tries of the last hour by their content, so that `runs::retries` finds the flow of a retry.

use manes_engine::content::event::{Event, EventContent, EventData};
use manes_engine::content::turn::TurnMark;
use manes_format::ids::{Digest, UserId};
use manes_ledger::{Ledger, LedgerError, RecordQuery, Tag};
use manes_runtime::host::{Host, HostError, SubmissionReceipt};
use parking_lot::{Mutex, MutexGuard};
use serde_json::json;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{OnceCell, SetOnce};
use tokio::task::spawn_blocking;

/// How long after its first try a request is recognised. Three tries of ten minutes are the clients' default.
const REMEMBERED: Duration = Duration::from_secs(3600);
/// How long after the end of its flow, after a timeout, or after the end of its connection a try can still arrive.
pub(crate) const LATE_MAX: Duration = Duration::from_secs(60);
/// The most requests that are remembered.
const REQUESTS_MAX: usize = 50_000;
/// The most requests of one user that are read for a single retry.
const OF_USER_MAX: usize = 200;

/// The recent requests that a retry could belong to.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    recent: Mutex<Recent>,
    /// Set when those of earlier hosts have been read.
    loaded: OnceCell<()>,
    /// The length of the ledger at the first retry. `recent` has all later first tries.
    known_from: OnceLock<u64>,
    /// The requests whose connection has closed before their answer, each with the time of that.
    unanswered: Mutex<HashMap<Digest, (u64, SubmissionReceipt)>>,
}

#[derive(Debug, Default)]
struct Recent {
    /// The newest first try with each content.
    newest: HashMap<Digest, FirstTry>,
    /// The oldest first.
    order: VecDeque<(u64, Digest)>,
}

#[derive(Debug, Clone)]
pub(crate) struct FirstTry {
    pub(crate) at_ns: u64,
    /// It is set when the host has recorded or refused the event.
    pub(crate) outcome: Arc<SetOnce<Outcome>>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Outcome {
    Recorded(SubmissionReceipt),
    /// With the equal request before it, whose own retry may still come.
    Refused(Option<SubmissionReceipt>),
}

impl Outcome {
    pub(crate) const fn receipt(self) -> Option<SubmissionReceipt> {
        match self {
            Self::Recorded(receipt) => Some(receipt),
            Self::Refused(earlier) => earlier,
        }
    }
}

impl Requests {
    fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock()
    }

    pub(crate) fn note_unanswered(&self, content: Digest, receipt: SubmissionReceipt, now_ns: u64) {
        let mut unanswered = self.unanswered.lock();
        unanswered.retain(|_, (at_ns, _)| age(*at_ns, now_ns) <= LATE_MAX);
        unanswered.insert(content, (now_ns, receipt));
    }

    /// The flow of a request with this content that has just lost its connection. Only one caller gets it.
    pub(crate) fn take_unanswered(
        &self,
        content: Digest,
        now_ns: u64,
    ) -> Option<SubmissionReceipt> {
        let (at_ns, receipt) = self.unanswered.lock().remove(&content)?;
        (age(at_ns, now_ns) <= LATE_MAX).then_some(receipt)
    }

    /// Returns the try whose place it takes.
    pub(crate) fn note(&self, content: Digest, first: FirstTry) -> Option<FirstTry> {
        let (mut recent, now_ns) = (self.recent(), first.at_ns);
        while let Some(&(at_ns, old)) = recent.order.front()
            && (recent.order.len() >= REQUESTS_MAX || age(at_ns, now_ns) > REMEMBERED)
        {
            recent.order.pop_front();
            if recent
                .newest
                .get(&old)
                .is_some_and(|newest| newest.at_ns == at_ns)
            {
                recent.newest.remove(&old);
            }
        }
        recent.order.push_back((now_ns, content));
        recent.newest.insert(content, first)
    }

    /// The newest first try with this content. The first call reads those of earlier hosts.
    pub(crate) async fn newest(
        &self,
        content: Digest,
        user: Option<&str>,
        host: &Host,
    ) -> Result<Option<FirstTry>, HostError> {
        let (ledger, now_ns) = (host.ledger().clone(), host.now_ns());
        let before = *self.known_from.get_or_init(|| *ledger.durable().borrow());
        // Many clients retry after a takeover, and should not wait until the requests of all others are read.
        let of_user = match user.filter(|_| !self.loaded.initialized()) {
            Some(name) => {
                let user = host
                    .memory()
                    .entries()
                    .await?
                    .user(name)?
                    .map(|user| user.id());
                let ledger = ledger.clone();
                let found = spawn_blocking(move || recorded_of(&*ledger, user, before, now_ns));
                found.await.map_err(|_| HostError::Stopped)??
            }
            None => None,
        };
        match of_user {
            Some(found) => self.add_earlier(found),
            None => {
                *self
                    .loaded
                    .get_or_try_init(|| self.load(ledger, before, now_ns))
                    .await?
            }
        }
        let found = self.recent().newest.get(&content).cloned();
        Ok(found.filter(|first| age(first.at_ns, now_ns) <= REMEMBERED))
    }

    async fn load(
        &self,
        ledger: Arc<dyn Ledger>,
        before: u64,
        now_ns: u64,
    ) -> Result<(), HostError> {
        let roots = RecordQuery::Roots {
            last: REQUESTS_MAX,
            before,
        };
        let found =
            spawn_blocking(move || recorded(&*ledger, ledger.positions(&roots)?, now_ns)).await;
        self.add_earlier(found.map_err(|_| HostError::Stopped)??);
        Ok(())
    }

    fn add_earlier(&self, found: Vec<RecordedRequest>) {
        let mut recent = self.recent();
        for (at_ns, content, receipt) in found {
            if let Entry::Vacant(unknown) = recent.newest.entry(content) {
                let outcome = Arc::new(SetOnce::new_with(Some(Outcome::Recorded(receipt))));
                unknown.insert(FirstTry { at_ns, outcome });
                recent.order.push_front((at_ns, content));
            }
        }
    }
}

/// The time, the content and the receipt of a root event.
type RecordedRequest = (u64, Digest, SubmissionReceipt);

/// The recent root events of a user. `None` if they are too many.
fn recorded_of(
    ledger: &dyn Ledger,
    user: Option<UserId>,
    before: u64,
    now_ns: u64,
) -> Result<Option<Vec<RecordedRequest>>, LedgerError> {
    let mut positions = match user {
        Some(user) => ledger.positions(&RecordQuery::Tagged(Tag::Flows(user)))?,
        None => Vec::new(),
    };
    positions.retain(|position| *position < before);
    if let Some(&beyond) = positions.iter().nth_back(OF_USER_MAX)
        && let Some(root) = ledger.read(beyond, 1)?.pop()
        && age(root.envelope.time_ns, now_ns) <= REMEMBERED
    {
        return Ok(None);
    }
    recorded(ledger, positions, now_ns).map(Some)
}

/// The recent ones among these root events, the newest first.
fn recorded(
    ledger: &dyn Ledger,
    mut positions: Vec<u64>,
    now_ns: u64,
) -> Result<Vec<RecordedRequest>, LedgerError> {
    positions.sort_unstable();
    let mut found = Vec::new();
    for index in positions.into_iter().rev() {
        let Some(entry) = ledger.read(index, 1)?.pop() else {
            continue;
        };
        if age(entry.envelope.time_ns, now_ns) > REMEMBERED {
            break;
        }
        if let Some(event) = Event::delivered(&entry) {
            let receipt = SubmissionReceipt {
                key: event.key,
                flow: event.flow,
                index,
                new: false,
            };
            found.push((
                event.time_ns,
                digest(&event.source, &event.topic, &event.content),
                receipt,
            ));
        }
    }
    Ok(found)
}

/// The attributes have the user, the thread and the earlier messages.
pub(crate) fn digest(sender: &str, topic: &str, content: &EventContent) -> Digest {
    let text = match &content.data {
        EventData::Text(text) => Some(text),
        _ => None,
    };
    let follows = TurnMark::of(&content.extensions).map(|mark| mark.follows);
    Digest::of(
        json!([sender, topic, text, content.repeated_extensions(), follows])
            .to_string()
            .as_bytes(),
    )
}

pub(crate) const fn age(then_ns: u64, now_ns: u64) -> Duration {
    Duration::from_nanos(now_ns.saturating_sub(then_ns))
}
