//! The reasons that end an attempt before its handler returns, and who is to blame for each.

use crate::limits::{COPIED_ARGUMENT_BYTES_MAX, LimitKey};
use manes_format::ids::Digest;
use manes_format::record::EndStatus;
use manes_policy::cursor::Divergence;
use manes_policy::marks::{self, BEFORE_LAST_WORDS};
use thiserror::Error;

/// Why a guest was stopped. The reason travels through wasmtime as an error, and the attempt
/// extracts it.
#[derive(Debug, Clone, Error)]
pub enum AbortReason {
    /// A call was denied, and its result type cannot express an error.
    #[error("{0}")]
    Denied(String),
    /// The guest called `exit`.
    #[error("exit code {0}")]
    Exited(u8),
    /// A limit of the manifest was exceeded. The message names the section and the line that raise
    /// it.
    #[error("{what} is over its limit; {advice}")]
    Limit {
        /// The limit and its value.
        what: String,
        /// How to avoid or raise the limit, from [`crate::limits::LimitKey::advice`].
        advice: String,
    },
    /// A budget does not allow the call or the events. The message names the budget.
    #[error("{0}")]
    Budget(String),
    /// The guest broke a rule of the component model or of WASI.
    #[error("{0}")]
    Guest(String),
    /// A capability failed. The agent is not to blame.
    #[error("{}", marks::capability_failure(provider, message))]
    Provider {
        /// The name of the capability.
        provider: String,
        /// Its error message.
        message: String,
    },
    /// A resource that all agents share is used up. The guest is not to blame.
    #[error("{0}")]
    Exhausted(String),
    /// A server does not offer a granted tool now. The event waits as in an outage.
    #[error("{0}")]
    Lacking(String),
    /// An earlier attempt made this write, its outcome is unknown, and it may not be repeated.
    #[error("cannot repeat the call {function} {what}")]
    Unknown {
        function: String,
        /// The target of the call, the reason, and advice.
        what: String,
        /// The record of the write, if an operator decides whether it is repeated.
        asks: Option<Digest>,
    },
    /// The attempt has left the way on which an earlier attempt caused an effect. An operator decides whether it
    /// goes on.
    #[error(
        "{what}. Check what has taken effect, then answer with `manes answer`: `repeat` lets the agent decide anew, \
         and `give-up` ends its work"
    )]
    Departed {
        /// What was stopped, and why.
        what: String,
        /// The leaf hash of the start of the earlier attempt.
        attempt: Digest,
    },
    /// The attempt waits for an answer, without an instance. It has no end, and continues from its records.
    #[error("the attempt waits for an answer")]
    Parked,
    /// The attempt has given up its instance while it waits for calls. It has no end, and continues from its records.
    #[error("the attempt waits without an instance")]
    Dropped,
    /// The attempt cannot be resumed after its host stopped.
    #[error("{0}")]
    Interrupted(String),
    /// A write is not made, because another attempt has changed the memory first.
    #[error("{0}")]
    Outdated(String),
    /// In a replay: the run differs from the record.
    #[error("{0}")]
    Diverged(Box<Divergence>),
    /// In a replay: the run has reached the call before which it has to stop.
    #[error("the replay was stopped")]
    Stopped,
    /// In a replay: the attempt ended here in the record.
    #[error("{message}")]
    Recorded {
        /// The recorded status.
        status: EndStatus,
        /// The recorded message.
        message: String,
    },
    /// The ledger accepts no more records. The host stops, and the attempt stays open.
    #[error("the ledger failed: {0}")]
    Ledger(String),
}

impl AbortReason {
    /// The status that is recorded for this reason.
    #[must_use]
    pub const fn status(&self) -> EndStatus {
        match self {
            Self::Denied(_) => EndStatus::Denied,
            Self::Exited(_) => EndStatus::Exited,
            Self::Limit { .. } | Self::Budget(_) => EndStatus::Limit,
            Self::Guest(_) | Self::Diverged(_) => EndStatus::Trapped,
            Self::Provider { .. } | Self::Exhausted(_) => EndStatus::Fault,
            Self::Lacking(_) => EndStatus::Retry,
            Self::Recorded { status, .. } => *status,
            Self::Unknown { .. } | Self::Departed { .. } => EndStatus::Unknown,
            Self::Ledger(_)
            | Self::Interrupted(_)
            | Self::Outdated(_)
            | Self::Stopped
            | Self::Parked
            | Self::Dropped => EndStatus::Interrupted,
        }
    }

