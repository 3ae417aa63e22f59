"""Clients that write HTTP as bytes. Tests that need a missing library are skipped."""

import asyncio
import gzip
import http.client
import io

import pytest
from manes import Denied, Invalid, Retry, Unavailable
from manes._program import exchange, failures
from manes._program.clients import for_aiohttp, for_http_client, for_urllib3, http1

URL = "https://shop.invalid"


class Pieces:
    """The rest of a model's answer."""

    def __init__(self, *pieces):
        self.pieces, self.is_closed = list(pieces), False

    @property
    def is_open(self):
        return bool(self.pieces) and not self.is_closed

    def read(self):
        if isinstance(piece := self.pieces.pop(0), Exception):
            raise piece
        return piece

    async def read_async(self):
        await asyncio.sleep(0)
        return self.read()

    def close(self):
        self.is_closed = True


class Host:
    def __init__(self):
        self.requests, self.answers, self.cancelled = [], [], 0

    def answer(self, body=b"tea", status=200, rest=None, **headers):
        pairs = [(name.replace("_", "-"), value) for name, value in headers.items()]
        self.answers.append(exchange.Answer(status, pairs, body, rest))

    def send(self, request):
        self.requests.append(request)
        if isinstance(answer := self.answers.pop(0), Exception):
            raise answer
        return answer

    async def send_async(self, request):
        try:
            await asyncio.wait_for(asyncio.sleep(0 if self.answers else 1e6), request.timeout)
        except (asyncio.CancelledError, TimeoutError):
            self.cancelled += 1
            raise
        return self.send(request)


@pytest.fixture
def host(monkeypatch):
    def patch(owner, **attributes):
        for name, value in attributes.items():
            monkeypatch.setattr(owner, name, value)

    host = Host()
    patch(exchange, send=host.send, send_async=host.send_async)
    for adapter in (for_aiohttp, for_http_client, for_urllib3):
        patch(adapter, patch=patch)
    for_http_client.adapt(http.client)
    return host


@pytest.fixture
def urllib3(host):
    for_urllib3.adapt(module := pytest.importorskip("urllib3"))
    return module


@pytest.fixture
def aiohttp(host):
    for_aiohttp.adapt(module := pytest.importorskip("aiohttp"))
    return module


def test_a_chunked_request_is_complete_only_after_its_last_byte():
    incoming = http1.Incoming("http://a")
    head = "PUT /b?c HTTP/1.1\r\nTransfer-Encoding: chunked\r\nX-Name: Zoë\r\n\r\n".encode()
    for byte in head + b"3\r\n0\r\n\r\nA;x=y\r\n0123456789\r\n0\r\n\r\n":
        with pytest.raises(Invalid):
            incoming.request()
        incoming.write(bytes([byte]))
    assert incoming.request() == exchange.Request(
        "PUT", "http://a/b?c", [("X-Name", "Zoë")], b"0\r\n0123456789"
    )


def test_an_origin_omits_only_its_default_port():
    assert http1.origin("https", "a", 443) == "https://a"
    assert http1.origin("http", "::1", 443) == "http://[::1]:443"


def test_http_client_sends_without_being_asked_for_the_answer(host):
    host.answer(status=201, content_length="99")
    host.answer(b"", content_length="99")
    connection = http.client.HTTPSConnection("shop.invalid", timeout=3)
    connection.request("POST", "/a", io.BytesIO(b"leaves"))
    [sent] = host.requests
    assert (sent.url, sent.body, sent.timeout) == (f"{URL}/a", b"leaves", 3)
    response = connection.getresponse()
    assert (response.status, response.reason, response.read()) == (201, "Created", b"tea")
    connection.request("HEAD", "/a")
    assert connection.getresponse().getheader("content-length") == "99"


def test_a_stream_is_read_as_it_arrives_and_can_be_given_up(host):
    host.answer(b"a\n", rest=(rest := Pieces("", "b\n", "c\n")))
    connection = http.client.HTTPConnection("shop.invalid")
    connection.request("GET", "/")
    with connection.getresponse() as response:
        assert [response.readline(), response.readline(), rest.pieces] == [b"a\n", b"b\n", ["c\n"]]
    assert rest.is_closed


