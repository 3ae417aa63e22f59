//! An agent that prices an order. It cannot tell which of its imports is native code, and which is a component.
#![cfg(target_arch = "wasm32")]

#[allow(missing_docs, clippy::all, unreachable_pub, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({ path: "../../../examples/embed/till.wit", world: "cashier" });
}

use bindings::shop::till::{discounts, prices};
use manes_sdk::prelude::*;

/// Prices the item in an event.
pub struct Cashier;

impl Agent for Cashier {
    type Input = String;
    const INFO: Info = Info::new("cashier", "0.1.0", "Prices an order")
        .subscribes(&["order.placed"])
        .publishes(&["order.priced"]);

    fn handle(item: String, _event: &Event) -> Handled {
        let cents = prices::price(&item).map_err(reject)?;
        emit("order.priced", &discounts::apply(cents))
    }
}

manes_sdk::agent!(Cashier);
