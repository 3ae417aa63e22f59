"""A program that knows nothing about Manes. It remembers its guests, and pays refunds."""

from dataclasses import dataclass

GUESTS = []


@dataclass
class Guest:
    name: str


def refund(amount):
    return f"paid {amount}"


def try_refund(amount):
    try:
        return refund(amount)
    except Exception as error:
        return type(error).__name__.lower()


def answer(guest: Guest):
    GUESTS.append(guest.name)
    return {"guests": GUESTS, "refunds": [try_refund(20), try_refund(80)]}
