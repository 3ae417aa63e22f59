#!/usr/bin/env bash
# Builds the host, its tests and their components.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
grep -qx wasm32-wasip2 < <(rustup target list --installed) || rustup target add wasm32-wasip2
(cd guests && cargo build --release --locked --workspace --target wasm32-wasip2)
cargo build --workspace --locked --bin manes --bin manes-verify --bin embed-example --tests
