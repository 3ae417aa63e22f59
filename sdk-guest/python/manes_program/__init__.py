"""Builds an existing program: a component with its libraries, and a text with its own files.

Neither the program nor its libraries run outside the sandbox. ``manes._program`` is the part inside.
"""


class Problem(SystemExit):
    """Ends the build with a message that tells the author what to do."""
