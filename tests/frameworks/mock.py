"""Starts the mock model on loopback, and prints the `url` for a section `[model.NAME]`."""

import argparse
import contextlib

from mock_server import Mock, Scene


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    option = parser.add_argument
    option("--port", type=int, default=0, help="by default, any free port")
    option("--key", help="the only credential that is accepted")
    option("--delay", type=float, default=Scene.delay_s, metavar="SECONDS", help="the pause before an answer")
    option("--limit-every", type=int, default=Scene.limit_every, metavar="N", help="0 turns the rate limit off")
    option("--words", type=int, default=Scene.words, metavar="N", help="the length of a text")
    option("--verbose", action="store_true", help="print requests and refusals")
    arguments = parser.parse_args()
    with Mock(arguments.port, arguments.key, arguments.verbose) as mock, contextlib.suppress(KeyboardInterrupt):
        mock.scene = Scene(delay_s=arguments.delay, limit_every=arguments.limit_every, words=arguments.words)
        print(f"{mock.origin}/v1", flush=True)
        mock.serve_forever()


if __name__ == "__main__":
    main()
