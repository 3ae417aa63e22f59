"""A desk that greets its guests, and pays refunds."""

from manes import models


def refund(amount):
    return f"paid {amount}"


def try_refund(amount):
    try:
        return refund(amount)
    except Exception as error:
        return type(error).__name__.lower()


class Desk:
    def answer(self, guest: dict):
        return {
            "greeting": models.ask("default", "Greet the guest."),
            "guest": guest["name"],
            "earlier": len(guest.get("history", [])),
            "refunds": [try_refund(20), try_refund(80)],
        }
