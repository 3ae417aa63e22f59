"""Tests the mock with the providers' own Python SDKs, which validate each answer and each event against their types."""

import unittest
from typing import Any

import anthropic
import openai
from mock_server import Scene, serving
from pydantic import BaseModel

ASKED: Any = [{"role": "user", "content": "What is the weather in Oslo?"}]
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
FUNCTION = {"name": "weather", "parameters": SCHEMA}


class Report(BaseModel):
    city: str
    degrees: int


class MockTest(unittest.TestCase):
    def setUp(self) -> None:
        mock = self.enterContext(serving("key"))
        self.scene = mock.scene = Scene(delay_s=0, spread_s=0, limit_every=0)
        options: Any = {"api_key": "key", "max_retries": 0, "_strict_response_validation": True}
        self.openai = self.enterContext(openai.OpenAI(base_url=f"{mock.origin}/v1", **options))
        self.anthropic = self.enterContext(anthropic.Anthropic(base_url=mock.origin, **options))

    def assert_final(self, text: str) -> None:
        self.assertIn("sunny", text)
        self.assertEqual(text, self.scene.exchanges[-1].answer.text)

    def test_chat(self) -> None:
        def streamed(**request: Any) -> Any:
            with self.openai.chat.completions.stream(**request, stream_options={"include_usage": True}) as stream:
                return stream.get_final_completion()

        request: Any = {"model": "m", "tools": [{"type": "function", "function": FUNCTION}]}
        for ask in (self.openai.chat.completions.create, streamed):
            message = ask(**request, messages=ASKED).choices[0].message
            self.assertEqual(message.tool_calls[0].function.arguments, '{"city": "Oslo"}')
            result = {"role": "tool", "tool_call_id": message.tool_calls[0].id, "content": "sunny"}
            self.assert_final(ask(**request, messages=[*ASKED, message, result]).choices[0].message.content)

    def test_responses(self) -> None:
        def streamed(**request: Any) -> Any:
            return list(self.openai.responses.create(**request, stream=True))[-1].response

        request: Any = {"model": "m", "tools": [{"type": "function"} | FUNCTION]}
        for ask in (self.openai.responses.create, streamed):
            [call] = ask(**request, input=ASKED).output
            self.assertEqual(call.arguments, '{"city": "Oslo"}')
            result = {"type": "function_call_output", "call_id": call.call_id, "output": "sunny"}
            for item in (call, {"type": "item_reference", "id": call.id}):
                self.assert_final(ask(**request, input=[*ASKED, item, result]).output_text)

    def test_messages(self) -> None:
        def streamed(**request: Any) -> Any:
            with self.anthropic.messages.stream(**request) as stream:
                return stream.get_final_message()

        request: Any = {"model": "m", "max_tokens": 99, "tools": [{"name": "weather", "input_schema": SCHEMA}]}
        for ask in (self.anthropic.messages.create, streamed):
            [call] = ask(**request, messages=ASKED).content
            self.assertEqual(call.input, {"city": "Oslo"})
            result = {"type": "tool_result", "tool_use_id": call.id, "content": "sunny"}
            turns = [{"role": "assistant", "content": [call]}, {"role": "user", "content": [result]}]
            self.assert_final(ask(**request, messages=ASKED + turns).content[0].text)

    def test_answers_follow_a_schema(self) -> None:
        chat = self.openai.chat.completions.parse(model="m", messages=ASKED, response_format=Report)
        response = self.openai.responses.parse(model="m", input=ASKED, text_format=Report)
        message = self.anthropic.messages.parse(model="m", max_tokens=99, messages=ASKED, output_format=Report)
        for report in (chat.choices[0].message.parsed, response.output_parsed, message.parsed_output):
            self.assertIsInstance(report, Report)

    def test_tool_choice_counts(self) -> None:
        tools: Any = [{"type": "function", "name": name, "parameters": SCHEMA} for name in ("time", "weather")]
        for choice, tool in [("auto", "weather"), ("none", None), ({"type": "function", "name": "time"}, "time")]:
            [item] = self.openai.responses.create(model="m", input=ASKED, tools=tools, tool_choice=choice).output
            self.assertEqual(getattr(item, "name", None), tool)

    def test_wrong_requests_are_refused(self) -> None:
        mistakes = {
            "Unknown parameter": {"max_output_tokens": 1},
            "only allowed with": {"tool_choice": "auto"},
            "No tool call found": {"messages": [*ASKED, {"role": "tool", "tool_call_id": "c", "content": "x"}]},
            "does not match": {"tools": [{"type": "function", "function": {"name": "sky/weather"}}]},
            "additionalProperties": {"tools": [{"type": "function", "function": FUNCTION | {"strict": True}}]},
        }
        for message, fields in mistakes.items():
            with self.assertRaisesRegex(openai.BadRequestError, message):
                self.openai.chat.completions.create(model="m", messages=ASKED, extra_body=fields)
        with self.assertRaises(openai.AuthenticationError):
            self.openai.with_options(api_key="other").responses.create(model="m", input=ASKED)


if __name__ == "__main__":
    unittest.main()
