//! Test cases: files with events, with stubs for everything outside the host, and with the expected results.

mod case;
mod evaluator;
mod expected;
mod fit;
mod lasting;
mod people;
mod play;
mod record;
mod score;
mod secrets;
mod stand_in;
mod stub_network;
mod transcript;
mod verdict;
mod write;

pub use case::TestCase;
pub use evaluator::{EvaluatedCase, Evaluator};
pub use play::CaseRunner;
pub use record::forms;
pub use score::CaseScore;
pub use transcript::DiffLine;
pub use verdict::{CaseStatus, CaseVerdict};