    /// The end of a started call that its guest has given up. It does not end the attempt.
    #[must_use]
    pub fn cancellation() -> Self {
        Self::Recorded {
            status: EndStatus::Cancelled,
            message: "the agent no longer waits for this call".to_owned(),
        }
    }

    /// The end of a round in which a tool [asks people](crate::content::inquiry). Like a cancelled call, it is made again.
    pub(crate) fn inquiry() -> Self {
        Self::Recorded {
            status: EndStatus::Cancelled,
            message: "the tool asks a person, and the call continues after the answer".to_owned(),
        }
    }

    /// True for [`AbortReason::cancellation`].
    #[must_use]
    pub const fn is_cancellation(&self) -> bool {
        matches!(self.status(), EndStatus::Cancelled)
    }

    /// Checks the size of the arguments or the outcome of a call. `section` has the limit, `kib`.
    ///
    /// # Errors
    /// The value is too large.
    pub fn check_call_size(
        what: &str,
        bytes: usize,
        kib: u64,
        section: impl FnOnce() -> String,
    ) -> Result<(), Self> {
        if bytes as u64 <= kib << 10 {
            return Ok(());
        }
        Err(Self::Limit {
            what: format!("the {what} of one call ({kib} KiB)"),
            advice: LimitKey::CallKib.advice(&section(), kib, (bytes as u64).div_ceil(1024)),
        })
    }

    /// The text that is recorded as the call's outcome: the name of the status and the message.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}: {self}", self.status().name())
    }

    /// Reads the text that [`AbortReason::text`] recorded.
    #[must_use]
    pub fn from_text(text: &str) -> Self {
        let (word, message) = text.split_once(": ").unwrap_or((text, ""));
        let status = (0..)
            .map_while(EndStatus::from_number)
            .find(|status| status.name() == word);
        Self::Recorded {
            status: status.unwrap_or(EndStatus::Fault),
            message: message.to_owned(),
        }
    }
}

/// The exceeded limit, if `error` says that wasmtime refused to copy more data out of a guest.
/// wasmtime has no type for this error, so its text is compared.
#[must_use]
pub fn copy_limit_exceeded(error: &wasmtime::Error) -> Option<AbortReason> {
    let refused = error
        .root_cause()
        .to_string()
        .contains("fuel allocated for hostcalls");
    refused.then(|| AbortReason::Limit {
        what: format!(
            "the memory for the values of one call ({} MiB)",
            COPIED_ARGUMENT_BYTES_MAX >> 20
        ),
        advice:
            "this limit is fixed: pass less data in one call. An element of a list takes 40 bytes, \
                 and text takes its length"
                .into(),
    })
}

/// The cause of a trap in one line, without the wasm backtrace that comes first.
#[must_use]
pub fn trap_text(error: &wasmtime::Error) -> String {
    error
        .downcast_ref::<wasmtime::Trap>()
        .map_or_else(|| error.root_cause().to_string(), ToString::to_string)
}

/// Why an attempt failed. After a panic, the component itself has written the reason to its standard error.
#[must_use]
pub fn explained(message: &str, stderr: &str) -> String {
    let panic = match marks::failed_capability(message) {
        // `stderr` belongs to the agent, so it cannot explain this trap.
        Some((who, cause)) => cause
            .split_once(BEFORE_LAST_WORDS)
            .and_then(|(trap, words)| panic_text(trap, words.rsplit("panicked at ").next()?))
            .map(|panic| marks::capability_failure(who, &panic)),
        None => panic_text(message, stderr),
    };
    panic.unwrap_or_else(|| message.to_owned())
}

/// Describes a panic. `None` if the trap is of another kind, or `stderr` gives no reason.
fn panic_text(message: &str, stderr: &str) -> Option<String> {
    let lines = || {
        stderr
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
    };
    let is_panic = message.contains("`unreachable` instruction");
    let in_rust = lines()
        .skip_while(|line| !line.contains("panicked at "))
        .collect::<Vec<_>>();
    let reason = match in_rust.as_slice() {
        [place, what, ..] => {
            let place = place.rsplit("panicked at ").next().unwrap_or_default();
            Some(format!("{place} {what}"))
        }
        _ => {
            let place = message
                .split_once(" instruction executed")
                .map_or("", |(_, place)| place);
            lines().next_back().map(|line| format!("{line}{place}"))
        }
    };
    let reason = reason.filter(|_| is_panic)?;
    Some(format!("the component panicked: {reason}"))
}
