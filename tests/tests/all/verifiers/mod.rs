//! Goal: two verifiers that share no code agree on every ledger folder. They are Rust's
//! [`manes_verify::audit`] and the Python one in `tests/verifier`. The folders are intact ones,
//! manipulated ones, and the golden ones of every released format.
//!
//! Method: the built binary records flows into a small ledger, with a large body, two artifacts and
//! three starts. Each case is a copy of this ledger with one change. Both verifiers check all cases
//! of a test, the Python one in a single process. The test asserts the verdict of both, and their
//! reports must be equal where they accept. Without `python3` the Rust verdicts are still asserted,
//! and the test is listed as skipped.

mod cases;
pub(crate) mod check;
mod frames;
mod golden;
mod sample;
mod single;
pub(crate) mod tamper;
