"""Real Graven servers for the tests, and a proxy that can misbehave. Everything listens on loopback only."""

import http.client
import os
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import support  # noqa: F401

# isort: split
from graven import Client

BINARY = os.environ.get("GRAVEN_BINARY") or os.environ.get("GRAVEN")
TOKEN = "a-token-for-the-tests-0123456789"
# The kinds of the records that serving adds to a vault. A tenant's worker records its isolation level.
STARTUP = ["tx", "commit"] if os.environ.get("GRAVEN_DEPLOYMENT") == "tenant" else []


class Store:
    """A store in a folder, and the server that serves it."""

    def __init__(self, test, folder=None):
        self.test = test
        self.folder = folder or test.temporary()
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "GRAVEN_TOKEN": TOKEN}
        self.process = None
        self.url = "http://127.0.0.1:0"
        (self.folder / "token").touch(0o600)
        (self.folder / "token").write_text(TOKEN + "\n")
        self.key = self.run("key") if folder else self.run("init")

    def run(self, *arguments):
        remote = ["--server", self.url, "--vkey", self.key.split()[0]] if self.process else []
        done = subprocess.run(
            [BINARY, *arguments, *remote], cwd=self.folder, env=self.environment, capture_output=True, timeout=120
        )
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout.decode()

    def start(self, *arguments):
        """Start a command that prints its URL when it is ready. Return the process and the URL."""
        with open(self.folder / "stderr", "ab") as log:
            process = subprocess.Popen(
                [BINARY, *arguments], cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, stderr=log
            )
        self.test.addClassCleanup(stop, process)
        line = process.stdout.readline().decode()
        assert line.startswith("url"), (self.folder / "stderr").read_text()
        return process, line.split()[1]

    def serve(self, *options):
        address = urlsplit(self.url).netloc
        self.process, self.url = self.start("serve", "--listen", address, "--token-file", "token", *options)
        return self

    def stop(self):
        stop(self.process)
        self.process = None

    def client(self, url=None, **options):
        client = Client(url or self.url, **{"token": TOKEN, "log_key": self.key, "state": False, **options})
        self.test.addClassCleanup(client.close)
        return client


def stop(process):
    process.terminate()
    process.wait(60)
    process.stdout.close()


class Proxy(ThreadingHTTPServer):
    """Forwards requests to a store's server, except streams.

    `before(request)` may change the request, or return a status and a body with which to answer instead.
    `after(request, body)` returns the body to send on, or None to break the connection.
    """

    def __init__(self, store, before=lambda request: None, after=lambda request, body: body):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.store, self.before, self.after = store, before, after
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        store.test.addClassCleanup(self.server_close)
        store.test.addClassCleanup(self.shutdown)


class Forwarder(BaseHTTPRequestHandler):
    def forward(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if answer := self.server.before(self):
            kind = "application/json" if answer[1].startswith(b"{") else "text/html"
            return self.answer(answer[0], {"Content-Type": kind}, answer[1])
        url = urlsplit(self.server.store.url)
        upstream = http.client.HTTPConnection(url.netloc, timeout=60)
        try:
            upstream.request(self.command, url.path + self.path, self.body or None, dict(self.headers))
            response = upstream.getresponse()
            content = self.server.after(self, response.read())
        finally:
            upstream.close()
        if content is not None:
            self.answer(response.status, dict(response.headers), content)

    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass

    do_GET = do_POST = do_PATCH = do_HEAD = do_DELETE = forward


@unittest.skipUnless(BINARY, "set GRAVEN_BINARY to the path of a built graven")
class ServerTest(unittest.TestCase):
    @classmethod
    def temporary(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        return Path(folder.name)
