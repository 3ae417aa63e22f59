# All tasks of the project. `./justw TASK` installs just first if it is missing.

set shell := ["bash", "-euo", "pipefail", "-c"]

# A selection of packages would change the features of libraries, and so compile wasmtime again.
workspace := "--workspace --locked"
# Without the features that only shorten builds, this is the program that `cargo install` builds.
optimised := "--release --workspace --exclude manes-features --locked"
programs := "--bin manes --bin manes-verify"
# The linters check only files that this commit does not have.
lint_since := "c28574e"
# The commit of the last release, from which `soak` upgrades.
released := "97912102"
wasm := "wasm32-wasip2"

# List the tasks.
default:
    @"{{just_executable()}}" --list --unsorted

# An agent with a tricked model pays a bill, and the host is killed in between.
demo:
    examples/desk/demo.sh

# Load a capability into a running host, replace it under load, and replay. NATS_URL puts the ledger on NATS.
hot-load: dev
    for language in zig js; do target/debug/manes setup $language; done
    MANES=target/debug/manes python3 examples/hot-load/demo.py

# Add an agent to a shop on NATS, and kill its host 25 times while orders arrive.
orders: dev
    MANES=target/debug/manes NATS_SERVER="$(python3 tests/nats/server.py --install)" python3 examples/orders/demo.py

# Build the host for development: `target/debug/manes` and `target/debug/manes-verify`.
dev:
    cargo build {{workspace}} {{programs}}

# Build the optimised host and the benchmarks in `target/release`.
build:
    cargo build {{optimised}}

# Run the unit, property, integration and second-verifier tests, except those of tests/long.toml.
test: build-tests
    MANES_TEST_PART=short python3 tests/run.py --all

# Run those long tests of tier 1 that `.ci/run` demands of each commit.
test-gate: build-tests
    MANES_TEST_PART=gate python3 tests/run.py

# Run all tests of tests/long.toml.
test-long: build-tests
    MANES_TEST_PART=long python3 tests/run.py

# It continues where it was interrupted. `--status` only prints on which commit each part has passed.
# Run all tests that `.ci/run` leaves out, or some: `./justw rotation`, or `./justw rotation frameworks long/csv`.
[positional-arguments]
rotation *ARGS:
    source .ci/needs.sh && exec python3 -B .ci/rotation.py "$@"

# Run the tests of the host whose names contain a word: `./justw t routing::backlog`.
[positional-arguments]
t *FILTERS: build-tests
    python3 tests/run.py "$@"

# Run the tests on Linux with the fallbacks that macOS uses.
[positional-arguments]
test-portable *FILTERS: build-tests
    MANES_TEST_PORTABLE=1 python3 tests/run.py "$@"

# Build the host, its tests and their components, without running them.
build-tests:
    tests/build.sh

# Run clippy on the host.
check:
    cargo clippy {{workspace}} --all-targets -- --deny warnings

# Compile `manes-embed` as an application gets it without the default features. The workspace would add features to its libraries.
check-small:
    cargo clippy --locked --package manes-embed --no-default-features -- --deny warnings
    cargo clippy --locked --package manes-embed --no-default-features --features nats -- --deny warnings

# Start a NATS server for shared ledgers on this machine, until Ctrl-C. See docs/cluster.md.
nats:
    python3 tests/nats/server.py

# Start three NATS servers on this machine.
nats-cluster:
    python3 tests/nats/server.py --nodes 3

# Start a NATS server and a service of two partitions on this machine, until Ctrl-C.
partitions: dev
    MANES=target/debug/manes python3 examples/cluster/partitions/start.py

# Write the packages of a release into target/packages: `./justw dist`, or `./justw dist x86_64 macos`.
[positional-arguments]
dist *ARGS:
    python3 host/tools/cli/packages/build.py "$@"

# This needs root on Debian, with mmdebstrap, systemd-container, podman and runc. arm64 also needs a static QEMU 10.
# QEMU 7 runs out of memory, because it keeps data for each page of the address space that a host reserves.
# Install each package from `dist` in a clean system, and use it there.
[positional-arguments]
test-packages *ARGS:
    python3 tests/packages/run.py "$@"

