"""The extension of fastuuid, which offers the functions of ``uuid`` and some for lists."""

import secrets
import sys
import uuid
from uuid import UUID, uuid1, uuid3, uuid4, uuid5

__all__ = ["UUID", "uuid1", "uuid3", "uuid4", "uuid4_as_strings_bulk", "uuid4_bulk", "uuid5", "uuid_v1mc"]


def uuid_v1mc() -> UUID:
    return uuid.uuid1(node=secrets.randbits(48) | 1 << 40)


def uuid4_bulk(n: int) -> list[UUID]:
    return [uuid4() for _ in range(n)]


def uuid4_as_strings_bulk(n: int) -> list[str]:
    return list(map(str, uuid4_bulk(n)))


if sys.version_info >= (3, 14):
    from uuid import uuid7

    __all__ += ["uuid7", "uuid7_as_strings_bulk", "uuid7_bulk"]

    def uuid7_bulk(n: int) -> list[UUID]:
        return [uuid7() for _ in range(n)]

    def uuid7_as_strings_bulk(n: int) -> list[str]:
        return list(map(str, uuid7_bulk(n)))
