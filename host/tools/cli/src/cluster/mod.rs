//! What a process does on NATS: it shares a ledger, stands by or leads, and exchanges events with other programs.

mod cloud_events;
pub(crate) mod health;
pub(crate) mod nats_events;
pub(crate) mod outcomes;
pub(crate) mod peers;
pub(crate) mod shared;
pub(crate) mod standby;
