//! The limits of each client: its rate, its open requests, and the size and form of its bodies.
//!
//! Open requests and the memory for bodies are quotas: a client may take more only while it holds no more than is left for others.

use super::places::{KeptPlace, Place, Places};
use crate::error::RouteError;
use axum::body::Body;
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use manes_api::{ErrorCode, TokenView};
use manes_engine::limits::EVENT_BYTES_MAX;
use manes_engine::scheduling::quota::{Quota, QuotaShare};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const MINUTE: Duration = Duration::from_secs(60);
/// Time limit for a body to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest request of a chat client, which repeats the attachments of all its messages.
pub(super) const CHAT_BYTES_MAX: usize = 64 << 20;
/// The memory for the bodies of all tokens.
const BODIES_BYTES_MAX: u64 = 512 << 20;
/// The memory for the bodies of all strangers, in steps.
const STEPS_OF_STRANGERS: u64 = (128 << 20) / STEP_BYTES as u64;
/// A body takes memory in steps of this size. The first step is free.
const STEP_BYTES: usize = 16 << 10;
const DEPTH_MAX: usize = 64;
/// A parsed value takes many times the size of its text.
const VALUES_MAX: usize = 100_000;

#[derive(Debug)]
pub(super) struct Limits {
    requests: Quota,
    bodies_of_tokens: Quota,
    bodies_of_strangers: Places,
    /// The time at which each client has its whole rate again.
    clients: Mutex<HashMap<String, Instant>>,
}

impl Limits {
    pub(super) fn new(requests: u64) -> Self {
        Self {
            requests: Quota::new("open requests", requests),
            bodies_of_tokens: Quota::new("bytes of bodies", BODIES_BYTES_MAX),
            bodies_of_strangers: Places::new(
                STEPS_OF_STRANGERS,
                Quota::new("steps of bodies", u64::MAX),
            ),
            clients: Mutex::default(),
        }
    }

    /// Counts a request. An error has the time after which the next one can pass.
    pub(super) fn admit(
        &self,
        token: &TokenView,
        partitions: u32,
    ) -> Result<QuotaShare, (RouteError, Duration)> {
        let TokenView { name, rate, .. } = token;
        let busy = |message, wait| (RouteError::new(ErrorCode::Busy, message), wait);
        let now = Instant::now();
        let mut clients = self.clients.lock();
        // Each user who signs in is a client.
        if clients.len() == clients.capacity() {
            clients.retain(|_, rested| *rested > now);
        }
        let client = clients.entry(name.clone()).or_insert(now);
        let share = (rate / partitions).max(1);
        let rested = now.max(*client) + MINUTE / share;
        if rested > now + MINUTE {
            let here = (partitions > 1)
                .then(|| format!(", and {share} of them to the doors of this partition"));
            return Err(busy(
                format!(
                    "token/{name} may send {rate} requests per minute{}",
                    here.unwrap_or_default()
                ),
                rested - (now + MINUTE),
            ));
        }
        *client = rested;
        self.requests.take(name, 1).map_err(|_| {
            busy(format!("token/{name} has too many open requests; `manes up --connections` raises the limit"), Duration::ZERO)
        })
    }

    /// Reads the body of a token's request. The token has its memory until the shares are dropped.
    pub(super) async fn read_of_token(
        &self,
        body: &mut Body,
        token: &TokenView,
        most: usize,
    ) -> Result<(Bytes, Vec<QuotaShare>), RouteError> {
        let take = || {
            self.bodies_of_tokens
                .take(&token.name, STEP_BYTES as u64)
                .ok()
        };
        read_body(body, most, take).await
    }

    /// Reads the body of a stranger. Behind a proxy, strangers cannot be told apart, so the oldest unfinished body gives way to a
    /// new one.
    pub(super) async fn read_of_stranger(
        &self,
        body: &mut Body,
    ) -> Result<(Bytes, Vec<KeptPlace>), RouteError> {
        let take = || self.bodies_of_strangers.take();
        let first = take().ok_or_else(no_memory)?;
        let (bytes, steps) = tokio::select! {
            read = read_body(body, EVENT_BYTES_MAX, take) => read?,
            () = first.lost() => return Err(no_memory()),
        };
        Ok((
            bytes,
            steps.into_iter().chain([first]).map(Place::keep).collect(),
        ))
    }
}

fn no_memory() -> RouteError {
    RouteError::new(ErrorCode::Busy, "too many large requests are open")
}

/// Reads a body of at most `most` bytes. `take` provides the memory for each step.
pub(super) async fn read_body<T>(
    body: &mut Body,
    most: usize,
    take: impl Fn() -> Option<T>,
) -> Result<(Bytes, Vec<T>), RouteError> {
    let too_large = || {
        RouteError::new(
            ErrorCode::TooLarge,
            format!("the request is larger than {most} bytes"),
        )
    };
    if body.size_hint().lower() > most as u64 {
        return Err(too_large());
    }
    let read = async {
        let (mut bytes, mut shares) = (Vec::new(), Vec::new());
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                RouteError::new(ErrorCode::Malformed, format!("malformed request: {error}"))
            })?;
            bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
            if bytes.len() > most {
                return Err(too_large());
            }
            while shares.len() < bytes.len() / STEP_BYTES {
                shares.push(take().ok_or_else(no_memory)?);
            }
        }
        Ok((bytes.into(), shares))
    };
    let too_slow = |_| {
        RouteError::new(
            ErrorCode::TooSlow,
            format!("the body did not arrive within {BODY_TIMEOUT:?}"),
        )
    };
    timeout(BODY_TIMEOUT, read).await.map_err(too_slow)?
}

/// Checks the nesting and the number of the values in a JSON text, before a parser builds them. Other faults are left to the parser.
///
/// # Errors
/// The limit that the text exceeds.
pub fn check_shape(json: &[u8]) -> Result<(), String> {
    let (mut depth, mut values, mut rest) = (0_usize, 0, json);
    while let Some(byte) = rest.split_off_first() {
        match byte {
            b'"' => rest = after_text(rest),
            b'[' | b'{' => (depth, values) = (depth + 1, values + 1),
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            _ => {}
        }
        if depth > DEPTH_MAX {
            return Err(format!(
                "the JSON is nested more than {DEPTH_MAX} levels deep"
            ));
        }
        if values > VALUES_MAX {
            return Err(format!("the JSON has more than {VALUES_MAX} values"));
        }
    }
    Ok(())
}

/// What follows the JSON string whose content begins here.
fn after_text(mut rest: &[u8]) -> &[u8] {
    while let Some(found) = memchr::memchr2(b'"', b'\\', rest) {
        match rest.get(found..).unwrap_or_default() {
            [b'"', after @ ..] => return after,
            escape => rest = escape.get(2..).unwrap_or_default(),
        }
    }
    &[]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_count_only_outside_of_strings() {
        let deep = "[".repeat(DEPTH_MAX + 1);
        for (before, is_text) in [
            (r#"""#, true),
            (r#""\""#, true),
            (r#""\\""#, false),
            (r#""a""#, false),
        ] {
            assert_eq!(
                check_shape(format!("{before}{deep}").as_bytes()).is_ok(),
                is_text,
                "{before}"
            );
        }
        assert!(check_shape(br#""\"#).is_ok());
    }
}
