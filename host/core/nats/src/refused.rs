//! Keeps a message that cannot become an event for a person.

use super::message::SUBJECT;
use manes_cluster::IncomingEvent;
use manes_engine::content::event::EventContent;
use manes_runtime::host::{Host, HostError, Submission};

/// Returns the number of records that must be durable before the message is confirmed.
pub(super) async fn keep(
    host: &Host,
    submitter: &str,
    event: &IncomingEvent,
    mut content: EventContent,
    why: &str,
) -> Result<u64, HostError> {
    content
        .extensions
        .insert(SUBJECT.to_owned(), event.subject().to_owned());
    let submission = Submission {
        submitter: submitter.to_owned(),
        // Two messages with the same fault are one letter only if they have the same id and content.
        id: super::message::fingerprint("refused", &event.id, &event.topic, &content),
        topic: event.topic.clone(),
        content,
    };
    let records = host.keep_message(submission, why).await?;
    // The reason can quote the message, and no erasure reaches a log.
    tracing::warn!(
        "a message from NATS cannot become an event; `manes dead` lists it with the reason"
    );
    Ok(records)
}