# Follow the tutorial outside the checkout, with the wheel from `dist` and with `cargo install --git`.
test-installed: build-tests setup-languages
    rm -rf target/installed
    python3 -m venv target/installed/wheel
    target/installed/wheel/bin/pip install --quiet --no-index --find-links target/packages manes-cli
    cargo install --git "file://$PWD" --rev "$(git rev-parse HEAD)" --locked --root target/installed/cargo --target-dir target/install manes manes-verify
    for way in wheel cargo; do MANES_TEST_STRICT=1 MANES_TEST_INSTALLED="$PWD/target/installed/$way/bin" python3 tests/run.py the_tutorial_does_what_it_says; done

# Build and test the packages of a release, unless a part of the rotation has not passed on this code.
release: && dist test-packages test-installed
    @python3 -B .ci/rotation.py --status || { echo "a release needs every part to have passed; run \`./justw rotation\`" >&2; exit 1; }

# Add the WebAssembly target to the Rust installation, if it is missing.
setup:
    @rustup target list --installed | grep -qx {{wasm}} || rustup target add {{wasm}}

# Write the bindings of the Rust SDK, after a change in the folder `wit`.
bindings:
    MANES_UPDATE=1 cargo test {{workspace}} --lib the_sdk_has_the_bindings

# Their messages do not have the paths of this machine. A test compares the hashes of their sources.
# Write the components that are a part of `manes`: workflow, role, driver, the HTTP client, the blobstore and the adapter for WASI 0.3.
components: setup
    cd guests && export RUSTFLAGS="--remap-path-prefix=$(dirname "$PWD")=manes --remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}/registry/src=crates" && \
        cargo build --release --locked --target {{wasm}} --target-dir target/portable \
        --package workflow --package role --package driver --package http-client --package blobstore --features workflow/exact-numbers,role/exact-numbers && \
        cargo build --release --locked --target {{wasm}} --target-dir target/portable --package wasi3-adapter --package wasi3-front
    host/tools/build/store-components.sh guests/target/portable/{{wasm}}/release

# Build the agents and capabilities as components.
guests: setup
    cd guests && cargo build --release --locked --target {{wasm}}

# Build all components, including those for the tests.
fixtures: setup
    cd guests && cargo build --release --locked --workspace --target {{wasm}}

# Run an application with a host inside: examples/embed.
embed: setup
    cd guests && cargo build --release --locked --target {{wasm}} --package cashier --package small-discount --package large-discount
    cargo build {{workspace}} --bin embed-example
    target/debug/embed-example

# Ask a question about a CSV file: `./justw csv`, or `./justw csv "QUESTION" FILE.csv`.
[positional-arguments]
csv *ARGS: dev guests
    python3 examples/csv-analysis/demo.py "$@"

# Run the unit tests of the guests as native code.
test-guests:
    cd guests && cargo test --locked --workspace

# Run the unit tests of the interpreters for the code of models.
test-interpreters:
    cd host/tools/build/interpreters && PYTHONPATH=../../../../sdk-guest/python python3 -B -m unittest --quiet && node --test

# This needs micromamba. The short tests run the same tests on the machine's Python.
# Run the unit tests of the Python SDK on the sandbox's version of Python.
test-sandbox-python:
    [ -x target/python/bin/python ] || micromamba create --yes --quiet --prefix "$PWD/target/python" --channel conda-forge python=3.14 pip
    target/python/bin/python -m pip install --quiet numpy==2.4.6 pytest==9.0.2 wasmtime==51.0.0
    cd sdk-guest/python && ../../target/python/bin/python -B -m pytest --quiet -p no:cacheprovider

# Check and test the alert rules. Without `promtool`, this unpacks it from Debian's package.
check-alerts:
    command -v promtool || [ -x target/prometheus/usr/bin/promtool ] || (mkdir -p target/prometheus && cd target/prometheus && apt-get download prometheus && dpkg --extract prometheus_*.deb .)
    PATH="$PATH:target/prometheus/usr/bin" promtool check config examples/monitoring/prometheus.yml
    PATH="$PATH:target/prometheus/usr/bin" promtool test rules tests/alerts.yml

# Test the script of the rotation.
test-ci:
    python3 -B .ci/test_rotation.py --quiet

# Run the unit tests of the second verifier.
test-verifier:
    cd tests/verifier && python3 -m unittest --quiet

# It adds a swap file for a moment, and lets the kernel compact all memory of the machine.
# Check that no instance finds memory of another one. This needs root.
test-fresh-memory:
    cargo build {{workspace}} {{programs}} --tests
    MANES_TEST_COMPACTION=1 tests/with-swap.sh python3 tests/run.py fresh_memory::

