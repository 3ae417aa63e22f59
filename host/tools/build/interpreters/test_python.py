"""Run in this folder: PYTHONPATH=../../../../sdk-guest/python python3 -B -m unittest"""

import json
import unittest
from unittest import mock

import python as interpreter
from manes import Denied, Failed, log, tools

LONG = "long/" + "x" * 70
GRANTED = ["shop/echo", "my-shop/get.order", "a/same", "b/same", LONG]
RESULTS = [
    ("json.dumps(sum(json.loads('[1.5, 33.3333333333333333]')))", "34.833333333333336"),
    ("from decimal import Decimal\ntools.echo(n=Decimal(10) / 3)", "{'n': 3.3333333333333335}"),
    ("tools.echo(n=[1e18, 1.2345678901e17, 0.50000000000000000001])", "{'n': [1e+18, 1.2345678901e+17, 0.5]}"),
    ("tools.echo(id=7123456789012345678, n=0.1 + 0.2)", "{'id': 7123456789012345678, 'n': 0.30000000000000004}"),
    ("json.loads('[123456789012345.01, 0.10000000000000001, 0.0]')", "[Decimal('123456789012345.01'), 0.1, 0.0]"),
    ("print('a', end='')\n1 + 1", "a\n2"),
    ("x = 1", "(no output; print what you need)"),
    ("```python\n    x = 2\n    x * 3\n```", "6"),
    ("try:\n    return 1\nexcept:\n    return 2", "1"),
    ("def f():\n    return 3\nif __name__ == '__main__':\n    print(f())\n    sys.exit(0)\nprint(4)", "3"),
    ("from dataclasses import dataclass\n@dataclass\nclass A:\n    x: 'int'\nA(1)", "A(x=1)"),
    ("datetime.datetime.strptime('3 May 2024', '%d %b %Y').date()", "2024-05-03"),
    ("time.sleep(9999)\nawait asyncio.sleep(9999)\n(await tools.shop__echo(n=1))['n']", "1"),
    ("async def f():\n    return await asyncio.gather(tools.shop.echo(n=1))\nasyncio.run(f())", "[{'n': 1}]"),
    ("async def f():\n    return await asyncio.create_task(tools.echo(n=1))\nf()", "{'n': 1}"),
    ("asyncio.get_event_loop().run_until_complete(asyncio.to_thread(abs, -1))", "1"),
    ("from tools import shop__echo, ToolError\nshop__echo({'n': datetime.date(2024, 5, 3)})", "{'n': '2024-05-03'}"),
    ("try:\n    tools.bank__pay()\nexcept ToolError as error:\n    print(error.code)", "denied"),
]
ERRORS = [
    ("tools.echo(id=[float(7123456789012345678)])", "lost digits"),
    ("tools.echo(n=-123456789012345.01)", "lost digits"),
    ("tools.echo(n=json.loads('123456789012345.01'))", "would lose digits"),
    ("import os\nos.environ['TZ'] = 'Asia/Tokyo'", "no time zones"),
    ("import calendar\ncalendar.LocaleTextCalendar(locale='de_DE').formatmonth(2026, 3)", "only the locale C"),
    ("print(1)\ndef f():\n    json.loads('')\nf()", r"^1\nJSONDecodeError: .*\n  line 3: json.loads\(''\)$"),
    ("```py\nx = = 1\n```", r"^SyntaxError: invalid syntax\n  line 2: x = = 1$"),
    ("await tools.bank.pay()", r"^ToolError: bank/pay: denied: no grant\n  line 1"),
    ("tools.same()", r'several tools; you have tools\["a/same"\], tools\["b/same"\]\n'),
    ("tools.echo(1)", "name the arguments"),
    ("import absent", "standard modules such as .* statistics"),
    ("sys.exit(2)", "^SystemExit: 2"),
    ("await asyncio.Event().wait()", "all tasks wait"),
]


def python(code: str) -> str:
    """Puts the output before the result, as the host does."""
    printed: list[str] = []
    with mock.patch.object(log, "trace", printed.append):
        try:
            printed.append(interpreter.python(code))
        except Failed as error:
            raise Failed(f"{''.join(printed)}{error}") from None
    return "".join(printed).removesuffix("\n")


def call(name: str, arguments: dict[str, object]) -> tools.Output:
    if name not in GRANTED:
        raise Denied("no grant")
    return tools.Output(json.dumps(arguments) if name == "shop/echo" else name, arguments.get("data"))


class Snippets(unittest.TestCase):
    def setUp(self) -> None:
        self.available = mock.Mock(return_value=[tools.Tool(name, "", {}) for name in GRANTED])
        self.enterContext(mock.patch.multiple(tools, available=self.available, call=call))

    def test_results(self) -> None:
        for code, expected in RESULTS:
            with self.subTest(code):
                self.assertEqual(python(code), expected)

    def test_errors(self) -> None:
        for code, expected in ERRORS:
            with self.subTest(code), self.assertRaisesRegex(Failed, expected):
                python(code)

    def test_tools_are_listed_once_and_only_to_find_a_name(self) -> None:
        self.assertEqual(python("tools['a/same'](data=[1])"), "[1]")
        self.available.assert_not_called()
        code = f"print(tools.my_shop__get_order(), tools.long__{'x' * 49}_0123abcd())"
        self.assertEqual(python(code), f"my-shop/get.order {LONG}")
        self.available.assert_called_once()

    def test_each_snippet_gets_a_new_seed(self) -> None:
        code = "print(random.random())\nrandom.seed(1)"
        self.assertEqual(len({python(code) for _ in range(3)}), 3)
