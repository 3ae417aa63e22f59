"""A chat for the terminal, with its conversation in a list and a log in SQLite."""

import json
import sqlite3

from openai import OpenAI

CITY = {"type": "object", "properties": {"city": {"type": "string"}}}
TOOLS = [{"type": "function", "function": {"name": "weather", "parameters": CITY}}]


def main():
    client, messages = OpenAI(), []
    log = sqlite3.connect("log.db")
    log.execute("create table if not exists said (text)")
    while True:
        messages.append({"role": "user", "content": (text := input("You: "))})
        with log:
            log.execute("insert into said values (?)", [text])
        assert len(log.execute("select * from said").fetchall()) == len(messages) // 4 + 1
        while True:
            reply = client.chat.completions.create(model="gpt-5", messages=messages, tools=TOOLS).choices[0].message
            messages.append(reply)
            if not reply.tool_calls:
                break
            for call in reply.tool_calls:
                city = json.loads(call.function.arguments)["city"]
                messages.append({"role": "tool", "tool_call_id": call.id, "content": f"sunny in {city}"})
        print(reply.content)


if __name__ == "__main__":
    main()
