"""The versions of a channel come back as they were written."""

import tracemalloc

from manes.frameworks._versions import Versions


def test_each_version_keeps_its_bytes():
    values, versions = [b"", b"a", b"001one", b"002onetwo", b"002oneTWO", b"001one", b"003one23", b""], Versions()
    for number, value in enumerate(values):
        versions["messages", number] = "msgpack", value
    assert [versions.get(("messages", number))[1] for number in range(len(values))] == values


def test_a_growing_list_takes_its_memory_once():
    versions = Versions()
    tracemalloc.start()
    for number in range(500):
        versions["messages", number] = "msgpack", number.to_bytes(3, "big") + b"m" * 1000 * number
    used, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert used < 1_000_000


def test_a_change_anywhere_in_a_long_value_is_kept():
    value, versions = bytes(140_000), Versions()
    for at in (*range(20), *range(65_530, 65_550), *range(139_980, 140_000)):
        for changed in (value[:at] + b"x" + value[at + 1 :], value[:at]):
            versions["messages", 0] = "msgpack", value
            versions["messages", 1] = "msgpack", changed
            assert (versions["messages", 0][1], versions["messages", 1][1]) == (value, changed)
