#!/usr/bin/env bash
# Keeps compiled libraries for the next run of `.ci/run` on this machine: `cache.sh save` or `cache.sh restore`.
# The project's own crates are always compiled again, because the files of a new clone are newer than the cache.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
folder=${XDG_CACHE_HOME:-$HOME/.cache}/manes-ci
key=$({ rustc --version; cat Cargo.toml Cargo.lock guests/Cargo.lock justw; } | sha256sum | cut -c 1-16)
archive=$folder/$key.tar
# Python's native extensions depend on their versions and their recipes, and not on the libraries of the host.
extensions_key=$(cat tests/frameworks/python/requirements.txt sdk-guest/python/manes_extensions/{*.py,include/*} | sha256sum | cut -c 1-16)
extensions=$folder/python-extensions/$extensions_key.tar

# Writes an archive of files, unless it exists. It replaces the other archives in its folder.
keep() {
    local file=$1 place=${1%/*}
    shift
    if ! [ -f "$file" ]; then
        mkdir -p "$place"
        rm -f "$place"/*.tar
        tar --create --file "$place/new" --ignore-failed-read "$@"
        mv "$place/new" "$file"
    fi
}

case $1 in
restore)
    if [ -f "$archive" ] && [ "$archive" -ot Cargo.toml ] && ! [ -e target ]; then
        tar --extract --file "$archive"
    fi
    if [ -f "$extensions" ] && ! [ -e target/languages/python-extensions ]; then
        tar --extract --file "$extensions"
    fi
    ;;
save)
    keep "$archive" target/tools/bin/just \
        {target/debug,target/fuzz/debug,guests/target/{debug,release,wasm32-wasip2/release}}/{.fingerprint,build,deps}
    keep "$extensions" target/languages/python-extensions
    ;;
*) exit 2 ;;
esac
