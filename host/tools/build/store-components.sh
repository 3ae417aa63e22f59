#!/usr/bin/env bash
# Copies the components that are a part of `manes` from a folder of cargo, and lists the hashes of their sources.
# `just components` runs this script in the root of the repository.
set -euo pipefail
built=$1
files=(guests/Cargo.toml guests/Cargo.lock)
for name in workflow role driver http_client blobstore wasi3_adapter wasi3_front; do
    stored=host/tools/build/${name/_/-}.wasm
    [[ $name != wasi3_* ]] || stored=host/core/engine/${name/_//}.wasm
    cp "$built/$name.wasm" "$stored"
    files+=("$stored")
    # Cargo lists the sources of a component in the format of make, without the manifests of their crates.
    # shellcheck disable=SC2162 # A backslash in this format protects a space in a path.
    read -a rule <"$built/$name.d"
    for source in "${rule[@]:1}"; do
        files+=("$source")
        if [[ $source == */src/lib.rs ]]; then
            files+=("${source%src/lib.rs}Cargo.toml")
        fi
    done
done
realpath --relative-to . "${files[@]}" | LC_ALL=C sort --unique | xargs -d '\n' sha256sum >host/tools/build/components.sha256
