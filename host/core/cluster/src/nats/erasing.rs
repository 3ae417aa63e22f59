//! The archive as a stream, and the removal of messages from the files of NATS servers.
//!
//! A server stores a stream in files of up to 8 MiB, and a purge removes only whole files. In a cluster, each message
//! is also in a Raft log, which loses its old files of 4 MiB whenever it has grown by 8 MiB. So erased content leaves
//! the disk only if enough other bytes follow it, and this module sends such filler.

use super::NatsServer;
use crate::address::partition_name;
use crate::connect::failed;
use crate::message::PART_BYTES;
use crate::published::{Published, PublishedEvent};
use crate::server::{ErasingServer, ServerError, check_protocols, persist};
use crate::settings::{self, filler_subject, stream_of};
use crate::stored;
use async_nats::jetstream::ErrorCode;
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::response::Response;
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_ledger::{Ledger, RecordRanges};
use ring::rand::{SecureRandom as _, SystemRandom};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Number of messages of filler after which no file of a stream or of its Raft log has an earlier message.
const FILLER_PARTS: usize = (16 << 20) / PART_BYTES;
/// How often, and with which pauses, an erasure looks whether the latest events have been published.
const PUBLISHER_LOOKS: u32 = 150;
const PUBLISHER_PAUSE: Duration = Duration::from_millis(20);

// The streams of a ledger, by the end of their names.
pub(super) const LOG: &str = "";
pub(super) const ARCHIVE: &str = "_archive";
const IN: &str = "_in";
const OUT: &str = "_out";
/// Stands for the stream [`IN`] of partition 0, through which the messages of all partitions pass.
const ENTRANCE: &str = "entrance";

impl NatsServer {
    fn stream_name(&self, stream: &str) -> Result<String, ServerError> {
        Ok(match stream {
            OUT => stream_of(&self.out_name()?) + OUT,
            ENTRANCE => stream_of(&partition_name(&self.name, 0)) + IN,
            _ => stream_of(&self.name) + stream,
        })
    }

