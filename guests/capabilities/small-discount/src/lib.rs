//! A capability that takes a tenth off a price. It needs no SDK.
#![cfg(target_arch = "wasm32")]

#[allow(missing_docs, clippy::all, unreachable_pub, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({ path: "../../../examples/embed/till.wit", world: "discount" });
}

struct Discount;

impl bindings::exports::shop::till::discounts::Guest for Discount {
    fn apply(cents: u32) -> u32 {
        cents - cents / 10
    }
}

bindings::export!(Discount with_types_in bindings);
