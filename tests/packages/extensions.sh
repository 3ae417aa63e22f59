#!/bin/sh
# extensions.sh PACKAGES EMPTY_FOLDER: runs an agent with all prebuilt Python extensions, without any compiler.
set -eux
tests=$(realpath "$(dirname "$0")")
cp "$tests/extensions_agent.py" "$2/agent.py"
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

# A graph finds its interpreter and all machine code in the package.
.venv/bin/pip install --quiet --constraint "$tests/../frameworks/python/requirements.txt" langgraph
cat > agent.py <<'END'
from langgraph.graph import MessagesState, StateGraph

compare = StateGraph(MessagesState).add_node("a", lambda state: {"messages": [("ai", "a graph")]})
compare = compare.add_edge("__start__", "a").compile()
END
rm -r .home/cache.functions .home/python-interpreters
manes run compare Hello | grep 'a graph'
test ! -e .home/cache.functions
test ! -e .home/python-interpreters/compiled/modules
