"""Overlaps calls. The servers are in tests/tests/all/languages/overlap.rs."""

import asyncio

from manes import Agent, Denied, config, emit, http, models, tools

agent = Agent("overlap", publishes=["overlap.done"])


async def page(path: str, delay: float = 0) -> str:
    await asyncio.sleep(delay)
    return (await http.get_async(f"{config('web')}/{path}")).text()


async def tool(name: str) -> str:
    try:
        return (await tools.call_async(name, {"group": "all"})).text
    except Denied:
        return "denied"


@agent.on("overlap.all")
async def everything():
    calls = tool("a/meet"), models.ask_async("default", "all"), page("all"), page("all", 0.02), tool("b/secret")
    return emit("overlap.done", await asyncio.gather(*calls))


@agent.on("overlap.late")
def late():
    async def main():
        try:
            return await asyncio.wait_for(page("never"), 0.05)
        except TimeoutError:
            return "late"

    return emit("overlap.done", asyncio.run(main()))


@agent.on("overlap.turn")
async def turn():
    first = models.Conversation(tools=tools.available()).answer("blocking")
    async with asyncio.TaskGroup() as group:
        second = group.create_task(models.Conversation(tools=tools.available()).answer_async("awaited"))
        beside = group.create_task(page("awaited"))
    return emit("overlap.done", [first, second.result(), beside.result()])
