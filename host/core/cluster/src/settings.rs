//! The settings of a ledger's streams: those that Manes chooses, and those that endanger records.

use async_nats::jetstream::stream::{
    Compression, Config, DiscardPolicy, PersistenceMode, RetentionPolicy, StorageType,
};
use std::time::Duration;
use thiserror::Error;

/// Replicas of a stream, if the server belongs to a cluster.
pub(crate) const REPLICAS: usize = 3;

/// Smallest message size that the server must accept: a part and its subject.
pub(crate) const MESSAGE_BYTES_MIN: usize = 600 << 10;

/// A stream to which no host writes, because of its settings.
#[derive(Debug, Clone, Error)]
#[error(
    "the stream {stream} cannot hold a ledger: {problem}. Correct it with `nats stream edit {stream}`, \
     or see \"The settings of the stream\" in docs/cluster.md"
)]
pub struct UnfitStream {
    stream: String,
    problem: String,
}

fn refuse(found: &Config, problem: impl Into<String>) -> Result<(), UnfitStream> {
    Err(UnfitStream {
        stream: found.name.clone(),
        problem: problem.into(),
    })
}

/// The stream of the ledger `name`.
pub(crate) fn stream_of(name: &str) -> String {
    format!("MANES_{name}")
}

/// The subject that the stream of the ledger `name` gets before its first erasure. Existing streams have it, so it cannot be renamed.
pub(crate) fn filler_subject(name: &str) -> String {
    format!("manes.{name}.keep-this-subject-and-upgrade-manes")
}

fn subjects(name: &str) -> Vec<String> {
    vec![format!("manes.{name}.log"), format!("manes.{name}.part.>")]
}

/// The settings of a new stream for the ledger `name`.
pub(crate) fn of_log(name: &str, replicas: usize) -> Config {
    Config {
        name: stream_of(name),
        description: Some("A ledger of Manes. Do not delete or change its messages.".to_owned()),
        subjects: subjects(name),
        storage: StorageType::File,
        num_replicas: replicas,
        // The server refuses new messages when it is full, instead of deleting old ones.
        discard: DiscardPolicy::New,
        deny_delete: true,
        allow_direct: true,
        // Repeated messages are recognised by their position in the log.
        duplicate_window: Duration::from_millis(100),
        ..Config::default()
    }
}

/// Checks that the log of the ledger `name` can be read from this stream.
pub(crate) fn check_readable(found: &Config, name: &str) -> Result<(), UnfitStream> {
    let (mut own, wanted) = (found.subjects.clone(), subjects(name));
    own.retain(|subject| *subject != filler_subject(name));
    if own != wanted {
        let (own, wanted) = (own.join(", "), wanted.join(", "));
        return refuse(found, format!("its subjects are {own}, not {wanted}"));
    }
    match found.allow_direct {
        true => Ok(()),
        false => refuse(found, "allow_direct is off"),
    }
}

/// Checks that a stream keeps each message that it has accepted.
///
/// `allow_msg_ttl` is harmless, because only a message with its own time limit expires.
pub(crate) fn check_keeps_records(found: &Config) -> Result<(), UnfitStream> {
    let discards_old = found.discard != DiscardPolicy::New;
    let limits = [
        ("max_age", found.max_age != Duration::ZERO),
        ("max_bytes", found.max_bytes > 0 && discards_old),
        ("max_msgs", found.max_messages > 0 && discards_old),
        (
            "max_msgs_per_subject",
            found.max_messages_per_subject > 0 && (discards_old || !found.discard_new_per_subject),
        ),
    ];
    let problem = if let Some((limit, _)) = limits.iter().find(|(_, deletes)| *deletes) {
        &format!("with its limit {limit}, the server deletes old records")
    } else if found.retention != RetentionPolicy::Limits {
        "its retention is not `limits`, so the server keeps records only for consumers"
    } else if found.storage != StorageType::File {
        "it is in memory, not in files"
    } else if usize::try_from(found.max_message_size)
        .is_ok_and(|bytes| (1..MESSAGE_BYTES_MIN).contains(&bytes))
    {
        "its max_msg_size is below 600 KB, so one large record would stop all others"
    } else if found.subject_transform.is_some() {
        "its subject_transform can store records where no host finds them"
    } else if found.persist_mode == Some(PersistenceMode::Async) {
        "its persist_mode is `async`, so a crash of the server can lose confirmed records"
    } else if found.compression == Some(Compression::S2) {
        "it has compression, with which NATS can damage its files and lose confirmed records; set `--compression none`, and see \"Compression\" in docs/reference/cluster.md"
    } else {
        return Ok(());
    };
    refuse(found, problem)
}

/// Says so if a stream has used nine tenths of its size.
pub(crate) fn shortage(found: &Config, bytes: u64) -> Option<String> {
    let max = u64::try_from(found.max_bytes).ok().filter(|max| *max > 0)?;
    (bytes >= max / 10 * 9).then(|| {
        format!(
            "the stream {0} has used {bytes} of its {max} bytes, and refuses new messages when it is full; raise its size with `nats stream edit {0} --max-bytes`",
            found.name
        )
    })
}

/// Says so if a stream of incoming messages can delete one that no host has read.
pub(crate) fn leak(found: &Config) -> Option<String> {
    let has_limit = found.max_bytes > 0 || found.max_messages > 0;
    let leaks = found.max_age != Duration::ZERO
        || (has_limit && found.discard != DiscardPolicy::New)
        || (found.max_messages_per_subject > 0 && !found.discard_new_per_subject);
    leaks.then(|| {
        format!(
            "the limits of the stream {} delete confirmed messages before they become events; remove max_age, and set `discard: new`",
            found.name
        )
    })
}

/// Warnings about the settings with which a failure or a mistake can lose records.
pub(crate) fn weaknesses(found: &Config, server: &async_nats::ServerInfo) -> Vec<String> {
    let all = [
        (
            server.cluster.is_some() && found.num_replicas < REPLICAS,
            "has fewer than three replicas, so the loss of one server can stop the ledger or lose records",
        ),
        (
            found.allow_rollup,
            "has allow_rollup_hdrs, so one message of another program can delete all records",
        ),
        (
            !found.deny_delete,
            "lacks deny_delete, so users of the server can delete single records",
        ),
    ];
    let present = all.iter().filter(|(is_present, _)| *is_present);
    present
        .map(|(_, weakness)| format!("the stream {} {weakness}", found.name))
        .collect()
}