    fn event_streams(&self) -> &'static [&'static str] {
        match partition_name(&self.name, 0) == self.name {
            true => &[IN, OUT],
            false => &[IN, OUT, ENTRANCE],
        }
    }

    /// Sends a request about a stream. It uses plain JSON, so that an update keeps settings that the client does not know.
    fn request(
        &self,
        verb: &str,
        stream: &str,
        request: &Value,
    ) -> Result<Response<Value>, ServerError> {
        let subject = format!("STREAM.{verb}.{}", self.stream_name(stream)?);
        let (context, to, request) = (self.context().clone(), subject.clone(), request.clone());
        let answer = self
            .ask_stream_leader(async move { context.request(to, &request).await.map_err(failed) });
        answer.map_err(|error| without_permission(&error, &format!("$JS.API.{subject}")))
    }

    /// Like [`NatsServer::request`], but a refusal is an error. `None` if the stream does not exist.
    fn order(
        &self,
        verb: &str,
        stream: &str,
        request: &Value,
    ) -> Result<Option<Value>, ServerError> {
        match self.request(verb, stream, request)? {
            Response::Ok(answer) => Ok(Some(answer)),
            Response::Err { error } if error.error_code() == ErrorCode::STREAM_NOT_FOUND => {
                Ok(None)
            }
            Response::Err { error } => Err(ServerError::new(format!(
                "the stream {} refuses the request {verb}: {error}; docs/retention.md lists what erasing needs",
                self.stream_name(stream)?
            ))),
        }
    }

    /// A value in the description of a stream. It is null if the stream does not exist.
    fn info(&self, stream: &str, pointer: &str, request: &Value) -> Result<Value, ServerError> {
        let mut info = self.order("INFO", stream, request)?.unwrap_or_default();
        Ok(info
            .pointer_mut(pointer)
            .map(Value::take)
            .unwrap_or_default())
    }

    fn archive_subject(&self, piece: &Digest, part: impl std::fmt::Display) -> String {
        self.subject(&format!("archive.{piece}.{part}"))
    }

    /// Creates the stream of the archive, unless it exists.
    fn create_archive(&self) -> Result<(), ServerError> {
        let subjects = json!([self.subject("archive.>")]);
        if self.info(ARCHIVE, "/config/subjects", &json!({}))? == subjects {
            return Ok(());
        }
        let settings = json!({
            "name": self.stream_name(ARCHIVE)?,
            "description": "The old records of a ledger of Manes. Do not delete or change its messages.",
            "subjects": subjects,
            "storage": "file",
            "num_replicas": self.replicas(),
            "discard": "new",
            "deny_delete": true,
            // The archive takes over the content of the log, whose size an operator may have raised.
            "max_bytes": self.log_info()?.config.max_bytes,
        });
        self.order("CREATE", ARCHIVE, &settings).map(drop)
    }

    /// Checks the present settings of the archive, because it is about to hold the only blocks on the server.
    fn check_archive(&self) -> Result<(), ServerError> {
        let found =
            serde_json::from_value::<Option<_>>(self.info(ARCHIVE, "/config", &json!({}))?);
        let found = found.map_err(ServerError::new)?;
        let found =
            found.ok_or_else(|| ServerError::new("the stream of the archive does not exist"))?;
        settings::check_keeps_records(&found).map_err(ServerError::new)
    }

    /// Adds the subject for filler to the stream of the log.
    fn add_filler_subject(&self) -> Result<(), ServerError> {
        let filler = json!(filler_subject(&self.name));
        let mut settings = self.info(LOG, "/config", &json!({}))?;
        if let Some(Value::Array(subjects)) = settings.get_mut("subjects")
            && !subjects.contains(&filler)
        {
            subjects.push(filler);
            self.order("UPDATE", LOG, &settings)?;
        }
        Ok(())
    }

    /// Asks the stream of the published events.
    fn ask_published<
        F: Future<Output = Result<Option<PublishedEvent>, ServerError>> + Send + 'static,
    >(
        &self,
        ask: impl Fn(Published) -> F,
    ) -> Result<Option<PublishedEvent>, ServerError> {
        persist(|| self.ask_stream_leader(ask(self.published()?)))
    }

    /// The first published event at the sequence number `from` or later.
    fn published_from(&self, from: u64) -> Result<Option<PublishedEvent>, ServerError> {
        self.ask_published(|stream| async move { stream.next(from).await })
    }

    /// The sequence number after the published events of all records before `wanted`. `among` lies in one run.
    fn search_published(&self, wanted: u64, mut among: Range<u64>) -> Result<u64, ServerError> {
        while !among.is_empty() {
            let middle = among.start.midpoint(among.end);
            match self.published_from(middle)? {
                Some(event) if event.sequence < among.end && event.record < wanted => {
                    among.start = event.sequence + 1
                }
                _ => among.end = middle,
            }
        }
        Ok(among.start)
    }

    /// Deletes the published events of these records one by one, because consumers may still need the others. The server
    /// overwrites them.
    fn delete_published(&self, erased: &RecordRanges) -> Result<(), ServerError> {
        let state = persist(|| self.info(OUT, "/state", &json!({})))?;
        let Some(first) = state.get("first_seq").and_then(Value::as_u64) else {
            return Ok(());
        };
        let mut last = self.ask_published(|stream| async move { stream.last(first).await })?;
        while let Some(PublishedEvent { sequence, run, .. }) = last {
            self.delete_in_run(erased, run.max(1)..sequence + 1)?;
            last = self.ask_published(|stream| async move { stream.before(run, first).await })?;
        }
        Ok(())
    }

    /// In an earlier run, this can also hit a lost event that had the number of an erased record.
    fn delete_in_run(&self, erased: &RecordRanges, run: Range<u64>) -> Result<(), ServerError> {
        let mut from = run.start;
        while let Some(event) = self
            .published_from(from)?
            .filter(|event| event.sequence < run.end)
            && let Some(wanted) = erased.first_from(event.record)
        {
            from = event.sequence + 1;
            if wanted > event.record {
                from = self.search_published(wanted, from..run.end)?;
                continue;
            }
            persist(
                || match self.order("MSG.DELETE", OUT, &json!({ "seq": event.sequence })) {
                    Err(error) if self.published_from(event.sequence)?.as_ref() == Some(&event) => {
                        Err(error)
                    }
                    _ => Ok(()),
                },
            )?;
        }
        Ok(())
    }
}

impl ErasingServer for NatsServer {
    fn allow_erasure(&self) -> Result<(), ServerError> {
        check_protocols(&self.hosts()?).map_err(ServerError::new)?;
        self.allow_write()?;
        // These requests remove nothing. They only show whether the server allows them.
        for stream in [&[LOG], self.event_streams(), &[ARCHIVE]].concat() {
            persist(|| self.order("PURGE", stream, &purge_of_nothing(1)))?;
        }
        // No message has the number 0. A number after the last message would make older clusters reset the stream.
        persist(|| self.request("MSG.DELETE", OUT, &json!({ "seq": 0 })))?;
        persist(|| self.create_archive())?;
        persist(|| self.check_archive())?;
        persist(|| self.archived(&Digest::default(), 0))?;
        persist(|| self.add_filler_subject())
    }

