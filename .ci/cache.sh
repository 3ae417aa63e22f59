#!/usr/bin/env bash
# Keeps compiled libraries for the next run of `.ci/run` on this machine: `cache.sh save` or `cache.sh restore`.
# The project's own crates are always compiled again, because the files of a new clone are newer than the cache.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
folder=${XDG_CACHE_HOME:-$HOME/.cache}/manes-ci
key=$({ rustc --version; cat Cargo.toml Cargo.lock guests/Cargo.lock justw; } | sha256sum | cut -c 1-16)
archive=$folder/$key.tar

case $1 in
restore)
    if [ -f "$archive" ] && [ "$archive" -ot Cargo.toml ] && ! [ -e target ]; then
        tar --extract --file "$archive"
    fi
    ;;
save)
    if ! [ -f "$archive" ]; then
        mkdir -p "$folder"
        rm -f "$folder"/*.tar
        tar --create --file "$folder/new" --ignore-failed-read target/tools/bin/just \
            {target/debug,target/fuzz/debug,guests/target/{debug,release,wasm32-wasip2/release}}/{.fingerprint,build,deps}
        mv "$folder/new" "$archive"
    fi
    ;;
*) exit 2 ;;
esac