def test_a_proxy_is_left_out(host):
    host.answer()
    connection = http.client.HTTPSConnection("proxy.invalid", 3128)
    connection.set_tunnel("shop.invalid")
    connection.request("GET", "/a", headers={"Proxy-Authorization": "x"})
    assert [(each.url, each.header("proxy-authorization")) for each in host.requests] == [
        (f"{URL}/a", "")
    ]


@pytest.mark.filterwarnings("error")
def test_urllib3_follows_redirects_and_decodes(host, urllib3):
    host.answer(status=307, location="/b")
    host.answer(gzip.compress(b"tea"), content_encoding="gzip")
    timeout = urllib3.Timeout(connect=1, read=7)
    response = urllib3.PoolManager().request("POST", f"{URL}/a", body=b"x", timeout=timeout)
    assert response.data == b"tea"
    sent = [(each.url, each.body, each.timeout) for each in host.requests]
    assert sent == [(f"{URL}/a", b"x", 7), (f"{URL}/b", b"x", 7)]


@pytest.mark.parametrize(
    ("method", "error", "name", "requests"),
    [
        ("GET", Denied("why"), "HTTPError", 1),
        ("GET", Unavailable("why"), "MaxRetryError", 4),
        ("POST", Unavailable("why"), "ProtocolError", 1),
        ("POST", TimeoutError(), "ReadTimeoutError", 1),
    ],
)
def test_urllib3_repeats_neither_denials_nor_writes(host, urllib3, method, error, name, requests):
    host.answers += [error] * 4
    with pytest.raises(urllib3.exceptions.HTTPError) as raised:
        urllib3.PoolManager().request(method, URL)
    assert (raised.type.__name__, len(host.requests)) == (name, requests)
    assert isinstance(failures.judge(raised.value, ()), Retry) == isinstance(error, Retry)


def test_urllib3_does_not_ignore_a_fingerprint(host, urllib3):
    with pytest.raises(urllib3.exceptions.SSLError, match="fingerprints"):
        urllib3.PoolManager(assert_fingerprint="ab" * 32).request("GET", URL, retries=False)


def in_session(aiohttp, work, **options):
    async def main():
        async with aiohttp.ClientSession(**options) as session:
            return await work(session)

    return asyncio.run(main())


def test_aiohttp_keeps_its_redirects_cookies_and_bodies(host, aiohttp):
    async def leaves():
        yield b"green "
        yield b"leaves"

    async def work(session):
        async with session.post(f"{URL}/a", data=leaves(), expect100=True) as response:
            return await response.read()

    host.answer(status=303, location="/b", set_cookie="cup=1")
    host.answer(b"tea" * 1_000_000)
    assert in_session(aiohttp, work) == b"tea" * 1_000_000
    sent = [(each.method, each.url, each.body, each.header("cookie")) for each in host.requests]
    assert sent == [("POST", f"{URL}/a", b"green leaves", ""), ("GET", f"{URL}/b", b"", "cup=1")]


def test_aiohttp_raises_its_own_errors(host, aiohttp):
    async def work(session):
        async with session.get(URL) as response:
            return [line async for line in response.content]

    host.answer(b"a\n", rest=Pieces("", "b\n"))
    assert in_session(aiohttp, work) == [b"a\n", b"b\n"]
    host.answers.append(Denied("add a grant"))
    with pytest.raises(aiohttp.ClientConnectorError, match="add a grant"):
        in_session(aiohttp, work)
    host.answer(b"a\n", rest=Pieces(Unavailable("broken")))
    with pytest.raises(aiohttp.ClientPayloadError, match="broken") as raised:
        in_session(aiohttp, work)
    assert isinstance(failures.judge(raised.value, ()), Retry)
    with pytest.raises(aiohttp.ClientError, match="no WebSockets"):
        in_session(aiohttp, lambda session: session.ws_connect("wss://shop.invalid"))


def test_a_timeout_of_aiohttp_cancels_the_call(host, aiohttp):
    timeout = aiohttp.ClientTimeout(sock_read=0.01)
    with pytest.raises(aiohttp.ServerTimeoutError):
        in_session(aiohttp, lambda session: session.get(URL), timeout=timeout)
    assert host.cancelled == 1
