"""Runs an existing program in the project's own Python. ``native.md`` beside this SDK has the contract with the host.

``main`` loads the libraries, ``parent`` forks, and ``turn`` hands the event to ``manes._program``.
"""

from manes_native import interfaces

# The SDK looks for its host when it is imported.
interfaces.install()
