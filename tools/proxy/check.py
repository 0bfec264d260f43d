"""Checks of a `notes` server behind a reverse proxy that terminates TLS on 127.0.0.1. `.ci/proxy` runs them.

    check.py URL CERTIFICATE [CHECK...]

The server needs the administrator `ada` with the password `correct horse`.
"""

import base64
import gzip
import hashlib
import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import traceback
from urllib.parse import quote, urljoin, urlsplit

URL = urlsplit(sys.argv[1])
CERTIFICATE = sys.argv[2]
PREFIX = URL.path.rstrip("/")
ORIGIN = f"https://{URL.netloc}"
TLS = ssl.create_default_context(cafile=CERTIFICATE)
ADA = {"username": "ada", "password": "correct horse"}
NOTES = "/api/db/notes/docs/notes"
KEYS = "/api/db/notes/kv"
BODY_BYTES_MAX = 16 << 20
# Less than the heartbeat interval, so that a heartbeat cannot flush a buffered change.
TIMEOUT_SECONDS = 10


def expect(found, wanted):
    assert found == wanted, f"expected {wanted!r:.300}, found {found!r:.300}"


def connect(source="127.0.0.1"):
    plain = socket.create_connection(("127.0.0.1", URL.port), TIMEOUT_SECONDS, (source, 0))
    return TLS.wrap_socket(plain, server_hostname=URL.hostname)


def send(method, path, body=None, headers=(), source="127.0.0.1"):
    """Sends a request with exactly this path, and returns the response with its body unread."""
    connection = http.client.HTTPConnection(URL.netloc)
    connection.sock = connect(source)
    body = None if body is None else json.dumps(body)
    connection.request(method, PREFIX + path, body, {"Content-Type": "application/json", **dict(headers)})
    return connection.getresponse()


def request(status, method, path, body=None, headers=(), source="127.0.0.1"):
    """Returns the headers and the body of a response, which must have this status."""
    response = send(method, path, body, headers, source)
    content = response.read()
    assert response.status == status, f"{method} {PREFIX}{path}: expected {status}, found {response.status} {content!r:.300}"
    return response.headers, content


def api(status, method, path, body=None):
    _, content = request(status, method, path, body, LOGIN)
    return json.loads(content) if content else None


def check_console_page():
    # The address without a slash redirects to the console, and keeps the host, the port and the prefix.
    url = ORIGIN + (PREFIX or "/")
    for _ in range(3):
        response = send("GET", url.removeprefix(ORIGIN + PREFIX))
        if response.status // 100 == 3:
            url = urljoin(url, response.headers["Location"])
            assert url.startswith(f"{ORIGIN}{PREFIX}/"), f"redirected to {url}"
    expect((url, response.status), (f"{ORIGIN}{PREFIX}/admin/", 200))
    script = re.search(r'<script[^>]* src="([^"]+)"', response.read().decode())[1]
    headers, _ = request(200, "GET", urljoin(url, script).removeprefix(ORIGIN + PREFIX))
    expect(headers.get_content_type(), "text/javascript")


def check_cookie_login():
    page = {"Origin": ORIGIN}
    headers, _ = request(200, "POST", "/api/login?cookie", ADA, page)
    cookie, *flags = headers["Set-Cookie"].split("; ")
    expect(cookie.split("=")[0], "__Host-bonsaidb")
    expect({"Secure", "HttpOnly", "SameSite=Lax", "Path=/"} - set(flags), set())
    request(401, "GET", NOTES, headers=page)
    request(200, "GET", NOTES, headers={**page, "Cookie": cookie})

    # Browsers use HTTP/2, which has no `Host` header.
    curl = ["curl", "--silent", "--http2", "--noproxy", "*", "--cacert", CERTIFICATE, "--resolve", f"{URL.netloc}:127.0.0.1"]
    curl += ["--header", f"Origin: {ORIGIN}", "--cookie", cookie, "--output", os.devnull]
    curl += ["--write-out", "%{http_version} %{http_code}", ORIGIN + PREFIX + NOTES]
    expect(subprocess.check_output(curl, text=True, timeout=TIMEOUT_SECONDS), "2 200")


def expect_changes(media_type, prefix):
    headers = {**LOGIN, "Accept": media_type, "Accept-Encoding": "gzip"}
    feed = send("GET", "/api/db/notes/events?changes=notes", headers=headers)
    expect((feed.status, feed.headers.get_content_type()), (200, media_type))
    for _ in range(2):
        added = api(201, "POST", NOTES, {"text": "Water the tree"})
        line = next(line for line in feed if line.startswith(prefix) and b'"changes"' in line)
        expect(json.loads(line.removeprefix(prefix))["changes"], [{"collection": "notes", "id": added["id"]}])
    feed.close()


def check_feed_of_lines():
    expect_changes("application/x-ndjson", b"")


def check_feed_of_server_sent_events():
    expect_changes("text/event-stream", b"data: ")


