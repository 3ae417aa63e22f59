#!/usr/bin/env bash
# Builds the host and the components of this example, and runs the demo.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
grep -qx wasm32-wasip2 < <(rustup target list --installed) || rustup target add wasm32-wasip2
cargo build --workspace --locked --no-default-features --bin manes --bin manes-verify
(cd guests && cargo build --release --locked --target wasm32-wasip2 --package desk --package files --package bank)
python3 examples/desk/demo.py
