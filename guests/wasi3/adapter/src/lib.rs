//! WASI 0.3 on top of WASI 0.2, inside the sandbox. Only the answer of `poll` wakes a task, so the record decides their order.
#![cfg(target_family = "wasm")]

#[allow(missing_docs, clippy::all, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({
        path: ["../../../host/core/engine/wit", "../wit"],
        world: "manes:wasi3/adapter",
        generate_all,
    });
}

mod base;
mod body;
mod convert;
mod fields;
mod messages;
mod reactor;
mod steering;

/// The most bytes in one recorded call.
const CHUNK_BYTES: usize = 64 << 10;

struct Adapter;
bindings::export!(Adapter with_types_in bindings);
