//! Notices when an operator changes the streams to which this host writes.
//!
//! NATS cannot make a write depend on the settings, and hosts need no permission for its advisories. So this module
//! asks regularly. Without an answer, the last one counts, because a stream can work while its server answers no
//! such question.

use super::erasing::{ARCHIVE, LOG};
use super::{ERROR_DELAY, NatsServer};
use crate::connect::is_without_leader;
use crate::message;
use crate::server::{LOST_BEGINNING, ServerError};
use crate::settings::{self, UnfitStream, filler_subject, stream_of};
use crate::stored;
use async_nats::connection::State;
use async_nats::jetstream::context::GetStreamErrorKind;
use async_nats::jetstream::stream::Stream;
use async_nats::jetstream::{Context, ErrorCode};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::{Arc, Once};
use std::thread;
use std::time::Duration;
use tokio::time::sleep;

/// Time between two questions for the settings.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// What this host knows about the streams of the log and of the archive.
#[derive(Debug)]
pub(super) struct StreamWatch {
    context: Context,
    /// Name of the ledger.
    name: String,
    started: Once,
    /// By the end of the stream's name.
    findings: Mutex<BTreeMap<&'static str, Findings>>,
}

#[derive(Debug, Default)]
struct Findings {
    refusal: Option<UnfitStream>,
    warnings: Vec<String>,
    shortage: Option<String>,
}

impl StreamWatch {
    pub(super) fn new(context: Context, name: String) -> Arc<Self> {
        Arc::new(Self {
            context,
            name,
            started: Once::new(),
            findings: Mutex::default(),
        })
    }

    fn findings(&self) -> MutexGuard<'_, BTreeMap<&'static str, Findings>> {
        self.findings.lock()
    }

    async fn refresh(&self) {
        // Requests of a disconnected client would wait in its memory.
        if self.context.client().connection_state() == State::Connected
            && let Some(log) = self.inspect(LOG).await
            // Before the first erasure, a host needs no permission for the archive.
            && (log.cached_info().config.subjects).contains(&filler_subject(&self.name))
        {
            self.inspect(ARCHIVE).await;
        }
    }

    /// Updates the findings about a stream, and logs its new warnings.
    async fn inspect(&self, end: &'static str) -> Option<Stream> {
        let name = format!("{}{end}", stream_of(&self.name));
        let found = self.context.get_stream(name).await;
        let stream = match found.map_err(|error| error.kind()) {
            Ok(stream) if !is_without_leader(stream.cached_info()) => stream,
            Err(GetStreamErrorKind::JetStream(error))
                if error.error_code() == ErrorCode::STREAM_NOT_FOUND =>
            {
                self.findings().remove(end);
                return None;
            }
            _ => return None,
        };
        let info = stream.cached_info();
        self.findings().entry(end).or_default().refusal =
            settings::check_keeps_records(&info.config).err();
        let mut warnings = settings::weaknesses(&info.config, &self.context.client().server_info());
        // A purge, or a limit that was set only for a moment, does not show in the settings.
        if end == LOG && info.state.messages < info.state.last_sequence {
            let request = stored::next(&format!("manes.{}.log", self.name), 1);
            let first = stored::get(&self.context, &info.config.name, request, false).await;
            if matches!(first, Ok(Some(first)) if message::is_later_block(&first.message.payload)) {
                warnings.push(LOST_BEGINNING.to_owned());
            }
        }
        let mut findings = self.findings();
        findings.entry(end).or_default().shortage =
            settings::shortage(&info.config, info.state.bytes);
        let known = &mut findings.entry(end).or_default().warnings;
        for warning in warnings.iter().filter(|warning| !known.contains(warning)) {
            tracing::warn!("{warning}");
        }
        *known = warnings;
        Some(stream)
    }
}

impl NatsServer {
    /// The verdict on the latest known settings. The first call begins to watch them.
    pub(super) fn watched_settings(&self) -> Result<(), UnfitStream> {
        self.watch.started.call_once(|| {
            let watch = self.watch.clone();
            self.thread.wait(async move {
                watch.refresh().await;
                tokio::spawn(async move {
                    loop {
                        sleep(ASK_EVERY).await;
                        watch.refresh().await;
                    }
                });
            });
        });
        let findings = self.watch.findings();
        let refusal = findings.values().find_map(|found| found.refusal.clone());
        refusal.map_or(Ok(()), Err)
    }

    /// Says so if the log or the archive is nearly full.
    pub(crate) fn shortage(&self) -> Option<String> {
        self.watch
            .findings()
            .values()
            .find_map(|found| found.shortage.clone())
    }

    /// Each write to the log or the archive begins with this check.
    pub(super) fn allow_write(&self) -> Result<(), ServerError> {
        self.watched_settings().map_err(|unfit| {
            thread::sleep(ERROR_DELAY);
            ServerError::new(unfit)
        })
    }
}
