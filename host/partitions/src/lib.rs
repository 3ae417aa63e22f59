//! One service on several shared ledgers. Each ledger is a *partition* with its own leader, and each user belongs to one of them.

mod call;
mod layout;
mod member;
mod merge;
mod message;
mod peers;
mod reach;
mod rules;
