//! The records of calls: their bodies, and what a later attempt or another reader learns from them.

pub mod bodies;
pub mod calls;
pub mod ends;
pub mod kept;
pub mod model_call;
pub mod prior_calls;
pub mod prior_writes;
pub mod served;
pub mod writes;
