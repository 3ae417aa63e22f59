"""The confined process that runs the code which ``outside`` names, in the project's own Python.

``manes_program.own.process`` packs these files with that code, and with the parts of the SDK that
they import. The host sends one call at a time.
"""