    fn first_unpublished(
        &self,
        ledger: &dyn Ledger,
        until: u64,
    ) -> Result<Option<u64>, ServerError> {
        // The publisher knows more than the stream, which lacks the events that have expired or are dead letters.
        let reached = || self.published_until.load(Ordering::Relaxed);
        if reached() > 0 {
            let until = until.min(*ledger.durable().borrow());
            for _ in (0..PUBLISHER_LOOKS).take_while(|_| reached() < until) {
                std::thread::sleep(PUBLISHER_PAUSE);
            }
            return Ok(Some(reached()));
        }
        let state = persist(|| self.info(OUT, "/state", &json!({})))?;
        // Nobody can wait for the events before the first `manes up` has created the stream.
        let Some(first) = state.get("first_seq").and_then(Value::as_u64) else {
            return Ok(None);
        };
        let mut last = self.ask_published(|stream| async move { stream.last(first).await })?;
        while let Some(event) = last {
            if event.is_in(ledger)? {
                return Ok(Some(event.record + 1));
            }
            let sequence = event.sequence;
            last =
                self.ask_published(|stream| async move { stream.before(sequence, first).await })?;
        }
        Ok(Some(0))
    }

    fn put_archived(&self, piece: &Digest, number: usize, part: &Bytes) -> Result<(), ServerError> {
        let message = PublishMessage::build()
            .payload(part.clone())
            .expected_last_subject_sequence(0);
        match self.publish(self.archive_subject(piece, number), message) {
            Err(error) if self.archived(piece, number)?.as_ref() != Some(part) => Err(error),
            _ => Ok(()),
        }
    }

    fn archived(&self, piece: &Digest, number: usize) -> Result<Option<Bytes>, ServerError> {
        let (context, name) = (self.context().clone(), self.stream_name(ARCHIVE)?);
        let permission = format!("$JS.API.STREAM.MSG.GET.{name}");
        // The first message counts, so a part cannot be replaced later.
        let request = stored::next(&self.archive_subject(piece, number), 1);
        let part = self.ask_stream_leader(async move {
            let found = stored::get(&context, &name, request, true).await?;
            Ok(found.map(|found| found.message.payload))
        });
        part.map_err(|error| without_permission(&error, &permission))
    }

    fn pieces(&self) -> Result<BTreeSet<Digest>, ServerError> {
        let mut subjects = Vec::new();
        loop {
            let page =
                json!({ "subjects_filter": self.subject("archive.*.0"), "offset": subjects.len() });
            match self.info(ARCHIVE, "/state/subjects", &page)? {
                Value::Object(page) if !page.is_empty() => {
                    subjects.extend(page.into_iter().map(|(subject, _)| subject))
                }
                _ => break,
            }
        }
        Ok(subjects
            .iter()
            .filter_map(|subject| subject.rsplit('.').nth(1)?.parse().ok())
            .collect())
    }

    fn remove_piece(&self, piece: &Digest) -> Result<(), ServerError> {
        self.order(
            "PURGE",
            ARCHIVE,
            &json!({ "filter": self.archive_subject(piece, "*") }),
        )
        .map(drop)
    }

    fn clear_traces(&self, erased: &RecordRanges) -> Result<(), ServerError> {
        // A Raft log would compress other bytes.
        let mut random = vec![0; PART_BYTES];
        SystemRandom::new()
            .fill(&mut random)
            .map_err(ServerError::new)?;
        let random = Bytes::from(random);
        for _ in 0..FILLER_PARTS {
            persist(|| {
                self.publish(
                    filler_subject(&self.name),
                    PublishMessage::build().payload(random.clone()),
                )
            })?;
        }
        self.delete_published(erased)?;
        if self.replicas() > 1 {
            // Other programs would receive messages in these streams. A purge of nothing reaches only the Raft log.
            let nothing = purge_of_nothing(PART_BYTES);
            for stream in self.event_streams().repeat(FILLER_PARTS) {
                persist(|| self.order("PURGE", stream, &nothing))?;
            }
        }
        Ok(())
    }

    fn purge(&self, before: u64) -> Result<(), ServerError> {
        self.check_archive()?;
        let purged = self.order("PURGE", LOG, &purge_before(before))?;
        purged
            .map(drop)
            .ok_or_else(|| ServerError::new("the stream of the ledger does not exist"))
    }
}

/// A purge that removes no message, for two independent reasons: its filter of `length` bytes matches no subject of a
/// ledger, and it keeps more messages than a stream can hold.
fn purge_of_nothing(length: usize) -> Value {
    json!({ "filter": "x".repeat(length), "keep": i64::MAX })
}

/// A purge of the messages before a sequence number.
fn purge_before(sequence: u64) -> Value {
    match sequence {
        // All servers take 0 for all messages. Older ones, such as 2.12.8 and 2.14.1, do the same with 1.
        0 | 1 => purge_of_nothing(1),
        _ => json!({ "seq": sequence }),
    }
}

/// A server does not answer a request that the user may not send.
fn without_permission(error: &ServerError, subject: &str) -> ServerError {
    ServerError::new(format!(
        "{error}, or this user may not publish on {subject}; docs/retention.md lists the permissions"
    ))
}
