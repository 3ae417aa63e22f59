"""Upgrades two hosts of an earlier release, one after the other, while customers use that release's examples/support.

Each version takes over from the other one. The checks are those of chaos.py: nothing acknowledged may be lost,
no refund paid twice, no budget exceeded, and no thread out of order. A second project lets the earlier release take
over from a leader that has asked a person and changed a conversation.
"""

import argparse
import json
import os
import shutil
import signal
from contextlib import aclosing
from pathlib import Path

from chaos import check_copies, note, serve, summarise
from cluster import HERE, LANGUAGES, Cluster, Failed, Host, manes, run, until
from customers import Customers, manifest
from mock_server import Call, Mock, Reply, sections
from network import request

#: Each stage lasts until both doors have served requests, and the shop has paid this many refunds.
REFUNDS_PER_STAGE = 5
TELLER = """
import * as tools from 'manes/tools';

const customer = 'ada';

export function answer(order) {
  return [order, 'large'].map((order) => tools.call('shop/refund', { customer, order }).text).join(' ');
}
"""
NEW_AGENTS = """
[agent.teller]
source    = "teller.js"
function  = "answer"
subscribe = ["teller"]
tools     = ["shop/refund if order = small", "shop/refund if order = large ask"]

[role.packer]
prompt = "Pack."
"""


async def build(project: Path, program: Path) -> None:
    """Another version builds the agents again with its own SDK, and the hosts have no compilers."""
    await manes(program, project, os.environ | {"MANES_HOME": str(LANGUAGES)}, "build")


async def restart(cluster: Cluster, host: Host, program: Path) -> None:
    [other] = [each for each in cluster.hosts if each is not host]
    await host.stop(signal.SIGTERM)
    await until(f"{other.name} to lead", other.leads)
    host.program, host.command[0] = program, str(program)
    host.start()
    await host.ready()
    note(f"{other.program} leads, and {program} stands by")


async def await_work(cluster: Cluster, customers: Customers) -> None:
    served, refunds = cluster.served.copy(), len(customers.refunds)

    async def has_worked() -> bool:
        return len(cluster.served - served) == 2 and len(customers.refunds) >= refunds + REFUNDS_PER_STAGE

    await until("refunds, and requests at both doors", has_worked)


async def upgrade_under_load(new: Path, old: Path, example: Path) -> None:
    with Cluster(old) as cluster:
        customers = Customers(cluster, seed=0)
        await cluster.build(example, manifest(await customers.mock.start(), example))
        rebuilt = shutil.copytree(cluster.project, cluster.folder / "rebuilt")
        await build(rebuilt, new)
        await cluster.start_servers(1)
        first, second = await cluster.add_host(), await cluster.add_host()

        async def upgrade() -> None:
            for host, program in [(second, new), (first, old), (second, new), (first, new)]:
                if program != host.program:
                    shutil.copytree(rebuilt / ".manes", host.folder / ".manes", dirs_exist_ok=True)
                await restart(cluster, host, program)
                await await_work(cluster, customers)

        await serve(cluster, customers, upgrade)
        summarise(customers)
        if problems := [*customers.check(), *await check_copies(cluster, customers)]:
            raise Failed("\n".join(problems))


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failed(f"{what}: expected {wanted!r}, found {found!r}")


async def say(cluster: Cluster, host: Host, texts: str, waits: bool = True) -> None:
    """Sends a whole conversation, in which each word is a message of the user."""
    answer = {"role": "assistant", "content": "Noted."}
    messages = [each for text in texts.split() for each in (answer, {"role": "user", "content": text})][1:]
    body = {"model": "clerk", "user": "ada", "metadata": {"thread": "t"}, "messages": messages, "stream": True}
    headers = {"authorization": cluster.authorization, "manes_history": "whole"}
    async with aclosing(request(host.port, "/v1/chat/completions", body, **headers)) as pieces:
        async for _ in pieces:
            if not waits:
                break


async def change_agents(leader: Host) -> None:
    """Adds a program and a role."""
    file = leader.folder / "manes.toml"
    (leader.folder / "teller.js").write_text(TELLER)
    before = file.read_text()
    file.write_text(before + NEW_AGENTS)
    await build(leader.folder, leader.program)
    await leader.manes("apply")
    # The hosts have no compilers for their next start, and keep the recorded agents when they take over.
    file.write_text(before)


async def expect_no_changes(leader: Host) -> None:
    """The project stays as it is while a host of the earlier release runs."""
    for command in ["apply", "deploy"]:
        try:
            await leader.manes(command)
        except Failed as refusal:
            expect(f"the refusal of {command}", "an earlier version" in str(refusal), True)
        else:
            raise Failed(f"{command} has passed beside a host of the earlier release")


async def take_over_after_changes(new: Path, old: Path) -> None:
    refunds = []

    async def model(_: Call) -> Reply:
        return Reply("Noted.")

    async def shop(target: str, _: dict[str, str]) -> str:
        refunds.append("large" if "large" in target else "small")
        return "paid"

    with Cluster(old) as cluster:
        mock = Mock(model, shop)
        await cluster.build(HERE / "agent", f'[role.clerk]\nprompt = "Help."\n{sections(await mock.start())}')
        await cluster.start_servers(1)
        older, newer = await cluster.add_host(), await cluster.add_host()
        await change_agents(older)
        await restart(cluster, newer, new)
        await restart(cluster, older, old)
        await expect_no_changes(newer)
        await newer.manes("emit", "teller", "small")
        [waiting] = await until("the question", lambda: cluster.ask("/v1/decisions"))
        for texts in ["Hello", "Hello Oslo", "Hello Oslo Bergen"]:
            await say(cluster, older, texts)
        await newer.manes("pause", "clerk")
        await say(cluster, older, "Hello Bergen Where?", waits=False)

        await newer.stop(signal.SIGKILL)
        await until(f"{older.name} to lead", older.leads)
        await older.manes("resume", "clerk")
        await older.manes("run", "clerk", "Bye", "--user", "ada", "--thread", "t")
        expect("the turns after the removed one", mock.calls[-1].asked[-3:], ["Bergen", "Where?", "Bye"])
        expect("the result of the new role", await older.manes("run", "packer", "Hello"), "Noted.")
        await older.manes("answer", waiting["id"], "yes")
        expect("the approved flow", json.loads(await older.manes("flow", waiting["flow"], "--json"))["status"], "done")
        expect("the refunds", refunds, ["small", "large"])
        await older.manes("verify")
        await newer.manes("replay", waiting["flow"])


async def main(new: Path, release: Path) -> None:
    old = release / "target/debug/manes"
    await take_over_after_changes(new, old)
    await upgrade_under_load(new, old, release / "examples/support")
    note("all checks have passed")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the new program")
    parser.add_argument("release", type=Path, help="the sources of the earlier release, after `cargo build`")
    options = parser.parse_args()
    run(main(options.manes.resolve(), options.release.resolve()))
