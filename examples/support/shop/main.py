"""The shop. A real one would send requests to its own API here."""

from pathlib import Path

from manes import Failed, Key, Toolbox

ORDERS = {
    "A7": ("ada", "a kettle", 49, "arrives on Friday"),
    "B2": ("bob", "a lamp", 120, "was delivered"),
}

toolbox = Toolbox()


@toolbox.read
def orders(customer: str) -> str:
    """Lists the orders of a customer."""
    own = [
        f"{name}: {item} for ${price}, {state}"
        for name, (owner, item, price, state) in ORDERS.items()
        if owner == customer
    ]
    return "\n".join(own) or "no orders"


@toolbox.write
def refund(customer: str, order: str, dollars: int, key: Key) -> str:
    """Pays back a part of the price of an order, or all of it."""
    if order not in ORDERS or ORDERS[order][0] != customer:
        raise Failed(f"{customer} has no order {order}")
    # The key is the same if the host repeats this call after a crash, so that call only writes its own file again.
    file = Path("/refunds", f"{order}-{key}")
    paid = sum(int(other.read_text() or 0) for other in file.parent.glob(f"{order}-*") if other != file)
    if not 0 < dollars <= ORDERS[order][2] - paid:
        raise Failed(f"at most ${ORDERS[order][2] - paid} can be paid back")
    file.write_text(str(dollars))
    return f"paid back ${dollars}"
