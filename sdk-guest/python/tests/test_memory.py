"""The memory of agents, without a host."""

import pytest

from manes import Agent, Conflict, Draft, Invalid, Reject, emit, memory, testing

setup_function = testing.reset

guest = Agent("guest", publishes=["visit.counted"])


@guest.on("visit.begun")
def count(name: str):
    key = f"agent/visits/{name}"
    before = memory.get(key)
    visits = before.value + 1 if before else 1
    memory.put(key, visits)
    if not name:
        raise Reject("no name")
    assert not memory.search("agent/", str(visits)), "the change is not visible yet"
    return emit("visit.counted", memory.get(key).value)


def test_only_successful_attempts_change_the_memory():
    bus = testing.Bus(guest)
    assert not bus.run("visit.begun", "Ada").failures
    assert bus.run("visit.begun", "").failures
    assert bus.run("visit.begun", "Ada").on("visit.counted")[0].json() == 2
    [entry] = memory.scan("agents/guest/")
    assert (entry.key, entry.value, entry.version) == ("agents/guest/visits/Ada", 2, 2)
    assert memory.get("agent/visits/Ada") is None


def test_entries_are_found_by_prefix_and_by_words():
    keys = [memory.append("shared/log/", {"text": f"tea {number}"}) for number in range(250)]
    assert [entry.key for entry in memory.scan("shared/log/")] == keys
    [hit] = memory.search("shared/", "cocoa 249")
    assert (hit.entry.key, hit.entry.value) == (keys[-1], {"text": "tea 249"})
    assert len(memory.search("shared/", "Tea")) == 10


def test_a_change_can_expect_a_version():
    memory.put("shared/a", 1, expected=0)
    with pytest.raises(Conflict) as conflict:
        memory.put("shared/a", 2, expected=0)
    assert (conflict.value.version, conflict.value.delay_ms) == (1, 0)
    memory.remove("shared/a", expected=1)
    memory.put("shared/a", 3, expected=0)
    assert memory.get("shared/a").version == 3


def test_a_value_that_is_not_json_stays_text():
    memory._memory.put("shared/a", "green tea", None)
    assert memory.get("shared/a").value == "green tea"
    with pytest.raises(Invalid, match="the key 'visits' does not begin with flow/"):
        memory.get("visits")


def test_counters_and_sets() -> None:
    memory.add("shared/count")
    memory.add("shared/count", -3)
    assert [entry.value for entry in memory.scan("shared/")] == [-2]
    with pytest.raises(TypeError, match="whole number"):
        memory.add("shared/count", True)
    for member in ["tea", "ä/%*\n", "tea", "7"]:
        memory.add_member("shared/set/", member)
    memory.remove_member("shared/set/", "tea")
    assert memory.members("shared/set/") == ["7", "ä/%*\n"]
    with pytest.raises(Invalid, match="whole number"):
        memory.add("shared/set/ä%2F%25%2A%0A")
    for prefix, member in [("shared/set", "tea"), ("shared/set/", "")]:
        with pytest.raises(Invalid):
            memory.add_member(prefix, member)


def test_users_and_threads_have_their_own_keys() -> None:
    counter = Agent("counter", publishes=["counted"])

    @counter.on("count")
    def add(key: str) -> Draft:
        memory.add(key)
        return emit("counted", key)

    for user in ["ada", "bob", "ada"]:
        flow = testing.Bus(counter).run(testing.event("count", "user/n", user=user, thread="t"))
        assert (flow.events[1].user, flow.events[1].thread) == (user, "t")
    assert [entry.value for entry in memory.scan("users/")] == [2, 1]
    testing.run(counter, testing.event("count", "thread/n", thread="t"))
    testing.run(counter, testing.event("count", "thread/n", user="ada", thread="t"))
    assert [entry.key for entry in memory.scan("threads/")] == ["threads/-/t/n", "threads/ada/t/n"]
    for key in ["user/n", "thread/n", "users/ada/n"]:
        with pytest.raises(Invalid):
            testing.run(counter, "count", key)
