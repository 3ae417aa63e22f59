//! Limits a confined program and its children to a list of TCP addresses.
//!
//! A seccomp filter hands `socket` and `connect` to a [`Broker`] in the host. The broker creates
//! each socket, shares it with the program, and connects it to a checked copy of the address.
//! It also stands in for the name server, and knows only the allowed names.
//!
//! The caller must keep the program from other processes (`ptrace`, `pidfd_getfd`, `/proc`) and
//! from pairs of datagram sockets, and must not let it inherit a network socket.

#![cfg(target_os = "linux")]

mod address;
mod broker;
mod calls;
mod dns;
mod filter;
mod kernel;
mod policy;
mod private;
mod program;
mod sockets;
mod workers;

pub use address::Address;
pub use broker::Broker;
pub use policy::Resolver;
pub use private::PrivateNetwork;
