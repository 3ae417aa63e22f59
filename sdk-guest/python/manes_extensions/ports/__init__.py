"""Modules in Python that take the place of an extension. They run in the sandbox."""