def open_websocket(path, origin):
    """Returns the status of the handshake. After a 101, the server's hello must arrive."""
    key = base64.b64encode(os.urandom(16)).decode()
    head = [f"GET {path} HTTP/1.1", f"Host: {URL.netloc}", "Connection: Upgrade", "Upgrade: websocket"]
    head += ["Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {key}", "Sec-WebSocket-Protocol: bonsaidb.10"]
    head += [f"Origin: {origin}"] if origin else []
    with connect() as connection, connection.makefile("rb") as stream:
        connection.sendall("\r\n".join([*head, "", ""]).encode())
        status = int(stream.readline().split()[1])
        headers = http.client.parse_headers(stream)
        if status != 101:
            return status
        digest = hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest()
        expect(headers["Sec-WebSocket-Accept"], base64.b64encode(digest).decode())
        expect(headers["Sec-WebSocket-Protocol"], "bonsaidb.10")

        # The hello of docs/internals/protocol.md, in a binary message with a mask of zeros.
        hello = b"bonsaidb.10" + os.urandom(16) + b"".join(limit.to_bytes(4, "little") for limit in (1 << 20, 16, 1 << 20))
        frame = len(hello).to_bytes(3, "little") + bytes(5) + hello
        connection.sendall(bytes([0x82, 0x80 | len(frame)]) + bytes(4) + frame)
        opcode, length = stream.read(2)
        expect((opcode, stream.read(length)[3:19]), (0x82, bytes(5) + b"bonsaidb.10"))
        return status


def check_websockets():
    for path in {PREFIX or "/", PREFIX + "/"}:
        expect((path, open_websocket(path, None)), (path, 101))
        expect((path, open_websocket(path, ORIGIN)), (path, 101))
        expect((path, open_websocket(path, f"https://{URL.hostname}:1")), (path, 403))


def check_weak_entity_tag():
    note = {"text": "Water the tree. " * 200, "color": "green"}
    path = f"{NOTES}/{api(201, 'POST', NOTES, note)['id']}"
    compressed = {**LOGIN, "Accept-Encoding": "gzip"}
    headers, content = request(200, "GET", path, headers=compressed)
    tag = headers["ETag"]
    expect((headers["Content-Encoding"], tag[:2]), ("gzip", "W/"))
    expect(json.loads(gzip.decompress(content)), note)
    request(304, "GET", path, headers={**compressed, "If-None-Match": tag})
    request(200, "PUT", path, {"text": "Prune it"}, {**LOGIN, "If-Match": tag})
    request(412, "PUT", path, {"text": "Repot it"}, {**LOGIN, "If-Match": tag})
    request(200, "GET", path, headers={**compressed, "If-None-Match": tag})


def check_largest_document():
    note = {"text": "", "color": "green"}
    note["text"] = "x" * (BODY_BYTES_MAX - len(json.dumps(note)))
    path = f"{NOTES}/{api(201, 'POST', NOTES, note)['id']}"
    expect(api(200, "GET", path), note)
    api(204, "DELETE", path)


def expect_keys(keys, path_of):
    """Each key is stored under its own name, and deleting it deletes nothing else."""
    api(204, "PUT", f"{KEYS}/b", "neighbor")
    for key in keys:
        api(204, "PUT", path_of(key), key)
    expect(sorted(api(200, "GET", KEYS)["items"]), sorted([*keys, "b"]))
    for key in keys:
        expect(api(200, "GET", path_of(key)), key)
        api(204, "DELETE", path_of(key))
    expect(api(200, "GET", KEYS)["items"], ["b"])
    expect(api(200, "GET", f"{KEYS}/b"), "neighbor")


def check_names_in_the_path():
    expect_keys(["a/b", "a//b", "a/../b", "a%2Fb", "a b+c?d#e"], lambda key: f"{KEYS}/{quote(key, safe='')}")


def check_names_in_the_query():
    expect_keys([".", "..", "-", "a/b", "../../../../../.."], lambda key: f"{KEYS}/-?name={quote(key, safe='')}")
    note = {"text": "Buy a saw", "color": "red"}
    expect(api(200, "GET", f"{NOTES}/-?name={api(201, 'POST', NOTES, note)['id']}"), note)


def check_only_the_guesser_waits():
    guesser, owner = "127.0.0.2", "127.0.0.3"

    def guess(number):
        # Each guess has another user name and another forged address, so only a limit on the real address stops it.
        body = {"username": f"user{number}", "password": "wrong"}
        status = send("POST", "/api/login", body, {"X-Forwarded-For": f"203.0.113.{number}"}, guesser).status
        assert status in (401, 429), f"a wrong password got {status}"
        return status

    # The owner's login counts only between two refusals: the guesser's delay may end at any time.
    for number in range(0, 40, 2):
        if guess(number) == 429:
            request(200, "POST", "/api/login", ADA, source=owner)
            if guess(number + 1) == 429:
                return
    raise AssertionError("the guesser was not stopped")


LOGIN = {"Authorization": "Bearer " + json.loads(request(200, "POST", "/api/login", ADA)[1])["token"]}
failed = False
for name in sys.argv[3:] or [name.removeprefix("check_") for name in globals() if name.startswith("check_")]:
    try:
        globals()[f"check_{name}"]()
        print(f"ok      {name}", flush=True)
    except Exception:
        print(f"FAILED  {name}\n{traceback.format_exc()}", flush=True)
        failed = True
sys.exit(failed)
