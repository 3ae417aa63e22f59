"""Plans the rules for a program's own tools, and its division by ``outside``. ``plan`` is the start."""
