//! What a process does on NATS: it shares a ledger, and stands by or leads.

pub(crate) mod health;
pub(crate) mod outcomes;
pub(crate) mod peers;
pub(crate) mod shared;
pub(crate) mod standby;
