//! Looks at the messages that a stream has stored.

use super::UserServer;
use crate::connect::failed;
use crate::server::ServerError;
use crate::stored::{self, StoredMessage};
use async_nats::jetstream::Context;
use std::ops::Range;
use std::time::Duration;

/// The messages on some subjects in the stream to which a host publishes.
#[derive(Debug, Clone, Copy)]
pub struct StreamReader<'a> {
    pub(super) context: &'a Context,
    pub(super) stream: &'a str,
    pub(super) subjects: &'a str,
    /// The connection of a section, which knows of missing permissions.
    pub(super) server: Option<&'a UserServer>,
    /// The time for which the stream recognises a repeated message.
    pub duplicate_window: Duration,
}

impl StreamReader<'_> {
    /// True if the server has forbidden a request of a section.
    #[must_use]
    pub fn is_forbidden(&self) -> bool {
        self.server
            .is_some_and(|server| server.connected.violation.get().is_some())
    }

    async fn stored_from(&self, sequence: u64) -> Result<Option<StoredMessage>, ServerError> {
        let (name, request) = (self.stream, stored::next(self.subjects, sequence));
        let found = stored::get(self.context, name, request, false).await;
        found.map_err(|error| {
            let what = format!("the stream {name} does not show what it already has");
            match self.server {
                Some(server) => server.explain(&what, &error),
                None => ServerError::new(format!("{what}: {error}")),
            }
        })
    }

    /// The sequence numbers of the messages that the stream has stored at this time or later.
    ///
    /// # Errors
    /// The server does not answer.
    pub async fn stored_since(&self, time_ns: u64) -> Result<Range<u64>, ServerError> {
        let found = match self.server {
            Some(server) => server.stream(self.stream, None).await?,
            None => self.context.get_stream(self.stream).await.map_err(failed)?,
        };
        let state = &found.cached_info().state;
        let end = state.last_sequence + 1;
        let (mut low, mut high) = (state.first_sequence.max(1), end);
        while low < high {
            let middle = low + (high - low) / 2;
            match self.stored_from(middle).await? {
                Some(old) if old.time_ns < i128::from(time_ns) => low = old.message.sequence + 1,
                _ => high = middle,
            }
        }
        Ok(low..end)
    }

    /// The first stored message from this sequence number on: its number, its time, and the values of two headers.
    ///
    /// # Errors
    /// The server does not answer.
    pub async fn headers_from(
        &self,
        sequence: u64,
        names: [&'static str; 2],
    ) -> Result<Option<(u64, u64, [String; 2])>, ServerError> {
        let found = self.stored_from(sequence).await?;
        Ok(found.map(|found| {
            let values = names.map(|name| found.header(name).unwrap_or_default().to_owned());
            let time_ns = u64::try_from(found.time_ns).unwrap_or_default();
            (found.message.sequence, time_ns, values)
        }))
    }
}
