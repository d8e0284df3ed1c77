"""Compares the verifier with the verdicts that internal/console/verifier/python_test.go sends on stdin as JSON."""

import base64
import json
import sys

import support  # noqa: F401

# isort: split
from graven.verify import Checkpoint, ProofError, Record, Verifier, Version
from graven.verify.reader import encode64
from graven.verify.records import Op, parse_record

# The members that have another name in the JavaScript verifier, for which the vectors were made.
ALIASES = {"logKey": "log_key", "from": "before"}


def member(value, name):
    if isinstance(value, list):
        return len(value) if name == "length" else None
    if isinstance(value, Version):
        return {"live": not value.deleted, "value": value.id or None}.get(name, getattr(value, name, None))
    if isinstance(value, Record):
        return value.fields.get(name)
    if isinstance(value, Op):
        return {"op": value.kind, "key": value.key or None}[name]
    if isinstance(value, Checkpoint):
        return value.note.decode() if name == "note" else getattr(value, name)
    if name == "cosigned":
        return [line.seconds for line in value.checkpoint.signatures if line.seconds is not None]
    if name == "line":
        return (vars(value).get("op") or vars(value).get("record") or value.commit).line.decode()
    return value.record.seq if name == "seq" and hasattr(value, "record") else getattr(value, ALIASES.get(name, name))


def differences(got, want, path):
    if isinstance(want, dict) and got is not None:
        for name, wanted in want.items():
            yield from differences(member(got, name), wanted, f"{path}.{name}")
    elif isinstance(want, list) and isinstance(got, list) and len(got) == len(want):
        for i, wanted in enumerate(want):
            yield from differences(got[i], wanted, f"{path}[{i}]")
    elif (encode64(got) if isinstance(got, bytes) else got) != want:
        yield f"{path} is {got!r}, expected {want!r}"


def compare(v):
    file = base64.b64decode(v["file"] or "")
    try:
        got = Verifier(*v["vkeys"]).verify(file, **v["options"] or {}) if v["vkeys"] else parse_record(file)
    except ProofError as error:
        if v["want"] is not None or v["damaged"] not in (None, error.code == "damaged"):
            return f"refused as {error.code}: {error}; Go: {v['why'] or 'accepted'}"
        return None
    return f"accepted; Go: {v['why']}" if v["want"] is None else next(differences(got, v["want"], "result"), None)


if __name__ == "__main__":
    count, found = 0, []
    for line in sys.stdin.buffer:
        count, vector = count + 1, json.loads(line)
        if difference := compare(vector):
            found.append(f"{vector['name']}: {difference}")
    print(*found[:40], f"{count} vectors, {len(found)} differences", sep="\n")
    sys.exit(1 if found or not count else 0)
