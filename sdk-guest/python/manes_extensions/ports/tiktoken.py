"""The extension of tiktoken: it splits a text with a pattern, and merges the bytes of each piece into tokens.

The original would add megabytes of code to each program that imports `langchain_openai`, and most never count a token.
"""

import functools
import heapq
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Set
from typing import NoReturn

_CATEGORIES = "Cc Cf Cn Co Cs Ll Lm Lo Lt Lu Mc Me Mn Nd Nl No Pc Pd Pe Pf Pi Po Ps Sc Sk Sm So Zl Zp Zs".split()
#: `re` lacks `\p{…}`, and classes with all letters take long to compile. So the pattern sees a text in which a
#: private character stands for each character of a category, except for ASCII.
_STAND_INS = {category: chr(0xE000 + number) for number, category in enumerate(_CATEGORIES)}
#: These differ from their categories: one is white space, and the others equal ASCII letters without regard to case.
_KEPT = "".join(map(chr, [*range(128), 0x85, 0x17F, 0x212A]))
_SPACE = r"\t-\r \x85" + "".join(_STAND_INS[category] for category in ("Zl", "Zp", "Zs"))
_ELEMENT = re.compile(r"\\p\{\w+\}|\\?.", re.DOTALL)


class _Simplified(dict[int, str]):
    """A table for ``str.translate``."""

    def __missing__(self, code: int) -> str:
        character = chr(code)
        self[code] = character if character in _KEPT else _STAND_INS[unicodedata.category(character)]
        return self[code]


def _members(element: str) -> str | None:
    """Returns the characters that an element of a pattern stands for, unless `re` reads it as Rust does."""
    if element == r"\s":
        return _SPACE
    if element.startswith(r"\p{") and any(name.startswith(element[3:-1]) for name in _CATEGORIES):
        kept = (re.escape(each) for each in _KEPT if unicodedata.category(each).startswith(element[3:-1]))
        return "".join([*kept, *(each for name, each in _STAND_INS.items() if name.startswith(element[3:-1]))])
    if not element.isascii() or re.fullmatch(r"\\[^\Wfnrtv].*", element):
        raise ValueError(f"tiktoken cannot use {element} in a pattern in the sandbox")
    return None


def _translate(pattern: str) -> Iterator[str]:
    """Yields the parts of a pattern for `re` that splits a simplified text as the original splits the text."""
    is_in_class = False
    for element in _ELEMENT.findall(pattern):
        if not is_in_class and element in ("$", r"\S"):
            yield r"\Z" if element == "$" else f"[^{_SPACE}]"
        elif members := _members(element):
            yield members if is_in_class else f"[{members}]"
        else:
            is_in_class = element == "[" or (is_in_class and element != "]")
            yield element


class CoreBPE:
    """Has the methods that ``tiktoken.Encoding`` calls."""

    def __init__(self, ranks: Mapping[bytes, int], special: Mapping[str, int], pattern: str) -> None:
        self._ranks, self._special = ranks, special
        self._pattern = re.compile("".join(_translate(pattern)))
        self._simplified = _Simplified()

    def encode_ordinary(self, text: str) -> list[int]:
        tokens: list[int] = []
        for found in self._pattern.finditer(text.translate(self._simplified)):
            tokens += self.encode_single_piece(text[found.start() : found.end()].encode())
        return tokens

    def encode(self, text: str, allowed_special: Set[str]) -> list[int]:
        names = [re.escape(name) for name in self._special if name in allowed_special and name in text]
        first, *rest = re.split(f"({'|'.join(names)})", text) if names else [text]
        tokens = self.encode_ordinary(first)
        for name, ordinary in zip(rest[::2], rest[1::2], strict=True):
            tokens += [self._special[name], *self.encode_ordinary(ordinary)]
        return tokens

    def encode_single_token(self, token: bytes) -> int:
        if token in self._ranks:
            return self._ranks[token]
        return {name.encode(): rank for name, rank in self._special.items()}[token]

    def encode_single_piece(self, piece: bytes) -> list[int]:
        rank = self._ranks.get(piece)
        return self._merge(piece) if rank is None else [rank]

    def _merge(self, piece: bytes) -> list[int]:
        """Begins with single bytes, and always joins the two neighbours that give the lowest rank."""
        ranks, size = self._ranks, len(piece)
        ends = {start: start + 1 for start in range(size)}
        starts = {start + 1: start for start in range(size)}
        pairs: list[tuple[int, int, int]] = []

        def offer(start: int, end: int) -> None:
            if (rank := ranks.get(piece[start:end])) is not None:
                heapq.heappush(pairs, (rank, start, end))

        for start in range(size - 1):
            offer(start, start + 2)
        while pairs:
            _, start, end = heapq.heappop(pairs)
            middle = ends.get(start, size)
            # One of the two may have joined its other neighbour.
            if ends.get(middle) == end:
                del ends[middle]
                ends[start], starts[end] = end, start
                if start:
                    offer(starts[start], end)
                if end < size:
                    offer(start, ends[end])
        return [ranks[piece[start:end]] for start, end in ends.items()]

    @functools.cached_property
    def _tokens(self) -> dict[int, bytes]:
        tokens = {rank: name.encode() for name, rank in self._special.items()}
        tokens.update(zip(self._ranks.values(), self._ranks, strict=True))
        return tokens

    def decode_single_token_bytes(self, token: int) -> bytes:
        return self._tokens[token]

    def decode_bytes(self, tokens: Iterable[int]) -> bytes:
        return b"".join(map(self._tokens.__getitem__, tokens))

    def token_byte_values(self) -> list[bytes]:
        return sorted(self._ranks)

    def _refuse(self, *arguments: object) -> NoReturn:
        raise NotImplementedError("this method of tiktoken does not work in the sandbox; call `encode`")

    encode_with_unstable = encode_to_tiktoken_buffer = _encode_bytes = _refuse
