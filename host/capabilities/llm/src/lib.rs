//! Language models as a capability: the interface `manes:llm/chat`.
//!
//! | module | responsibility |
//! |---|---|
//! | `provider` | answers the calls of agents |
//! | `model` | one model: retries, fallbacks and time limits |
//! | `model::cost` | prices, and the tokens that a budget leaves to an answer |
//! | `model::embeddings` | embeddings that a guest asks for, and the retries of all embeddings |
//! | `embedder` | a model that turns texts into vectors |
//! | `endpoint` | one request to a server |
//! | `service` | the providers that `uses` can name |
//! | `dialect`, `concession` | the details in which servers of one format differ |
//! | `prompt`, `names`, `schema` | a request in the form that servers accept |
//! | `files`, `fitting` | attachments, and what a conversation loses if its server refuses it |
//! | `formats` | the wire format of each provider |
//! | `frames`, `received`, `calls`, `listener` | an answer while it arrives |
//! | `relay` | requests and answers in the formats of providers, for existing programs |
//! | `error` | why a request has failed |
//! | `breaker` | stops requests to a server that fails again and again |
//! | `script` | a model that answers from a file |
//! | `answer` | checks answers against a JSON schema |
//! | `local` | finds a model server on this machine |
//! | `setup` | creates the models that a manifest defines |
//! | `legacy` | turns that earlier versions have stored |
//! | `types` | the types of `wit/llm/llm.wit` |
//!
//! Invariant: a credential is only in `endpoint`. Errors and notes go through
//! [`SecretValue::removed_from`](manes_manifest::SecretValue::removed_from).

mod answer;
mod breaker;
mod calls;
mod concession;
mod dialect;
mod embedder;
mod endpoint;
mod error;
mod files;
mod fitting;
mod formats;
mod frames;
mod legacy;
mod listener;
mod local;
mod model;
mod names;
mod prompt;
mod provider;
mod received;
mod relay;
mod schema;
mod script;
mod service;
mod setup;
mod types;

pub use embedder::EmbedderFactory;
pub use relay::{GuestFormat, Judge, JudgedReply, Next, Question, StreamMode, briefing, has_mark};
pub use setup::ModelFactory;

/// Settings for property tests that give the same cases in each run.
#[cfg(test)]
fn seeded() -> proptest::test_runner::Config {
    proptest::test_runner::Config {
        cases: 2_000,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..proptest::test_runner::Config::default()
    }
}
