"""What to do about code that the sandbox cannot run. The host replaces NAME with the agent's name."""

NATIVE = "run the whole program in your own Python by adding the line `[agent.NAME.native]` to the end of the manifest"
