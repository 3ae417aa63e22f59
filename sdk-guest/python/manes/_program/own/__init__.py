"""The program's own tools as ``own/NAME``, and the stand-ins for code that runs outside.

The build (``manes_program.own``) plans ``edits`` of the program's files, and ``setup`` applies them
when a file is imported. The outside process (``manes_outside``) gets a copy of ``edits``,
``crossing``, ``typed`` and ``errors``, so these use only the standard library of Python 3.10.
"""
