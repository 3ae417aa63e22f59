#!/bin/sh
# Uses an installed `manes` as a new user does. Fails if a result is wrong.
set -eux
cd "$(mktemp -d)"
manes new letters --pattern review
cd letters
manes run write "The sea" | grep "The sea is salt water"
manes replay "$(manes flows | cut -c 1-8 | tail -n 1)" | grep "^identical"
manes-verify .manes/ledger
# Launchers have to pass on the exit code.
code=0
manes flow ffffffff || code=$?
[ "$code" = 2 ]
