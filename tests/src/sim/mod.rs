//! A simulated machine for a whole host. The simulation controls the disk, the clock, randomness,
//! the network and the order in which tasks run. One seed always gives the same run, byte for byte.
//!
//! | module | simulates |
//! |---|---|
//! | [`disk`] | a disk that can lose, tear and reorder unsynced writes, fail, and fill up |
//! | [`world`] | a clock that jumps, randomness, and a network with one slow and unreliable server |
//! | [`machine`] | the points at which the machine is cut off |
//! | [`cuttable_ledger`] | the points that belong to the ledger |
//! | `jobs` | events and the clients that submit them |
//! | [`run`] | several lives of a host in a row, each on the disk of the previous one |
//! | `shared` | two machines whose hosts share a ledger |
//! | `check` | the checks between two lives and at the end |

mod check;
pub mod cuttable_ledger;
pub mod disk;
pub mod erasure;
mod jobs;
pub mod machine;
pub mod run;
mod shared;
pub mod world;

pub use disk::{DiskOperation, OmittedSync, SimDisk};
pub use machine::{CutPoint, Machine};
pub use run::{Interruption, SimOutcome, SimPlan, boot, boot_with, open, providers, simulate};
pub use shared::{SharedMachines, place};
pub use world::{SimNet, system};
