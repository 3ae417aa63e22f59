//! The text of models while it arrives, for the clients that follow a flow.
//!
//! Each call keeps its whole text, so a client that comes late or reads slowly misses nothing, and delays nobody.

use manes_format::ids::{ActivationId, FlowId};
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// The number of ended calls whose text a flow keeps for its readers. The ledger has the older ones.
const ENDED_MAX: usize = 64;
/// The longest time for which text gathers on one host.
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// The texts of all flows that have a call of a model or a reader.
#[derive(Debug, Clone, Default)]
pub struct LiveText(Arc<Mutex<HashMap<FlowId, Weak<FlowDrafts>>>>);

/// A call of a model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DraftSource {
    pub agent: String,
    pub activation: ActivationId,
    pub attempt: u64,
    pub call: u64,
}

/// The text of one call so far.
#[derive(Debug)]
pub struct Draft {
    pub source: DraftSource,
    /// Names the call's current request. A text only grows while this number stays the same.
    pub request: u64,
    pub text: String,
    /// True if the text of an earlier request was discarded.
    pub is_rewritten: bool,
    pub has_ended: bool,
}

/// A number that no other draft of this process has. A call that another worker continues gets a new draft.
fn new_request() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

#[derive(Debug)]
struct FlowDrafts {
    all: LiveText,
    flow: FlowId,
    drafts: watch::Sender<Vec<Draft>>,
}

impl Drop for FlowDrafts {
    fn drop(&mut self) {
        let mut flows = self.all.flows();
        // The flow may have a new entry already.
        if flows
            .get(&self.flow)
            .is_some_and(|known| known.strong_count() == 0)
        {
            flows.remove(&self.flow);
        }
    }
}

impl LiveText {
    fn flows(&self) -> MutexGuard<'_, HashMap<FlowId, Weak<FlowDrafts>>> {
        self.0.lock()
    }

    fn of(&self, flow: FlowId) -> Arc<FlowDrafts> {
        let mut flows = self.flows();
        let known = flows.entry(flow).or_default();
        known.upgrade().unwrap_or_else(|| {
            let new = Arc::new(FlowDrafts {
                all: self.clone(),
                flow,
                drafts: watch::Sender::default(),
            });
            *known = Arc::downgrade(&new);
            new
        })
    }

    /// Begins the text of a call.
    #[must_use]
    pub fn writer(&self, flow: FlowId, source: DraftSource) -> DraftWriter {
        let flow = self.of(flow);
        flow.drafts.send_if_modified(|drafts| {
            drafts.retain(|draft| draft.source != source);
            drafts.push(Draft {
                source: source.clone(),
                request: new_request(),
                text: String::new(),
                is_rewritten: false,
                has_ended: false,
            });
            false
        });
        DraftWriter { flow, source }
    }

    /// Follows the texts of a flow.
    #[must_use]
    pub fn reader(&self, flow: FlowId) -> DraftReader {
        let flow = self.of(flow);
        DraftReader {
            drafts: flow.drafts.subscribe(),
            flow,
        }
    }
}

/// Writes the text of one call. The call has ended when this value is dropped.
#[derive(Debug)]
pub struct DraftWriter {
    flow: Arc<FlowDrafts>,
    source: DraftSource,
}

impl DraftWriter {
    /// `change` returns true if readers have to look at the text again.
    fn change(&self, change: impl FnOnce(&mut Draft) -> bool) {
        self.flow.drafts.send_if_modified(|drafts| {
            drafts
                .iter_mut()
                .rfind(|draft| draft.source == self.source)
                .is_some_and(change)
        });
    }

    /// Discards the text so far, because the call sends a new request.
    pub fn restart(&self) {
        self.change(|draft| {
            draft.request = new_request();
            draft.is_rewritten |= !draft.text.is_empty();
            !std::mem::take(&mut draft.text).is_empty()
        });
    }

    pub fn push(&self, text: &str) {
        self.change(|draft| {
            draft.text.push_str(text);
            !text.is_empty()
        });
    }
}

impl Drop for DraftWriter {
    fn drop(&mut self) {
        let kept = if self.flow.drafts.is_closed() {
            0
        } else {
            ENDED_MAX
        };
        self.flow.drafts.send_if_modified(|drafts| {
            drafts
                .iter_mut()
                .for_each(|draft| draft.has_ended |= draft.source == self.source);
            let surplus = drafts
                .iter()
                .filter(|draft| draft.has_ended)
                .count()
                .saturating_sub(kept);
            drafts
                .extract_if(.., |draft| draft.has_ended)
                .take(surplus)
                .for_each(drop);
            false
        });
    }
}

/// Reads the texts of one flow.
#[derive(Debug)]
pub struct DraftReader {
    drafts: watch::Receiver<Vec<Draft>>,
    flow: Arc<FlowDrafts>,
}

impl DraftReader {
    /// Waits until a text has changed since the last [`DraftReader::read`].
    pub async fn changed(&mut self) {
        // This value keeps the sender alive.
        let _is_open = self.drafts.changed().await;
    }

    /// The time for which text should gather between two messages: `each` for each other flow of this host.
    #[must_use]
    pub fn pause(&self, each: Duration) -> Duration {
        let others = self.flow.all.flows().len().saturating_sub(1);
        PAUSE_MAX.min(each * others as u32)
    }

    /// Looks at the texts. Their calls wait meanwhile.
    pub fn read<T>(&mut self, look: impl FnOnce(&[Draft]) -> T) -> T {
        look(&self.drafts.borrow_and_update())
    }
}
