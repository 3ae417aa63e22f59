"""The modules in Python that replace extensions, and the tables of tiktoken."""

import base64
import hashlib
import zipfile
from types import SimpleNamespace

import pytest
from manes._program.patches import for_tiktoken
from manes_extensions import provide, sources, tokens
from manes_extensions.ports import fastuuid
from manes_extensions.ports.tiktoken import CoreBPE
from manes_extensions.tools import Failed

BYTES = {bytes([code]): code for code in range(256)}
TABLE = b"".join(base64.b64encode(token) + b" %d\n" % rank for token, rank in [(b"a", 0), (b"bc", 1), (b"\0", 3)])
DIGEST = hashlib.sha256(TABLE).hexdigest()


def pieces(pattern, text):
    bpe = CoreBPE({}, {}, pattern)
    bpe.encode_single_piece = lambda piece: [piece.decode()]
    return bpe.encode_ordinary(text)


@pytest.mark.parametrize(
    ("pattern", "text", "expected"),
    [
        (r"\p{Lu}\p{Ll}*+|\p{N}{1,3}+|[^\p{L}\p{N}]", "ÅseØ½٣45\ue005", ["Åse", "Ø", "½٣4", "5", "\ue005"]),
        (r"\s+|\S+", "a\x1c\x85\u3000b", ["a\x1c", "\x85\u3000", "b"]),
        (r"a$|a\n", "a\n", ["a\n"]),
        (r"'(?i:s)|[^$]", "'ſ'š", ["'ſ", "'", "š"]),
    ],
)
def test_a_pattern_means_what_it_means_in_rust(pattern, text, expected):
    assert pieces(pattern, text) == expected


@pytest.mark.parametrize("pattern", [r"\w+", r"\p{Han}", r"[\S]", "é"])
def test_a_pattern_that_would_split_differently_is_refused(pattern):
    with pytest.raises(ValueError, match="cannot use"):
        CoreBPE({}, {}, pattern)


def test_the_lowest_rank_is_merged_first_and_from_the_left():
    bpe = CoreBPE(BYTES | {b"bc": 256, b"ab": 257, b"aa": 258, b"bcd": 259}, {"<end>": 300}, r"\S+|\s")
    assert bpe.encode_ordinary("abcd aaa") == [97, 259, 32, 258, 97]
    assert bpe.encode("ab<end><end>é", {"<end>"}) == [257, 300, 300, 0xC3, 0xA9]
    assert 300 not in bpe.encode("<end>", set())
    assert bpe.decode_bytes([259, 300]) == b"bcd<end>"
    with pytest.raises(UnicodeEncodeError):
        bpe.encode_ordinary("\ud800")
    with pytest.raises(KeyError):
        bpe.decode_bytes([299])


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("MANES_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("TIKTOKEN_CACHE_DIR", str(tmp_path))
    monkeypatch.setattr(tokens, "HASHES", {DIGEST})
    (tmp_path / "site/tiktoken-0.14.0.dist-info").mkdir(parents=True)
    return tmp_path / "site"


def offer(monkeypatch, table):
    def download(release, folder):
        if table is None:
            raise Failed("connection broken")
        with zipfile.ZipFile(folder / "a.whl", "w") as wheel:
            wheel.writestr(f"{tokens.CARRIER_FOLDER}/a", table)
        return folder / "a.whl"

    monkeypatch.setattr(sources, "download_wheel", download)


@pytest.mark.parametrize(("cached", "downloaded"), [(TABLE, None), (b"YQ== 0", TABLE)])
def test_a_table_with_the_right_hash_reaches_tiktoken(site, monkeypatch, cached, downloaded):
    (site.parent / ("a" * 40)).write_bytes(cached)
    offer(monkeypatch, downloaded)
    files = provide(site, ["tiktoken"])
    assert "class CoreBPE" in files["tiktoken/_tiktoken.py"].read_text()
    folder = files[f"tiktoken/tables/{DIGEST}"].parent
    assert for_tiktoken._load(folder, None, "address", expected_hash=DIGEST) == {b"a": 0, b"bc": 1, b"\0": 3}


@pytest.mark.parametrize(("downloaded", "advice"), [(None, "check the network"), (b"YQ== 0", "expected hash")])
def test_without_its_tables_tiktoken_fails_only_when_it_is_used(site, monkeypatch, capsys, downloaded, advice):
    offer(monkeypatch, downloaded)
    assert list(provide(site, ["tiktoken"])) == ["tiktoken/_tiktoken.py"]
    assert advice in capsys.readouterr().out
    with pytest.raises(FileNotFoundError, match="lacks this table"):
        for_tiktoken._load(site, None, "https://openaipublic.invalid/a", expected_hash=DIGEST)
    assert for_tiktoken._load(site, lambda path: {path: 0}, "own") == {"own": 0}


def test_a_changed_tiktoken_is_noticed(monkeypatch):
    monkeypatch.setattr(for_tiktoken, "import_module", lambda name: SimpleNamespace())
    with pytest.raises(AttributeError, match="load_tiktoken_bpe"):
        for_tiktoken.adapt(SimpleNamespace(__file__="/tiktoken/__init__.py"))


def test_fastuuid_makes_different_ids():
    assert {fastuuid.UUID(text).version for text in set(fastuuid.uuid4_as_strings_bulk(3))} == {4}
    assert len(set(fastuuid.uuid4_bulk(3))) == 3
    assert fastuuid.uuid_v1mc().node & 1 << 40
