//! The sizes of a ledger's streams, for accounts that demand them.
//!
//! Invariant: a full stream refuses new messages. Only `out` deletes old ones, which the ledger still has.

use async_nats::jetstream::context::{CreateStreamError, CreateStreamErrorKind};
use async_nats::jetstream::{Context, ErrorCode};
use serde_json::{Value, json};

/// The least size of the log. An erasure needs 16 MiB of it for filler.
pub(crate) const LOG_BYTES_MIN: i64 = 64 << 20;
/// The size of the log, if the account has room and the operator names none.
const LOG_BYTES: i64 = 1 << 30;
/// The log gets this part of the free space, so that its other streams and two more partitions fit too.
const LOG_SHARE: i64 = 8;

/// The size of each stream of events, if the log has the size `log`.
pub(crate) fn of_events(log: i64) -> Option<i64> {
    (log > 0).then(|| (log / 8).max(LOG_BYTES_MIN / 8))
}

/// The bytes that the account can still reserve for each of these replicas, and its limit for one stream. A user may not be
/// allowed to ask.
async fn room(context: &Context, replicas: usize) -> Option<(i64, i64)> {
    let account: Value = context.request("INFO", &json!({})).await.ok()?;
    // A tier counts the size of a stream once.
    let (usage, copies) = match account.pointer(&format!("/tiers/R{replicas}")) {
        Some(tier) => (tier, 1),
        None => (&account, i64::try_from(replicas).ok()?),
    };
    let number = |pointer| usage.pointer(pointer).and_then(Value::as_i64);
    let limit = |pointer| {
        number(pointer)
            .filter(|limit| *limit > 0)
            .unwrap_or(i64::MAX)
    };
    let free =
        limit("/limits/max_storage") / copies - number("/reserved_storage").unwrap_or_default();
    Some((free, limit("/limits/storage_max_stream_bytes")))
}

/// The size for a new log: the `named` one, or else one that fits the account. The error says why it does not fit.
pub(crate) async fn of_log(
    context: &Context,
    replicas: usize,
    named: Option<i64>,
) -> Result<i64, String> {
    let (free, each) = room(context, replicas)
        .await
        .unwrap_or((i64::MAX, i64::MAX));
    let log = named.unwrap_or_else(|| {
        LOG_BYTES
            .min(free / LOG_SHARE)
            .max(LOG_BYTES_MIN)
            .min(each.max(LOG_BYTES_MIN))
    });
    let all = log
        .saturating_add(of_events(log).unwrap_or_default())
        .saturating_mul(2);
    if log > each || all > free {
        return Err(format!(
            "its streams need {all} bytes, {log} of them for the log, but the account has only {} left{}. Raise its limits{}",
            free.min(all),
            if log > each {
                format!(", and allows {each} for a stream")
            } else {
                String::new()
            },
            if log > LOG_BYTES_MIN {
                ", or lower NATS_MAX_BYTES"
            } else {
                ""
            }
        ));
    }
    Ok(log)
}

pub(crate) fn code(error: &CreateStreamError) -> Option<ErrorCode> {
    match error.kind() {
        CreateStreamErrorKind::JetStream(error) => Some(error.error_code()),
        _ => None,
    }
}

/// True if a smaller stream might fit.
pub(crate) fn is_too_large(error: &CreateStreamError) -> bool {
    code(error).is_some_and(|code| {
        [
            ErrorCode::STORAGE_RESOURCES_EXCEEDED,
            ErrorCode::ACCOUNT_RESOURCES_EXCEEDED,
            ErrorCode::STREAM_MAX_STREAM_BYTES_EXCEEDED,
        ]
        .contains(&code)
            // A cluster reports it as a lack of suitable servers.
            || (code == ErrorCode::CLUSTER_NO_PEERS && error.to_string().contains("insufficient storage"))
    })
}
