"""Appends or searches for each request on standard input, and prints the answers."""

import json
import sys
from datetime import datetime

import graven


def answer(ledger, request):
    if "events" in request:
        return ledger.append_events(request["stream"], request["events"]).seq
    since, before = (datetime.fromisoformat(request[name].replace("Z", "+00:00")) for name in ("from", "before"))
    try:
        search = ledger.search_events(request["stream"], since=since, before=before)
        return {"matches": [{"line": match.line.decode(), "possible": match.possible} for match in search]}
    except graven.VerificationError as error:
        if not error.shows_tampering:
            raise
        return {"caught": True}


given = json.load(sys.stdin.buffer)
with graven.Client(given["url"], token=given["token"], log_key=given["key"], state=False) as client:
    print(json.dumps([answer(client, request) for request in given["requests"]]))
