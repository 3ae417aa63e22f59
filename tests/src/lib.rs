//! Support code of the integration tests.
//!
//! | module | holds |
//! |---|---|
//! | [`host`] | [`TestHost`]: builds a manifest line by line, then starts a host on it |
//! | [`running`] | [`RunningHost`]: sends events, waits for their flows, reads and replays them |
//! | [`view`] | checks of a flow: its only activation, its calls, the values that it reported |
//! | [`components`] | the built fixtures, edited copies of them, and components written as WAT |
//! | [`compile_bombs`] | small components that are expensive to compile |
//! | [`hostile`] | hostile guests, and a measurement of the harm that they do to a host |
//! | [`server`] | [`TestServer`]: an HTTP server on the loopback that can also stall, drop and flood |
//! | [`shared_ledger`] | [`SharedHost`]: a host of a ledger on a real server |
//! | [`pausable_ledger`] | [`PausableLedger`]: a ledger that pauses appends with intents |
//! | [`alone`] | runs a test in its own process |
//! | [`skipped`] | [`skip`]: reports a test that cannot run on this machine |
//! | [`browser`] | [`Browser`]: Chromium with one page |
//! | [`seed`] | [`Seed`]: reproducible randomness |
//! | [`docs`] | reads the documentation, checks its links and renders it |
//! | [`fuzz`] | fuzz targets for manifests, control requests and components |
//! | [`sim`] | a simulated machine that a whole host runs on |
//!
//! Invariant: this code never sleeps for a fixed time. Each wait ends with an event or with a
//! timeout, and the error of the timeout names the missing event.

pub mod alone;
pub mod browser;
pub mod compile_bombs;
pub mod components;
pub mod docs;
pub mod door;
pub mod fuzz;
pub mod host;
pub mod hostile;
pub mod pausable_ledger;
pub mod running;
pub mod seed;
pub mod server;
pub mod shared_ledger;
pub mod sim;
pub mod skipped;
pub mod view;

pub use alone::run_in_own_process;
pub use browser::Browser;
pub use host::TestHost;
pub use pausable_ledger::PausableLedger;
pub use running::{RunningHost, replay, replay_with};
pub use seed::Seed;
pub use server::TestServer;
pub use shared_ledger::SharedHost;
pub use skipped::skip;
