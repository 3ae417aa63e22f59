#!/usr/bin/env bash
# Builds the manual in target/docs. Installs mdBook into target/tools if the machine has none.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
PATH=$PWD/target/tools/bin:$PATH
command -v mdbook >/dev/null || cargo install mdbook --version 0.5.2 --locked --debug --root target/tools

# Pages link to examples and source files, so the book has the layout of the repository.
# It is built from a copy, because mdBook would otherwise copy all of target.
book=target/book
rm -rf "$book"
mkdir -p "$book/src"
git ls-files -z --cached --others --exclude-standard |
    tar --create --null --ignore-failed-read --files-from - | tar --extract --directory "$book/src"
cp docs/book.toml "$book"
# mdBook expects the summary at the top. Code blocks lose the attributes that only tests read.
sed -e 's|](|](docs/|' -e 's|docs/\.\./||' docs/SUMMARY.md >"$book/src/SUMMARY.md"
find "$book/src" -name '*.md' -exec sed -i -E 's/^(`{3}[a-z]+) .*/\1/' {} +
mdbook build "$book"
