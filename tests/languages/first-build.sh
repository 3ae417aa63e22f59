#!/bin/sh
# Builds a new project in a language, so that later builds find the compiled libraries in the cache.
set -eu
export MANES_HOME="$PWD/target/languages"
project=target/languages/first-$1
rm -rf "$project"
target/debug/manes new "$project" --lang "$1"
target/debug/manes --manifest "$project/manes.toml" build
