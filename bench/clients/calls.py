"""Times the Python client and http.client, as ../clients.go orders. The argument is the number of loaded keys."""

import hashlib
import http.client
import json
import os
import random
import sys
from time import perf_counter
from urllib.parse import quote_from_bytes, urlsplit

from graven import Client  # type: ignore[import-not-found, unused-ignore]

URL, TOKEN, LOADED = os.environ["GRAVEN_URL"], os.environ["GRAVEN_TOKEN"], int(sys.argv[1])
ledger = Client(URL, token=TOKEN, log_key=os.environ["GRAVEN_LOG_KEY"])
connection = http.client.HTTPConnection(urlsplit(URL).netloc)


def plain(method: str, key: bytes, value: bytes | None = None) -> bytes:
    connection.request(method, "/values/main?key=" + quote_from_bytes(key), value, {"Authorization": f"Bearer {TOKEN}"})
    response = connection.getresponse()
    body = response.read()
    assert response.status == 200, body
    return body


def timed(call: str, verified: bool) -> float:
    key, value = os.urandom(32), os.urandom(256)
    if call == "put":
        began = perf_counter()
        assert ledger.put(key, value).seq if verified else json.loads(plain("PUT", key, value))["seq"]
        return perf_counter() - began
    if call == "get-after-a-write":
        plain("PUT", key, value)
    key = hashlib.sha256(b"l" + random.randrange(LOADED).to_bytes(8, "big")).digest()
    began = perf_counter()
    assert len(ledger.get(key).value if verified else plain("GET", key)) == len(value)
    return perf_counter() - began


for line in sys.stdin:
    call, way, seconds = line.split()
    calls, spent = 0, 0.0
    while spent < float(seconds):
        calls, spent = calls + 1, spent + timed(call, way == "verified")
    print(calls / spent, flush=True)
