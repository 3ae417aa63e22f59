//! The provider behind `manes:native/process`. It is a part of its agent: no grant names it, and no stub replaces it.

use super::{BoxFuture, GuestContext};
use crate::abort::AbortReason;
use crate::content::native::BuiltProgram;
use crate::limits::Limits;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::diff::Difference;
use std::fmt::Debug;
use std::sync::Arc;

/// Runs the native program of one agent.
pub trait ProgramHost: Send + Sync + Debug {
    /// The turn of one attempt. Its program may belong to an earlier deployment of the agent.
    fn turn(
        &self,
        program: (Digest, Arc<BuiltProgram>),
        limits: &Limits,
        guest: &GuestContext,
    ) -> Box<dyn ProgramTurn>;
}

/// A native program during one attempt. Dropping it ends all its processes.
pub trait ProgramTurn: Send + Debug {
    /// Performs a call. A dropped `exchange` has sent its answers, and has lost no message.
    fn call<'a>(
        &'a mut self,
        function: &'a str,
        args: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Value>, AbortReason>>;

    /// Learns of a call that the record has answered.
    fn recall(&mut self, function: &str, args: &[Value], outcome: Option<&Value>);

    /// Learns that the last request changes something, or needs an approval.
    fn note_effect(&mut self);

    /// Makes sure that a process runs, and that it has made all requests so far.
    fn catch_up(&mut self) -> BoxFuture<'_, Result<(), AbortReason>>;

    /// Ends the process, and tries whether another one would catch up.
    fn rehearse(&mut self) -> BoxFuture<'_, Result<(), AbortReason>>;

    /// Runs a process against the whole record, and returns its first difference.
    fn replay(&mut self) -> BoxFuture<'_, Result<Option<Difference>, AbortReason>>;
}
