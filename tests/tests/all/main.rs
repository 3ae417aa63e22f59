//! The integration tests. They are one binary, so that wasmtime is linked only once.
//!
//! The header of each module states its goal and method. All modules drive hosts through
//! [`manes_tests::TestHost`] or the built `manes` binary. Components come from `guests/`, which
//! `just test` builds first.

mod api;
mod architecture;
mod attempts;
mod bad_week;
mod builtin_capability;
mod call_path;
mod capabilities;
mod cli;
mod compaction;
mod comparisons;
#[path = "../../../host/core/ledger/src/conformance.rs"]
mod conformance;
mod conversations;
mod csv;
mod dashboard;
mod divergence;
mod docs;
mod embed;
mod files;
#[cfg(target_os = "linux")]
mod fresh_memory;
mod front_door;
mod fuzz;
mod hostile;
mod http;
mod languages;
mod leaks;
mod limits;
mod memory;
mod models;
mod native;
mod other_hosts;
mod own;
mod packages;
mod partitions;
mod programs;
mod quality;
mod recovery;
mod replay;
mod resume;
mod roles;
mod router_snapshot;
mod routing;
mod rules;
mod schedules;
mod schema;
mod shared;
mod skills;
mod tasks;
mod telemetry;
mod tools;
mod upgrade;
mod users;
mod verifiers;
mod waiting;
mod witnesses;
mod workers;
mod workflows;
mod workspaces;
