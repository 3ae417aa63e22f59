//! Tests of the format through the public API: golden ledger, vectors, receipts, and properties of
//! the codecs.
//!
//! Goal: a change to any byte of the format fails a test. Method: all data is built from fixed
//! seeds with the crate's public functions, and compared with files in the repository. `UPDATE=1`
//! rewrites these files.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test stops at what it did not expect"
)]

mod chain;
mod golden;
mod properties;
mod receipts;
mod rules;
mod sample;
mod vectors;

use std::path::{Path, PathBuf};

/// Returns a path in the repository.
fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../..")
        .join(path)
}

/// Compares a file in the repository with the output of the code, or rewrites it.
fn same_or_update(path: &Path, expected: &[u8]) {
    if std::env::var_os("UPDATE").is_some() {
        std::fs::create_dir_all(path.parent().expect("a file has a folder"))
            .expect("folder can be made");
        std::fs::write(path, expected).expect("file can be written");
    }
    let found = std::fs::read(path).unwrap_or_default();
    let name = path.display();
    assert!(
        found == expected,
        "{name} differs from the output of the code; set UPDATE=1 to rewrite it"
    );
}
