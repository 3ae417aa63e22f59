"""Runs existing programs, which expect an operating system, in a component.

``snapshot`` imports the libraries of a program while the component is built. ``exports`` gets the
program's own files in each activation, and ``entry`` calls its function. The other modules stand
in for what a component lacks. The package ``manes_program`` drives the build from outside.
"""
