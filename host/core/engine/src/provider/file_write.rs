//! The question that a provider answers before each write to a file: is the write still needed?

use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use serde_json::Value as Json;

/// A write to a file or a folder that is about to be made.
#[derive(Debug)]
pub struct FileWrite<'a> {
    pub function: &'a FunctionId,
    /// The number of the call. Returned handles carry it.
    pub number: u64,
    pub args: &'a [Value],
    /// The equal write that was announced before.
    pub earlier: Option<EarlierWrite>,
    /// True if the guest follows the record of that write. Otherwise it does its whole work again, on the present files.
    pub follows: bool,
}

#[derive(Debug)]
pub struct EarlierWrite {
    /// The leaf hash of its record.
    pub leaf: Digest,
    /// What [`Inspection::Make`] has noted for it.
    pub noted: Option<Json>,
    pub state: WriteState,
}

#[derive(Debug, Clone, PartialEq)]
pub enum WriteState {
    /// It has succeeded, with this outcome.
    Made(Value),
    /// It has returned an error.
    Failed,
    /// It has no outcome.
    Doubtful,
    /// A person has said that it took effect.
    Confirmed,
    /// A person has said that it has to be made again.
    Repeat,
}

#[derive(Debug)]
pub enum Inspection {
    /// The write has to be made. Its intent keeps this description of the files.
    Make(Option<Json>),
    /// It has taken effect before, and the guest gets this outcome.
    Done(Value),
    /// The files do not tell, for this reason. A person has to decide about the write with the record `about`.
    Unknown { why: &'static str, about: Digest },
}
