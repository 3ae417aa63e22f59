"""The answer in the elements of a chat page."""

from manes_native import pages


class Node:
    """As in Streamlit, a node yields itself and everything in it."""

    def __init__(self, kind, text, *children):
        self.type, self.name, self.value, self.children = kind, text, text, children

    def __iter__(self):
        yield self
        for child in self.children:
            yield from child


def said(name, text):
    return Node("chat_message", name, Node("markdown", text))


def test_the_answer_is_what_follows_the_last_question():
    above, footer = [said("user", "a"), said("ai", "old"), said("user", "a")], Node("markdown", "footer")
    assert pages.answer(Node("main", "", *above, said("ai", "hi"), footer), ["hi", "footer"]) == "hi"
    assert pages.answer(Node("main", "", *above, Node("error", "failed"), footer), ["footer"]) == "failed"
