"""The program of an agent with `command`. Its arguments are that command, which inherits the input and the output."""

import subprocess
import sys

if __name__ == "__main__":
    try:
        sys.exit(subprocess.run(sys.argv[1:], check=False).returncode)
    except OSError as error:
        sys.exit(f"cannot start {sys.argv[1]}: {error.strerror}")
