//! Workflows: steps that agents, tools and people perform.
//!
//! The manifest declares a workflow as a list of steps, see [`Step`]. The component `workflow` executes it with [`run`]. This
//! crate does no I/O, so the host checks and draws the same steps that the component executes.

/// Implements serde for types that are texts in the manifest.
macro_rules! as_text {
    ($($ty:ty),*) => {$(
        impl serde::Serialize for $ty {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $ty {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text: String = serde::Deserialize::deserialize(deserializer)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    )*};
}
use as_text;

mod answers;
mod check;
mod checked;
mod condition;
mod correction;
mod draw;
mod lost;
mod note;
mod order;
mod part;
mod performer;
mod plan;
mod recipient;
mod review;
mod run;
mod running;
mod shape;
mod step;
mod stop;
mod sum;
mod take;
mod target;
mod team;
#[cfg(test)]
mod tests;
mod undo;

pub use condition::Test;
pub use draw::{DrawnStep, arrange, draw};
pub use manes_policy::marks::{ANSWER_LOST, CHANGED, CONFIRMED, RETURNED};
pub use note::{STEP_NOTE, StepNote, StepOutcome};
pub use performer::{Change, Performer, TaskEvent};
pub use recipient::{Peer, Recipient};
pub use review::Fault;
pub use run::run;
pub use shape::{AnswerShape, SimpleShape, Words};
pub use step::{Names, Period, Rounds, Step, Stop, Workflow};
pub use take::{Outcome, Take};
pub use target::Target;
pub use team::Team;
