#!/usr/bin/env bash
# Prints the languages whose template projects a run of `.ci/run` leaves out: `resting-languages.sh COMMIT`.
# COMMIT has passed before. A language rests only if its sources are the same as there, and one of them always has its turn.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
passed=$1
languages=(go c cpp zig)
turn=$(($(git rev-list --count HEAD) % ${#languages[@]}))
common=(wit host/build tests/tests/all/languages Cargo.lock)

git cat-file -e "$passed^{commit}" 2>/dev/null || exit 0
for language in "${languages[@]}"; do
    # The SDKs for C++ and Zig build on the one for C.
    sources=("sdk-guest/$language" sdk-guest/c "${common[@]}")
    if [ "$language" != "${languages[turn]}" ] && git diff --quiet "$passed" -- "${sources[@]}"; then
        echo "$language"
    fi
done