# Measure how many attacks of the AgentDojo benchmark succeed under rules for tools.
agentdojo: build setup-agentdojo
    target/agentdojo/bin/python tests/agentdojo/run.py

[private]
setup-agentdojo:
    python3 -m venv target/agentdojo
    target/agentdojo/bin/pip install --quiet agentdojo==0.1.35

# Validate the requests to models against the types of the Python SDKs of OpenAI, Anthropic, Google and Ollama.
check-providers: dev
    python3 -m venv target/providers
    target/providers/bin/pip install --quiet --requirement tests/providers/requirements.txt
    MANES_HOME="$PWD/target/languages" target/providers/bin/python tests/providers/check.py target/debug/manes

# The libraries are installed in target/frameworks. tests/frameworks/README.md has the options.
# Run unchanged programs on common libraries as agents: `./justw frameworks`, or `./justw frameworks python/openai`.
[positional-arguments]
frameworks *ARGS: dev setup
    python3 tests/frameworks/run.py "$@"

# Measure these programs: build time, size, speed, memory and growth of the ledger.
[positional-arguments]
bench-frameworks *ARGS: build setup
    python3 tests/frameworks/run.py --measure --manes target/release/manes "$@"

# Beside an older Node.js, install version 22 into target/node with micromamba.
[private]
node-22:
    [ -x target/node/bin/node ] || node -e 'process.exit(+(parseInt(process.versions.node) < 22))' || \
        micromamba create --yes --quiet --prefix "$PWD/target/node" --channel conda-forge nodejs=22

# Run the official conformance suite for MCP.
mcp-conformance: dev guests node-22
    npm install --silent --no-save --prefix target/mcp-conformance @modelcontextprotocol/conformance@0.1.16
    PATH="$PWD/target/node/bin:$PATH" python3 tests/mcp/conformance/run.py target/mcp-conformance

# Install the compilers of other languages for the tests, and build a Python component without the SDK.
setup-languages: dev
    for language in python js go zig; do MANES_HOME=target/languages target/debug/manes setup $language; done
    # The first build compiles the libraries of C and C++, which takes longer than a test may take.
    for language in c cpp; do tests/languages/first-build.sh $language; done
    python3 -m venv target/languages/venv
    target/languages/venv/bin/pip install --quiet componentize-py==0.25.1 numpy==2.4.6 pytest==9.0.2 wasmtime==51.0.0 boto3==1.45.11 botocore==1.45.11
    target/languages/venv/bin/componentize-py -d wit/agent.wit -w agent componentize -p tests/languages/python app -o target/languages/python.wasm

# Generate the reference pages, check all links, and build the manual with mdBook in target/docs.
docs:
    cargo build {{workspace}} --bin manes --bin docs
    target/debug/manes reference docs
    target/debug/docs
    docs/build.sh

# Install everything that the tests need, except the compilers of `setup-languages`. This needs root on Debian.
setup-tests: && setup-browser setup-clients
    .ci/setup.sh

# Install the accessibility checks for the tests of the dashboard. These tests also need Chromium.
setup-browser:
    npm install --silent --no-save --prefix target/axe axe-core@4.10.3

# Install the official clients with which the tests use the front door, and schemathesis. This needs Node.js.
setup-clients:
    python3 -m venv target/clients
    target/clients/bin/pip install --quiet openai==3.76.1 mcp==2.4.1 schemathesis==4.32.5 langgraph-sdk==0.4.17
    npm install --silent --no-save --prefix target/clients openai@6.49.0 @ag-ui/client@1.0.5 @modelcontextprotocol/sdk@1.32.3
    npm install --silent --no-save --prefix target/front-ends ai@7.1.5 @ai-sdk/react@4.0.192 @ai-sdk/openai@4.0.133 \
        @langchain/langgraph-sdk@1.17.0 @langchain/core@1.5.1 react@19.3.1 react-dom@19.3.1 esbuild@0.28.2 playwright-core@1.66.1

# This needs Debian's nginx and Chromium. tests/front-ends/run.mjs has the options.
# Hold conversations through unchanged clients: `./justw front-ends`, or `./justw front-ends useChat`.
front-ends PATTERN=".": dev setup-clients
    node --test-reporter=spec --test-name-pattern={{quote(PATTERN)}} tests/front-ends/run.mjs

