#!/bin/sh
# Runs a command while the machine has a small swap file. This needs root.
set -eu
swap=$(mktemp /var/tmp/manes-swap.XXXXXX)
trap 'swapoff "$swap" 2>/dev/null || true; rm "$swap"' EXIT
trap 'exit 1' INT TERM
dd if=/dev/zero of="$swap" bs=1M count=32 status=none
mkswap "$swap" >/dev/null
swapon "$swap"
"$@"
