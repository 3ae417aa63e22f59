//! Notices another ledger with the same name.
//!
//! Behind a leaf node, each JetStream domain has its own streams, but all share the subjects. So two such ledgers would both act on
//! each request. A link can come up at any moment, so a leader asks after it has received a message, and before it acts.

use crate::raw::{RawClient, RawMessage};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

pub(crate) const RIVAL: &str = "another ledger with this name receives the same messages, probably in another JetStream domain \
    behind a leaf node, so neither acts on them. Stop the hosts of one, or give it another name";
/// The time in which a rival has to answer.
const ANSWER_MAX: Duration = Duration::from_millis(250);
/// The time for which no answer is awaited after a listener has not answered, such as a paused leader. If it wakes up, it asks itself.
const SILENCE_COUNTS: Duration = Duration::from_secs(2);
const RIVAL_COUNTS: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
struct Heard {
    rival: Option<Instant>,
    silence: Option<Instant>,
}

/// A leader among others that may use its subjects.
#[derive(Debug, Clone)]
pub(crate) struct Rivals {
    subject: String,
    /// The id of the ledger, and its JetStream domain if that is known. A restored backup has the same id in another domain.
    own: String,
    heard: Arc<Mutex<Heard>>,
}

impl Rivals {
    pub(crate) fn new(subject: String, ledger: impl std::fmt::Display, domain: &str) -> Self {
        Self {
            subject,
            own: format!("{ledger} {domain}"),
            heard: Arc::default(),
        }
    }

    fn hear(&self, other: &[u8]) {
        let is_own = std::str::from_utf8(other)
            .ok()
            .and_then(|other| other.split_once(' '))
            .zip(self.own.split_once(' '))
            .is_none_or(|((ledger, domain), (own, own_domain))| {
                ledger == own
                    && (domain == own_domain || domain.is_empty() || own_domain.is_empty())
            });
        if !is_own {
            self.heard.lock().rival = Some(Instant::now());
        }
    }

    fn has_heard_rival(&self) -> bool {
        self.heard
            .lock()
            .rival
            .is_some_and(|at| at.elapsed() < RIVAL_COUNTS)
    }

    /// Answers other leaders until the connection ends.
    pub(crate) fn answer(self, client: RawClient) {
        let mut questions = client.subscribe(&self.subject);
        tokio::spawn(async move {
            while let Some(RawMessage { message, .. }) = questions.messages.recv().await {
                self.hear(&message.payload);
                if let Some(reply) = message
                    .reply
                    .filter(|reply| reply.starts_with(crate::reply_subject::OWN_INBOXES))
                {
                    client.publish(&reply, "", &self.own);
                }
            }
        });
    }

    /// True if a rival is there. Without one, the server answers at once.
    pub(crate) async fn ask(&self, client: &RawClient, inbox: &str) -> bool {
        if self
            .heard
            .lock()
            .silence
            .is_some_and(|at| at.elapsed() < SILENCE_COUNTS)
        {
            // A rival that hears this holds back its own work.
            client.publish(&self.subject, "", &self.own);
            return self.has_heard_rival();
        }
        let (mut answers, end) = (client.subscribe(inbox), Instant::now() + ANSWER_MAX);
        client.publish(&self.subject, inbox, &self.own);
        loop {
            match timeout_at(end, answers.messages.recv()).await {
                Ok(Some(RawMessage { message, .. })) if message.status.is_none() => {
                    self.hear(&message.payload)
                }
                Ok(_) => return self.has_heard_rival(),
                Err(_) => {
                    self.heard.lock().silence = Some(Instant::now());
                    return self.has_heard_rival();
                }
            }
            if self.has_heard_rival() {
                return true;
            }
        }
    }
}
