#!/usr/bin/env bash
# Keeps results for the next run of `.ci/run` on this machine. A run without them only takes longer.
#
#   cache.sh restore           unpacks everything into a clone that was not built yet
#   cache.sh save-libraries    keeps what cargo has compiled
#   cache.sh save-tests        keeps the compiled components and the seeds of the tests
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
folder=${XDG_CACHE_HOME:-$HOME/.cache}/manes-ci
digest() { sha256sum | cut -c 1-16; }

# cargo decides which libraries still fit, so one changed dependency does not discard the others.
libraries=$folder/$({ rustc --version; cat justw; } | digest).tar
# Libraries of former dependencies accumulate. An archive above this size is ignored, so the next one starts afresh.
libraries_max=16G
# The times of the sources from which the project's own crates were compiled. Only a clone of the same tree finds them.
times=target/times/$(git rev-parse 'HEAD^{tree}')
# The host finds compiled code by the hash of the component and of its own settings.
tests=$folder/tests/tests.tar

# Writes an archive of those paths that exist, with conditions for `find` after `--`. It replaces the archives in its folder.
keep() {
    local file=$1 place=${1%/*} paths=()
    shift
    while [ "$1" != -- ]; do
        if [ -e "$1" ]; then paths+=("$1"); fi
        shift
    done
    shift
    if [ ${#paths[@]} -gt 0 ]; then
        mkdir -p "$place"
        find "${paths[@]}" "$@" -print0 | tar --create --file "$place/new" --no-recursion --null --files-from - ||
            { rm -f "$place/new"; return 1; }
        rm -f "$place"/*.tar
        mv "$place/new" "$file"
    fi
}

# Unpacks an archive unless a path exists. A damaged archive leaves nothing behind.
unpack() {
    local file=$1 path=$2
    if [ -f "$file" ] && ! [ -e "$path" ] && ! tar --extract --file "$file"; then
        rm -rf "$file" "${@:2}"
    fi
}

is_clean() { [ -z "$(git status --porcelain)" ]; }

# cargo does not notice that a crate has moved, so a file that compiles its folder into the code keeps its new time.
note_times() {
    rm -rf "${times%/*}"
    if is_clean; then
        mkdir -p "${times%/*}"
        git -c core.quotePath=false ls-tree -r -t --name-only HEAD |
            grep -vxF -f <(git grep -lE 'env!\("CARGO_(MANIFEST|TARGET_TMPDIR|BIN_EXE)') |
            xargs -d '\n' stat --format '%.9Y %n' >"$times"
    fi
}

restore_times() {
    if [ -f "$times" ] && is_clean; then
        while read -r time path; do touch --no-dereference --date "@$time" "$path"; done <"$times"
        touch "$times.restored"
    fi
}

case $1 in
restore)
    # cargo compiles the project's own crates again only if the files of the clone are newer than the archive.
    if [ "$libraries" -ot Cargo.toml ] && ! [ -e target ] && ! [ -e guests/target ] &&
        [ -n "$(find "$libraries" -size "-$libraries_max" 2>/dev/null)" ]; then
        unpack "$libraries" target guests/target
        restore_times
    fi
    unpack "$tests" target/tests target/tmp
    ;;
save-libraries)
    # The archive already comes from this tree.
    if [ -f "$times.restored" ]; then exit; fi
    note_times
    echo "${CARGO_INCREMENTAL:-0}" >target/incremental
    keep "$libraries" target/tools/bin/just "$times" target/incremental \
        {target/debug,target/fuzz/debug,guests/target/{debug,release,wasm32-wasip2/release}}/{.fingerprint,build,deps} --
    ;;
save-tests) keep "$tests" target/tests/compiled* target/tmp/seeds -- ;;
*) exit 2 ;;
esac
