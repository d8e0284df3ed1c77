"""Lets internal/client/foreign_test.go call the client: a JSON request on each line of stdin, an answer on stdout."""

import base64
import io
import json
import sys
import traceback
from contextlib import closing
from itertools import islice
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "src"))

import graven  # noqa: E402

KINDS = [
    (graven.ForkError, "fork"),
    (graven.VerificationError, "lie"),
    (graven.NotFoundError, "not_found"),
    (graven.ErasedError, "erased"),
    (graven.ConflictError, "conflict"),
    (graven.GravenError, "other"),
    (Exception, "crash"),
]
clients, watches = {}, {}


def b64(data):
    return base64.b64encode(data).decode()


class Call:
    """One request. Each method is an op, and leaves in `result` what it got before any exception."""

    def __init__(self, request):
        self.request = request
        self.client = clients.get(request["client"])
        self.key = base64.b64decode(request.get("key") or "")
        self.at = request.get("at") or request.get("time") or None
        self.result = None

    def collect(self, items, convert):
        self.result = []
        for item in items:
            self.result.append(convert(item))

    def open(self):
        q = self.request
        clients[q["client"]] = graven.Client(
            q["url"],
            vault=q["vault"],
            token=q.get("token"),
            log_key=q["log_key"],
            state=None if q.get("state") == "default" else q.get("state") or False,
            patience=q["patience_ms"] / 1000,
        )
        self.result = {}

    def close(self):
        if self.client:
            clients.pop(self.request["client"]).close()
        self.result = {}

    def checkpoint(self):
        newest = self.client.checkpoint
        self.result = {"note": b64(newest.note if newest else b""), "log_key": self.client.log_key}

    def update(self):
        self.client.update()
        self.result = {}

    def get(self):
        entry = self.client.get(self.key, at=self.at)
        self.result = {"seq": entry.seq, "n": entry.n, "type": entry.type, "value": b64(entry.value)}

    def read(self):
        entry, received = self.client.lookup(self.key), bytearray()
        try:
            with entry.stream() as stream:
                while part := stream.read1(1 << 20):
                    received += part
        finally:
            self.result = {"size": entry.size, "value": b64(received)}

    def list(self):
        q = self.request
        prefix = base64.b64decode(q.get("prefix") or "")
        entries = self.client.list(prefix, limit=q.get("limit") or None, reverse=q.get("reverse", False), at=self.at)
        self.collect(entries, lambda entry: {"key": b64(entry.key), "seq": entry.seq, "id": entry.id})

    def history(self):
        self.collect(self.client.history(self.key), lambda v: {"seq": v.seq, "n": v.n, "id": v.id or None})

    def find(self):
        hits = self.client.find(self.request["id"])
        self.collect(hits, lambda hit: {"seq": hit.seq, "op": hit.op, "key": hit.key and b64(hit.key)})

    def prove(self):
        self.result = {"file": b64(self.client.prove(self.request["subject"]).file)}

    def verify(self):
        graven.verify_proof(base64.b64decode(self.request["file"]), self.request["log_key"])
        self.result = {}

    def ops(self):
        self.collect(self.client.ops(self.request["seq"]), lambda op: {"key": b64(op.key), "id": op.id or None})

    def follow(self):
        with closing(self.client.follow(self.request.get("from", 0))) as records:
            self.collect(islice(records, self.request["count"]), lambda record: record.line.decode())

    def watch(self):
        q = self.request

        def describe(found):
            if "stream" in q:
                return {"line": b64(found.line), "position": found.position}
            names = "n", "deleted", "every_version", "position"
            return {"key": b64(found.key)} | {name: getattr(found, name) for name in names}

        try:
            if q["client"] not in watches and "stream" in q:
                watches[q["client"]] = self.client.watch_events(
                    q["stream"], where=q.get("where", ()), after=q.get("after")
                )
            elif q["client"] not in watches:
                watches[q["client"]] = self.client.watch(base64.b64decode(q.get("prefix", "")), after=q.get("after"))
            self.collect(islice(watches[q["client"]], q["count"]), describe)
        except ValueError as error:  # a refused position
            raise graven.GravenError(str(error)) from None

    def commit(self):
        tx = graven.Tx(id=self.request.get("id", ""))
        for op in self.request["ops"]:
            key = base64.b64decode(op["key"])
            condition = graven.Condition(*op["if"].popitem()) if op.get("if") else None
            if op["op"] == "delete":
                tx.delete(key, condition=condition)
            else:
                value = base64.b64decode(op.get("value") or "")
                source = io.BytesIO(value) if op.get("stream") else value
                tx.put(key, source, type=op.get("type", ""), condition=condition)
        receipt = self.client.commit(tx)
        self.result = {"seq": receipt.seq, "replayed": receipt.replayed}


def answer(request):
    call = Call(request)
    try:
        getattr(call, request["op"])()
    except Exception as error:
        kind = next(name for error_class, name in KINDS if isinstance(error, error_class))
        if kind == "lie" and not error.shows_tampering:
            kind = "other"
        report = {"kind": kind, "message": traceback.format_exc() if kind == "crash" else str(error)}
        report["id"] = getattr(error, "id", "")
        if kind == "fork":
            report |= {"known": b64(error.known), "shown": b64(error.shown), "proof": b64(error.proof)}
        return {"result": call.result, "error": report}
    return {"result": call.result}


if __name__ == "__main__":
    for line in sys.stdin.buffer:
        print(json.dumps(answer(json.loads(line))), flush=True)
