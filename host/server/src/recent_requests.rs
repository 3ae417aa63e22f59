//! The first tries of the last hour by their content, so that `runs::retries` finds the flow of a retry.

use manes_engine::content::event::{Event, EventContent, EventData};
use manes_engine::content::turn::TurnMark;
use manes_format::ids::Digest;
use manes_ledger::{Ledger, LedgerError, RecordQuery};
use manes_runtime::host::{HostError, SubmissionReceipt};
use serde_json::json;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{OnceCell, SetOnce};
use tokio::task::spawn_blocking;

/// How long after its first try a request is recognised. Three tries of ten minutes are the clients' default.
const REMEMBERED: Duration = Duration::from_secs(3600);
/// The most requests that are remembered.
const REQUESTS_MAX: usize = 50_000;

/// The recent requests that a retry could belong to.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    recent: Mutex<Recent>,
    /// Set when those of earlier hosts have been read.
    loaded: OnceCell<()>,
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
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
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
        ledger: &Arc<dyn Ledger>,
        now_ns: u64,
    ) -> Result<Option<FirstTry>, HostError> {
        self.loaded
            .get_or_try_init(|| self.load(ledger.clone(), now_ns))
            .await?;
        let found = self.recent().newest.get(&content).cloned();
        Ok(found.filter(|first| age(first.at_ns, now_ns) <= REMEMBERED))
    }

    async fn load(&self, ledger: Arc<dyn Ledger>, now_ns: u64) -> Result<(), HostError> {
        let found = spawn_blocking(move || recorded(&*ledger, now_ns)).await;
        let found = found.map_err(|_| HostError::Stopped)??;
        let mut recent = self.recent();
        for (at_ns, content, receipt) in found {
            if let Entry::Vacant(unknown) = recent.newest.entry(content) {
                let outcome = Arc::new(SetOnce::new_with(Some(Outcome::Recorded(receipt))));
                unknown.insert(FirstTry { at_ns, outcome });
                recent.order.push_front((at_ns, content));
            }
        }
        Ok(())
    }
}

/// The time, the content and the receipt of the recent root events, the newest first.
fn recorded(
    ledger: &dyn Ledger,
    now_ns: u64,
) -> Result<Vec<(u64, Digest, SubmissionReceipt)>, LedgerError> {
    let mut positions = ledger.positions(&RecordQuery::Roots {
        last: REQUESTS_MAX,
        before: u64::MAX,
    })?;
    positions.sort_unstable();
    let mut found = Vec::new();
    for index in positions.into_iter().rev() {
        let Some(entry) = ledger.read(index, 1)?.pop() else {
            continue;
        };
        if age(entry.envelope.time_ns, now_ns) > REMEMBERED {
            break;
        }
        let body = entry.body.as_deref();
        if let Some(event) = body.and_then(|body| Event::from_record(&entry.envelope, body)) {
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