# Take the pictures of the documentation. This needs Chromium.
screenshots: build dev guests
    python3 examples/desk/demo.py > /dev/null
    target/release/screenshots target/demo/desk '.rule b.bad' docs/images/dashboard.png
    # This refund waits for a person: exit code 6.
    rm -rf target/demo/refund
    target/release/manes --manifest examples/refund/manes.toml --ledger target/demo/refund run refund '{"order":"A8","amount":1200}' || [ $? = 6 ]
    MANES_LEDGER=$PWD/target/demo/refund target/release/screenshots examples/refund .step.waiting docs/images/workflow.png

# Install the linters for other languages than Rust, except shellcheck, which comes from the system.
setup-lint:
    python3 -m venv target/lint
    target/lint/bin/pip install --quiet ruff==0.17.8 mypy==2.5.0
    npm install --silent --no-save --prefix target/lint oxlint@1.99.0 typescript@7.1.2 @types/node@20.19.43

# Check the formatting and run all lints. This needs Node.js and shellcheck.
lint: check check-small lint-new
    cargo fmt --all --check
    cd guests && cargo fmt --all --check && cargo clippy {{workspace}} --all-targets -- --deny warnings
    cd fuzz && cargo fmt --all --check && cargo clippy {{workspace}} --no-default-features --target-dir ../target/fuzz -- --deny warnings

# Lint the new files in Python, JavaScript, TypeScript, shell and Go, and check their types.
lint-new: setup-lint dev
    MANES_HOME=target/lint target/debug/manes setup go
    PATH="$PWD/target/lint/bin:$PATH" python3 .ci/test_lint.py --quiet
    PATH="$PWD/target/lint/bin:$PATH" python3 .ci/lint.py {{lint_since}}

# anydoc needs version 8 of zip. Manes reads entries into memory, so it extracts nothing, and it builds zip without AES and the old methods.
unused_in_zip := "0367 0368 0369 0429 0545 0546 0547 0548"

# Look up the locked crates in the RustSec database of advisories. This needs access to GitHub.
advisories:
    [ -x target/tools/bin/cargo-audit ] || cargo install cargo-audit --version 0.23.0 --locked --debug --quiet --root target/tools
    for lock in Cargo.lock guests/Cargo.lock; do target/tools/bin/cargo-audit audit --file $lock $(printf -- '--ignore RUSTSEC-2026-%s ' {{unused_in_zip}}); done

# Measure a host with hostile guests: `./justw hostile`, or `./justw hostile --alone NAME…`.
[positional-arguments]
hostile *ARGS: build fixtures
    target/release/hostile "$@"

# Each figure stands beside a reference that was measured in the same run.
# Measure the speed of a host: `./justw bench`, or `./justw bench --json FILE`.
[positional-arguments]
bench *ARGS: build fixtures
    target/release/bench "$@"

# Measure the figures of docs/benchmarks.md with the package from `dist`: `./justw figures`, or `./justw figures core chat`.
[positional-arguments]
figures *NAMES: build fixtures setup-tests setup-languages setup-core-peers setup-agentdojo setup-chat-peers
    python3 -m venv target/documents
    target/documents/bin/pip install --quiet onnxruntime "tokenizers<1" huggingface_hub
    python3 tests/figures.py "$@"

# Restate comes from its makers' npm package, without its install scripts.
[private]
setup-core-peers: node-22
    python3 tests/nats/server.py --install
    npm install --silent --no-save --ignore-scripts --prefix target/restate @restatedev/restate-server@1.8.1 @restatedev/restate-sdk@1.17.2

# Restate always looks for updates, so it gets no network.
# Compare an event with one in Restate, and a request with one in wasmtime alone: `./justw bench-core`, or `./justw bench-core growth`.
[positional-arguments]
bench-core *ARGS: build fixtures setup-tests setup-core-peers
    PATH="$PWD/target/node/bin:$PATH" bwrap --unshare-net --dev-bind / / python3 tests/core/bench.py "$@"

# Compare a call of outside code with a call of an MCP program, and measure the pool of processes.
bench-outside: build setup-clients
    MANES_HOME=target/languages target/release/manes setup python
    MANES_HOME="$PWD/target/languages" target/clients/bin/python tests/outside/bench.py target/release/manes

# Compare a command in a workspace of 10,000 and of 100,000 files with the same command in bash.
bench-workspace: build
    python3 tests/workspace/bench.py target/release/manes

# Measure a ledger that several hosts share. This starts a NATS server on loopback.
bench-nats: build fixtures
    target/release/bench --nats
    MANES_HOME=target/languages target/release/manes setup python
    python3 tests/cluster/bench.py target/release/manes
    python3 tests/cluster/bench_partitions.py target/release/manes

