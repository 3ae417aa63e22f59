//! Goal: every command does what its help promises, for people and for programs.
//!
//! Method: each test runs the built binary in its own process, as a user does. It works on a
//! [`desk::Desk`]: a temporary folder with its own manifest, ledger, data and home. [`cmd::Cmd`]
//! runs the binary with piped output and a deadline. After each run it checks the rules for all
//! commands: no colours in a pipe, no panic, a documented exit code. A test that waits polls an
//! observable condition until a deadline.

mod backup;
mod case_rules;
mod cases;
pub(crate) mod cmd;
mod compact;
mod compile;
mod control;
mod daily;
mod debugging;
pub(crate) mod desk;
mod eval;
mod follow;
mod grants;
mod habits;
mod help;
mod helper;
mod ids;
mod keys;
pub(crate) mod killed;
mod lasting;
mod manifest;
mod misspelt;
mod new_from;
mod patterns;
mod private;
mod project;
pub(crate) mod proofs;
mod replay;
mod replay_edits;
mod run;
mod show;
mod steer;
pub(crate) mod system;
mod tampered;
mod terminal;
mod time_limit;
mod unreadable;
mod up;
mod watch;
