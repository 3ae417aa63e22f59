//! Every limit stops an attempt that exceeds it, names the manifest line that raises it, and
//! affects no other agent.
//!
//! Goal: a hostile or careless guest is stopped by the limit that it exceeds, with the status of
//! that limit. The same script passes after the printed line is added to the manifest. Other agents
//! continue meanwhile, and memory is released. Method: [`each`] applies the printed lines until the
//! script is done, for every field of `Limits`. [`neighbours`] checks the order of records, not
//! clocks. [`defects`] makes the host itself fail. [`memory`] measures a separate process.

mod defects;
mod each;
mod idle;
mod memory;
mod neighbours;
