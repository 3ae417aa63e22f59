//! Requests to models in the format of a provider, for settings that [`models`](crate::models) does not have.
//!
//! ```
//! use manes_sdk::relay::{self, Format, Request};
//! use serde_json::json;
//!
//! # relay::host::mock::send(|_| Ok("{}".to_owned()));
//! let body = json!({ "messages": [{ "role": "user", "content": "Why?" }], "seed": 7 });
//! let answer = relay::start(&Request::new("default", Format::Chat, &body)).finish()?;
//! # assert_eq!(answer, "{}");
//! # Ok::<(), manes_sdk::models::Error>(())
//! ```

use crate::bindings::calls::manes::calls::relay_calls;
use crate::calls::Pending;
use crate::models::Error;

pub use relay_calls::{Format, Request};

#[cfg(target_arch = "wasm32")]
fn send(request: &Request) -> Result<String, Error> {
    relay_calls::finish(relay_calls::start(request))
}

crate::imports! {
    /// A request that waits. In a native test, its mock also answers [`start`] and [`stream`].
    pub mod host = crate::relay, "manes:calls/relay-calls" {
        /// Returns the body of the answer.
        pub fn send(request: &Request) -> Result<String, Error>;
    }
}

impl Request {
    /// A request to a model of the manifest.
    #[must_use]
    pub fn new(model: &str, format: Format, body: &serde_json::Value) -> Self {
        Self {
            model: model.to_owned(),
            format,
            betas: String::new(),
            body: body.to_string(),
        }
    }
}

/// Starts a request, whose result is the body of the answer. For [`first`](crate::calls::first), a streamed answer has ended
/// with its first text.
pub fn start(request: &Request) -> Pending<Result<String, Error>> {
    #[cfg(target_arch = "wasm32")]
    return Pending::started(relay_calls::start(request), relay_calls::finish);
    #[cfg(not(target_arch = "wasm32"))]
    Pending::ended(host::send(request))
}

/// Sends a request with `"stream": true`. `on_piece` gets whole server-sent events while they arrive.
///
/// # Errors
/// The request has no answer, or the answer has broken off.
pub fn stream(request: &Request, mut on_piece: impl FnMut(&str)) -> Result<(), Error> {
    #[cfg(target_arch = "wasm32")]
    let rest = {
        let id = relay_calls::start(request);
        while let Some(piece) = relay_calls::read(id) {
            on_piece(&piece);
        }
        relay_calls::finish(id)
    };
    #[cfg(not(target_arch = "wasm32"))]
    let rest = host::send(request);
    rest.map(|rest| on_piece(&rest))
}
