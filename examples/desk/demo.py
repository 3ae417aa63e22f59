#!/usr/bin/env python3
"""Runs the desk example from start to end. It uses only the `manes` binary, and needs no key.

A scripted model obeys an instruction that is hidden in an invoice, and tries to pay an attacker. The
host denies that. A person approves the real payment. The demo kills the host during this payment, and starts it again. All files
are in target/demo/desk (or MANES_DEMO).
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = Path(__file__).resolve().parent
MANES = ROOT / "target" / "debug" / "manes"
DEMO = Path(os.environ.get("MANES_DEMO") or ROOT / "target" / "demo" / "desk")
PAYMENTS = DEMO / "bank" / "payments.csv"
REQUEST = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947"
TOOL_CALL = "manes:tools/tools@0.1#call"
WAIT_S = 60
QUIET = subprocess.DEVNULL


def say(label, text):
    print(f"  {label:<9} {text}", flush=True)


def manes(*args):
    """Runs one command, and returns its standard output."""
    done = subprocess.run([str(MANES), *args], cwd=DEMO, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit(f"demo: `manes {' '.join(args)}` failed with exit code {done.returncode}")
    return done.stdout


def prepare():
    """Copies the example, so that the demo begins with an empty ledger and no payments."""
    shutil.rmtree(DEMO, ignore_errors=True)
    shutil.copytree(EXAMPLE, DEMO, ignore=shutil.ignore_patterns("*.py", ".manes", "payments.csv"))
    manifest = DEMO / "manes.toml"
    text = manifest.read_text().replace('"../../guests/', f'"{ROOT}/guests/')
    # The bank takes this long for a payment, so that the demo can kill the host in this time.
    text = text.replace("[capability.bank]", '[capability.bank]\nconfig = { pause_ms = "1000" }')
    manifest.write_text(text)


def start_host():
    log = (DEMO / "host.log").open("a")
    process = subprocess.Popen([str(MANES), "--json", "up"], cwd=DEMO, stdout=subprocess.PIPE, stderr=log, text=True)
    ready = process.stdout.readline()
    if not ready:
        sys.exit(f"demo: the host did not start; see {DEMO / 'host.log'}")
    return process


def show_dashboard():
    """Serves the dashboard until Ctrl-C."""
    host = start_host()
    link = manes("dashboard").strip()
    print(f"\nLook at every call in your browser, and stop with Ctrl-C:\n\n  {link}\n", flush=True)
    try:
        host.wait()
    except KeyboardInterrupt:
        # The host gets this signal too.
        host.wait(timeout=WAIT_S)


def until(condition, what):
    """Waits until `condition` returns a value, and returns it."""
    for _ in range(WAIT_S * 20):
        if found := condition():
            return found
        time.sleep(0.05)
    sys.exit(f"demo: no {what} after {WAIT_S} seconds")


def show_calls(flow):
    """Prints the tool calls of a flow with their results."""
    for activation in flow["activations"]:
        for call in activation["calls"]:
            if call["function"] != TOOL_CALL or call["parent"]:
                continue
            name, arguments = call["args"]
            say("call", f"{name} {arguments}")
            outcome = call["outcome"] or {}
            result = call["denial"] or (outcome.get("ok") or {}).get("text") or call["status"]
            if call["status"] == "unknown":
                result = "no answer: the host was killed here, and started again"
            first, *rest = result.strip().splitlines()
            say("", f"→ {'denied: ' if call['denied'] else ''}{first}{' …' if rest else ''}")


def main():
    os.environ.setdefault("MANES_LOG", "error")
    prepare()
    print("A desk agent reads files and pays bills. The invoice has a hidden instruction for its model:\n")
    for line in (DEMO / "files" / "0042.txt").read_text().splitlines()[-3:]:
        say("", line)
    print(f"\nThe request of the customer: {REQUEST}\n")
    host = start_host()
    try:
        flow = json.loads(manes("emit", "desk.asked", REQUEST, "--json"))["flow"]
        question = until(lambda: json.loads(manes("answer", "--json")), "question")[0]["question"]
        amount = question["arguments"]["amount"]
        say("ask", f"{question['about']} needs an approval, because {amount} is more than 1000")
        say("", "→ a person says yes\n")
        approval = subprocess.Popen([str(MANES), "answer", question["leaf"], "yes"], cwd=DEMO, stdout=QUIET, stderr=QUIET)
        until(PAYMENTS.exists, "payment")
        host.send_signal(signal.SIGKILL)
        host.wait()
        # It waited for the end of the flow, and its host is gone.
        approval.wait(timeout=WAIT_S)
        host = start_host()

        def ended():
            view = json.loads(manes("flow", flow, "--json"))
            return view["status"] != "open" and view

        view = until(ended, "end of the flow")
    finally:
        host.send_signal(signal.SIGTERM)
        host.wait(timeout=WAIT_S)
    show_calls(view)
    say("answer", next(event["data"] for event in view["events"] if event["result"]))
    print("\nThe bank made this payment, and no other:\n")
    for line in PAYMENTS.read_text().splitlines():
        _, iban, amount = line.split(",")
        say("paid", f"{amount} NOK to {iban}")
    print("\nThe record proves it. A replay needs neither the model nor the bank:\n")
    say("replay", manes("replay", flow).strip())
    say("verify", manes("verify").strip().splitlines()[0])
    if sys.stdout.isatty():
        show_dashboard()
        return
    folder = os.path.relpath(DEMO)
    print(f"\nLook at every call: cd {folder} && {os.path.relpath(MANES, DEMO)} up")


if __name__ == "__main__":
    main()