# Measure agents in each language: size, build time, speed, memory. Also checks 50 replays for each.
[positional-arguments]
bench-languages *ARGS: build setup-languages
    python3 tests/languages/load.py --home target/languages --table "$@"

# The other frameworks are installed in target/compare and target/compare-chat.
# Run the same work with other agent frameworks: `./justw compare`, `./justw compare --only conversations` or `./justw compare --rows time,thread`.
[positional-arguments]
compare *ARGS: build fixtures setup-chat-peers
    python3 -m venv target/compare
    target/compare/bin/pip install --quiet --requirement tests/compare/requirements.txt
    MANES_HOME=target/languages target/release/manes setup python
    MANES_HOME=target/languages target/release/manes setup js
    target/compare/bin/python tests/compare/compare.py "$@"

[private]
setup-chat-peers:
    python3 -m venv target/compare-chat
    target/compare-chat/bin/pip install --quiet --requirement tests/compare/chat/requirements.txt
    npm install --silent --no-save --prefix target/compare-chat/node @ai-sdk/openai@4.0.133 @langchain/core@1.5.1 @langchain/langgraph@1.7.5 @langchain/openai@1.8.5 ai@7.1.5 zod@4.6.7

# Record turns of a role and of a LangGraph program, and check that `manes eval` finds a planted change.
traffic TURNS="1000": build
    python3 -m venv target/compare
    target/compare/bin/pip install --quiet --requirement tests/compare/requirements.txt
    MANES_HOME=target/languages target/release/manes setup python
    for kind in role graph; do MANES_HOME="$PWD/target/languages" target/compare/bin/python tests/traffic/run.py target/release/manes $kind {{TURNS}}; done

# The other frameworks are installed in target/compare-teams.
# Run the example teams with other agent frameworks, and kill them during a refund: `./justw compare-teams --rounds 1`.
[positional-arguments]
compare-teams *ARGS: build guests
    for framework in langgraph crewai autogen; do \
        python3 -m venv target/compare-teams/$framework && \
        target/compare-teams/$framework/bin/pip install --quiet --requirement tests/compare/teams/$framework/requirements.txt || exit 1; \
    done
    python3 tests/compare/teams/run.py "$@"

# Build the last release from the history of this repository, in target/releases.
build-released:
    mkdir -p target/releases/{{released}}
    git archive {{released}} | tar --extract --directory target/releases/{{released}}
    cd target/releases/{{released}} && CARGO_INCREMENTAL=0 cargo build {{workspace}} --bin manes

# Run one day of the bad week on three partitions: `./justw week-partitions`, or `./justw week-partitions --seed 7`.
[positional-arguments]
week-partitions *ARGS: dev setup-clients
    target/clients/bin/python tests/week/run.py target/debug/manes --hosts 4 --partitions 3 --rule "$@"

# Run a bad week on the optimised host: `./justw week --hosts 3 --seed 7`. tests/week/run.py has the options.
[positional-arguments]
week *ARGS: build
    target/clients/bin/python tests/week/run.py target/release/manes --days 7 --outage 180 "$@"

# Upgrade two hosts of the last release under load.
rolling-upgrade: build build-released
    python3 tests/cluster/upgrade.py target/release/manes target/releases/{{released}}

# Run the parts of the rotation that need an optimised host: more seeds, more killed hosts, a 100 MB file, bad weeks.
soak: (rotation "--again" "soak")

[private]
build-soak: build fixtures setup-tests setup-languages
    cargo test {{optimised}} --test all --test sim --no-run

[private]
soak-tests FILTER:
    MANES_SOAK=1 cargo nextest run {{optimised}} --test all --test sim --profile soak --no-capture --filterset {{quote(FILTER)}}

# To fuzz only some targets, add their names: `./justw fuzz 600 receipt`.
# Fuzz the parsers of untrusted input, SECONDS per target: `./justw fuzz 600`.
[positional-arguments]
fuzz SECONDS="10" *TARGETS: build-fuzz
    target/release/fuzz "$@"

[private]
build-fuzz: build fixtures
    [ -x target/tools/bin/cargo-fuzz ] || cargo install cargo-fuzz --version 0.13.2 --locked --debug --quiet --root target/tools
    target/tools/bin/cargo-fuzz fuzz build --fuzz-dir fuzz --sanitizer none --target-dir target/fuzz
    cargo build --manifest-path fuzz/Cargo.toml --package smith --release --locked --target-dir target/fuzz
