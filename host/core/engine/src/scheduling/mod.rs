//! Fair shares of one machine: its cores, its memory, its descriptors, and its turns at models and servers.

pub mod capacity;
mod fair_queue;
pub mod gate;
pub mod lease;
pub mod quota;
pub mod slots;
pub mod threads;
