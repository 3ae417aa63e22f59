#!/usr/bin/env bash
# Installs the programs that the tests use. Missing system packages need root on Debian.
set -euo pipefail

has_packages() {
    for program in bwrap chromium curl docker-registry shellcheck pg_ctlcluster /usr/sbin/nginx; do
        command -v "$program" || return 1
    done
}

if ! has_packages; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends bubblewrap chromium curl docker-registry nginx postgresql shellcheck
fi >/dev/null
# Without nextest, a test has no time limit of its own.
command -v cargo-nextest >/dev/null || cargo install cargo-nextest --version 0.9.143 --locked --debug --quiet
