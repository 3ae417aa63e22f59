//! The call classifier: it finds out what a call touches, from its arguments and the outcomes of
//! earlier calls.
//!
//! One HTTP GET takes about twenty calls, and the call with the effect is `handle([6])`. A policy
//! on raw arguments could not check it. The classifier therefore tracks each handle: method,
//! authority and path of a request; directory and path of a file; source or target of a stream. The
//! result is a [`Classification`]: the effect of the call and the facts for the policy.
//!
//! Invariants:
//! * **Pure.** The same calls give the same facts, live and in replay.
//! * **No guesses.** Input without a single clear reading (an authority that two parsers would
//!   split differently, a path with `..`, an unknown handle) becomes [`CallFacts::Refused`], which no
//!   grant matches. A function without an entry is a write.
//! * **Every function has an entry.** A test walks the WIT of WASI 0.2 and of the Manes interfaces.
//!   [`has_entry`] returns false for every function without an entry.
//!
//! The entries of each WASI package are in one file. `authority`, `target` and `path` contain the
//! three parsers that the other modules depend on. Grants are read with the same parsers, so that
//! both sides of a comparison have the same normal form.

mod authority;
mod body;
mod call;
mod calls;
mod cli;
mod clocks;
mod drafts;
mod facts;
mod filesystem;
mod handle;
mod http;
mod io;
mod json;
mod manes;
mod memory;
mod native;
mod overrides;
mod path;
mod random;
mod relay;
mod sockets;
mod target;
mod tasks;
mod tools;
mod track;

#[cfg(test)]
mod coverage;
#[cfg(test)]
mod script;

pub(crate) use authority::{UrlHost, host_of, port_of};
pub use body::body_fields;
pub(crate) use body::{form_fields, nested_fields};
pub use calls::{REQUESTS, url_parts};
pub use drafts::Drafts;
pub use facts::{CallFacts, Classification, Effect, FileAccess, Sending};
pub(crate) use facts::{excerpt, origin};
pub use handle::{HandleFacts, RequestFacts, RequestPart};
pub use http::{STAND_IN, request_facts};
pub use json::is_unambiguous;
pub(crate) use json::json_or_text;
pub use memory::{MEMORY, SCHEDULES};
pub use native::PROCESS;
pub(crate) use overrides::USUAL_METHODS;
pub use overrides::{is_method_field, is_safe, overriding_methods, writing_method};
pub(crate) use relay::extras;
pub use relay::{FurtherFormat, JUDGED_FIELD, TOKEN_LIMITS, camel_case, effect_at_provider};
pub use target::{ENCODED_SLASH, normal_path};
pub(crate) use target::{method_of, path_of};
pub use tasks::{PEERS, PROOFS, TASKS};
pub use tools::{DEFAULT_MODEL, MODELS, RELAY, TOOLS};
pub use track::{CallClassifier, has_entry};
