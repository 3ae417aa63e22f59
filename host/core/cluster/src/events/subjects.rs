//! Tells from the settings of a stream whether it can get messages on a subject.

use super::progress::filter;
use crate::server::ServerError;
use async_nats::jetstream::stream::Config;
use manes_policy::topic::Pattern;

/// Patterns that cover the subjects with which a stream stores the messages that are published to it.
fn stored(config: &Config) -> Vec<String> {
    let mut subjects = config.subjects.clone();
    let transform = config.subject_transform.as_ref();
    if let Some(transform) = transform.filter(|transform| !transform.destination.is_empty()) {
        subjects.retain(|own| {
            let both = filter(&transform.source).zip(filter(own));
            both.is_none_or(|(source, own)| !source.covers(&own))
        });
        let mut tokens = Vec::new();
        for token in transform.destination.split('.') {
            // A function can produce several tokens.
            if token.contains(['{', '$']) {
                tokens.push(">");
                break;
            }
            tokens.push(token);
        }
        subjects.push(tokens.join("."));
    }
    subjects
}

/// Refuses a subject that no new message in the stream can have. An empty one stands for all.
pub(super) fn check_stored(config: &Config, subject: &str) -> Result<(), ServerError> {
    // The settings do not name the subjects of messages from other streams.
    let is_plain = config.sources.as_ref().is_none_or(Vec::is_empty) && config.mirror.is_none();
    let wanted = subject.parse::<Pattern>().ok();
    let Some(wanted) = wanted.filter(|_| is_plain && !subject.is_empty()) else {
        return Ok(());
    };
    let stored = stored(config);
    match stored
        .iter()
        .any(|own| filter(own).is_none_or(|own| own.overlaps(&wanted)))
    {
        true => Ok(()),
        false => Err(ServerError::new(format!(
            "the stream {} does not store {wanted}, but only {}",
            config.name,
            stored.join(", ")
        ))),
    }
}
