//! The interface between searches and the models that turn texts into vectors.

use crate::provider::{BoxFuture, GuestContext};
use crate::shared::spending::CallCost;
use manes_format::ids::Digest;
use std::fmt::Debug;
use std::time::Duration;

/// An embedding model.
pub trait Embedder: Send + Sync + Debug {
    /// The NAME of its section `[model.NAME]`.
    fn name(&self) -> &str;

    /// Only vectors of models with the same identity can be compared.
    fn identity(&self) -> Digest;

    /// The cost of this many tokens.
    fn cost(&self, tokens: u64) -> CallCost;

    /// Returns a vector for each text, or fails within `patience`. Either way, it adds what its requests have used to `tokens`.
    fn embed<'a>(
        &'a self,
        texts: &'a [String],
        guest: &'a GuestContext,
        patience: Duration,
        tokens: &'a mut u64,
    ) -> BoxFuture<'a, Result<Vec<Vec<f32>>, EmbedError>>;
}

/// Why there are no vectors.
#[derive(Debug)]
pub struct EmbedError {
    pub reason: String,
    /// True if the server has refused this request, and may accept fewer or other texts.
    pub is_refusal: bool,
}
