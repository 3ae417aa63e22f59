//! HTTP requests.
//!
//! The line `http = ["GET api.example.com/"]` in the agent's section grants requests. `manes build` links the client
//! into the component, if the manifest has `source`.
//!
//! ```
//! use manes_sdk::{http, prelude::*, testing};
//!
//! struct Weather;
//! impl Agent for Weather {
//!     type Input = String;
//!     const INFO: Info = Info::new("weather", "0.1.0", "Reports the weather");
//!     fn handle(city: String, _event: &Event) -> Handled {
//!         let answer = http::get(&format!("https://weather.example/{city}"))?;
//!         emit("weather.reported", &answer.text())
//!     }
//! }
//!
//! http::client::mock::send(|request| {
//!     assert_eq!(request.url, "https://weather.example/Oslo");
//!     Ok(http::Response { status: 200, headers: Vec::new(), body: b"rain".to_vec() })
//! });
//! let drafts = testing::run::<Weather>(&testing::event("weather.asked", "Oslo")).unwrap();
//! assert_eq!(testing::json(&drafts[0]), "rain");
//! ```

use crate::calls::Pending;
use crate::{Failure, reject, retry};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::bindings::http::manes::http::client::{Error, Request, Response};

crate::imports! {
    /// The function of `manes:http/client`, with a mock for tests.
    pub mod client = crate::bindings::http::manes::http::client, "manes:http/client" {
        /// Sends a request.
        pub fn send(request: &Request) -> Result<Response, Error>;
    }
}

/// Delay before the next attempt if the server does not answer.
const RETRY_MS: u32 = 5_000;

/// Sends a request and waits for the whole answer. The status of the answer can be an error such as 404.
///
/// # Errors
/// See [`Error`]. It converts into a [`Failure`], so `?` ends the handler.
pub fn send(request: &Request) -> Result<Response, Error> {
    client::send(request)
}

/// Sends a GET request.
///
/// # Errors
/// See [`send`].
pub fn get(url: &str) -> Result<Response, Error> {
    send(&Request::new("GET", url))
}

/// Starts [`send`], and does not wait for the answer. See [`calls`](crate::calls).
pub fn start(request: &Request) -> Pending<Result<Response, Error>> {
    #[cfg(target_arch = "wasm32")]
    {
        use crate::bindings::calls::manes::calls::http_calls;
        Pending::started(http_calls::start(request), http_calls::finish)
    }
    #[cfg(not(target_arch = "wasm32"))]
    Pending::ended(send(request))
}

impl Request {
    /// A request without headers and body.
    #[must_use]
    pub fn new(method: &str, url: &str) -> Self {
        Self {
            method: method.to_owned(),
            url: url.to_owned(),
            headers: Vec::new(),
            body: Vec::new(),
        }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a body in JSON, and its content type.
    ///
    /// # Errors
    /// The value has no JSON form.
    pub fn json<T: Serialize + ?Sized>(mut self, value: &T) -> Result<Self, Failure> {
        let body = serde_json::to_vec(value);
        self.body = body.map_err(|error| {
            reject(format!(
                "cannot write the body for {} as JSON: {error}",
                self.url
            ))
        })?;
        Ok(self.header("content-type", "application/json"))
    }
}

impl Response {
    /// The body as text. Invalid characters are replaced.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The body as a value of this type.
    ///
    /// # Errors
    /// The body is not JSON, or does not match the type.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        serde_json::from_slice(&self.body)
            .map_err(|error| reject(format!("the answer does not match: {error}")))
    }

    /// The value of a header. `name` has only lowercase letters.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Denied(why) | Error::Invalid(why) => reject(why),
            Error::Unavailable(why) => retry(why, RETRY_MS),
        }
    }
}
