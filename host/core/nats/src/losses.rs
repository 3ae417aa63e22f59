//! Reports the messages that a plain subject has lost, as dead letters.

use super::message::submitter;
use manes_engine::content::event::EventContent;
use manes_runtime::host::{Host, Submission, clients};
use parking_lot::Mutex;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The shortest time between two letters. It doubles while the losses go on, so that a long overload does not bury other letters.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(15 * 60);

/// The numbers of lost messages that no letter has yet, by section. They outlast the sections, whose end loses the waiting messages.
#[derive(Debug, Default)]
pub struct UnreportedLosses(Mutex<BTreeMap<String, Arc<AtomicU64>>>);

impl UnreportedLosses {
    pub(super) fn of(&self, section: &str) -> Arc<AtomicU64> {
        self.0.lock().entry(section.to_owned()).or_default().clone()
    }

    /// Keeps a letter for each section that has lost messages. Call this after the sections have ended, and before the host stops.
    pub async fn report(&self, host: &Host) {
        let all = std::mem::take(&mut *self.0.lock());
        for (section, count) in all {
            Losses::new(&section, &count).report(host).await;
        }
    }
}

/// The losses of one section.
pub(super) struct Losses<'a> {
    section: &'a str,
    /// The number of lost messages that no letter has yet.
    count: &'a AtomicU64,
    next: Instant,
    pause: Duration,
}

impl<'a> Losses<'a> {
    pub(super) fn new(section: &'a str, count: &'a AtomicU64) -> Self {
        Self {
            section,
            count,
            next: Instant::now(),
            pause: PAUSE_MIN,
        }
    }

    /// Like [`Losses::report`], unless the last letter is too recent.
    pub(super) async fn report_if_due(&mut self, host: &Host) {
        if Instant::now() < self.next {
            return;
        }
        if self.report(host).await {
            self.next = Instant::now() + self.pause;
            self.pause = PAUSE_MAX.min(self.pause * 2);
        } else {
            self.pause = PAUSE_MIN;
        }
    }

    /// Keeps a letter with the number of newly lost messages. Returns false if there are none.
    pub(super) async fn report(&self, host: &Host) -> bool {
        let count = self.count.load(Ordering::Relaxed);
        if count == 0 {
            return false;
        }
        // The count includes a message that was being recorded when its connection ended.
        let why = format!(
            "up to {count} messages on a plain subject are lost, because [nats.in.{}] has not recorded them in time; a stream would keep them",
            self.section
        );
        tracing::error!("{why}");
        let letter = Submission {
            submitter: submitter(self.section),
            id: clients::random_id(),
            topic: "lost".to_owned(),
            content: EventContent::json(json!({ "messages": count }).to_string()),
        };
        // After a failure, the next letter includes these messages.
        if Box::pin(host.keep_message(letter, &why)).await.is_ok() {
            self.count.fetch_sub(count, Ordering::Relaxed);
        }
        true
    }
}
