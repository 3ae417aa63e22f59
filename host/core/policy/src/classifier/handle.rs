//! The facts of handles.
//!
//! Only handles that carry authority or a destination have facts. A `pollable` or `fields` has
//! none. A handle without facts can never be mistaken for an allowed one.

use super::facts::{CallFacts, FileAccess};
use super::http::request_facts_of;
use manes_format::value::Value;

/// A parsed part of a call, or the reason why it was refused.
pub type RequestPart<T> = Result<T, &'static str>;

/// The parts of an `outgoing-request` that its setters have set so far. Each part is parsed when it
/// is set, so that the stored text is short even if the guest sends long text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestFacts {
    /// In upper case.
    pub method: RequestPart<String>,
    /// `http` or `https`.
    pub scheme: RequestPart<String>,
    /// Host in normal form, and the port if the guest set one.
    pub authority: RequestPart<(String, Option<u16>)>,
    /// Normalised path, with the unchanged query.
    pub path: RequestPart<String>,
}

/// The facts of a handle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HandleFacts {
    /// An `outgoing-request` that is not sent yet.
    Request(RequestFacts),
    /// Any handle that belongs to the response of a sent request.
    Response {
        /// The facts of the request.
        request: CallFacts,
    },
    /// A `descriptor`.
    Descriptor {
        /// Name of the preopened directory inside the guest.
        directory: String,
        /// Normalised path in this directory; empty for the directory itself.
        path: String,
    },
    /// An `input-stream` or `directory-entry-stream`.
    Input {
        /// The source of the stream; [`CallFacts::Base`] for standard input.
        from: CallFacts,
    },
    /// An `output-stream`.
    Output {
        /// The target of the stream; [`CallFacts::Base`] for the log and for the bodies of requests.
        to: CallFacts,
    },
}

impl HandleFacts {
    /// These facts as a value. It replaces the handle where the arguments of two attempts are
    /// compared.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let (case, facts) = match self {
            Self::Request(request) => ("request", request_facts_of(request)),
            Self::Response { request: of } => ("response", of.clone()),
            Self::Descriptor { directory, path } => {
                let file = CallFacts::File {
                    directory: directory.clone(),
                    path: path.clone(),
                    access: FileAccess::Read,
                };
                ("descriptor", file)
            }
            Self::Input { from } => ("input", from.clone()),
            Self::Output { to } => ("output", to.clone()),
        };
        Value::Variant(case.to_owned(), Some(Box::new(facts.to_value())))
    }
}
