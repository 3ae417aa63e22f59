//! Fuzz targets for inputs that only the runtime reads: manifests, requests, components.
//!
//! They are functions, like the targets of [`manes_fuzz`]. They do not run under libFuzzer, because
//! instrumenting wasmtime for it would take very long. Instead, [`Mutator`] changes the seeds at
//! random, without coverage feedback.

mod component;
mod control;
mod door;
mod manifest;
mod mutator;

pub use manes_fuzz::Target;
pub use mutator::Mutator;

/// The targets of this module.
pub const TARGETS: [Target; 7] = [
    Target {
        name: "body",
        check: door::check_body,
        seeds: door::bodies,
    },
    Target {
        name: "cursor",
        check: door::check_cursor,
        seeds: door::cursors,
    },
    Target {
        name: "delivery",
        check: door::check_delivery,
        seeds: door::deliveries,
    },
    Target {
        name: "chat",
        check: door::check_chat,
        seeds: door::chats,
    },
    Target {
        name: "manifest",
        check: manifest::check,
        seeds: manifest::seeds,
    },
    Target {
        name: "control",
        check: control::check,
        seeds: control::seeds,
    },
    Target {
        name: "component",
        check: component::check,
        seeds: component::seeds,
    },
];
