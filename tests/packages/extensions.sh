#!/bin/sh
# extensions.sh PACKAGES EMPTY_FOLDER: runs an agent with all prebuilt Python extensions, without any compiler.
set -eux
cp "$(dirname "$0")/extensions_agent.py" "$2/agent.py"
cd "$2"
python3 -m venv .venv
.venv/bin/pip install --quiet --no-index --find-links "$1" manes-cli manes-python-extensions
.venv/bin/pip install --quiet --find-links "$1" 'manes-python-extensions[pinned]'
: > model.toml
cat > manes.toml <<'END'
[model.default]
uses = "script:model.toml"

[agent.compare]
source = "agent.py"
function = "compare"
subscribe = ["compare"]
END

manes() {
    MANES_HOME="$PWD/.home" PATH="$PWD/.venv/bin" .venv/bin/manes "$@"
}
manes setup python
manes run compare "$(.venv/bin/python agent.py)" | grep 'the same results on wasi'
test ! -e .home/python-extensions
