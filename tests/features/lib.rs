//! Only the manifest of this crate matters. Nothing depends on it, so it affects neither the packages nor `cargo install`.
