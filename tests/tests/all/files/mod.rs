//! Files: an agent can read or write, as granted, below a granted directory and nowhere else.
//!
//! Goal: with a read grant no operation changes the disk. No path leads out of the directory. An
//! agent cannot put another folder in the place of a granted one. Recorded reads replay after the
//! files are deleted. Method: the `script` fixture uses Rust's own `std::fs`, and the folder is
//! compared with its earlier state.

mod escapes;
mod granted;
mod repeats;
mod rights;
