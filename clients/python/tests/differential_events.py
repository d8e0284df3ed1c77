"""Compares the reading, searching and filing of events with Go's, which internal/tests/eventlibs sends on stdin."""

import base64
import json
import sys

import support  # noqa: F401

# isort: split
from graven import MisfiledError, UndecidedError
from graven.events.append import _parse_stream
from graven.events.batches import Batch
from graven.events.clocks import parse_calendar
from graven.events.encoding import Event
from graven.events.filing import file_events
from graven.events.pointers import POINTER_TYPE
from graven.events.query import Query
from graven.events.verdict import Extent, Tally, verdict
from graven.messages import Message


def search(case):
    q, tally = case["query"], Tally()
    terms = (q.get(name, ()) for name in ("where", "text", "any", "anyText"))
    dates = (parse_calendar(q[name].encode())[0] if name in q else None for name in ("from", "before"))
    query = Query("app", *dates, *terms)
    try:
        found = list(query.scan(case["key"].encode(), case["type"].encode(), base64.b64decode(case["value"]), tally))
    except MisfiledError:
        return ["misfiled"]
    except UndecidedError:
        return ["undecided"]
    flags = [(n, d.nanos, d.untimed, d.unsure, d.zoneless, d.continued, possible) for n, _, d, possible in found]
    return [" ".join(map(str, one)).lower() for one in flags] + verdict(tally, 9, Extent(), query.unknown_fields())


def file(case):
    kinds = "line", "value", "record"
    events = [Event(base64.b64decode(event["Text"]), kinds[event["Kind"]]) for event in case["events"]]
    batches, _ = file_events(_parse_stream("app", Message(case["stream"])), events, case["id"], case["nanos"])
    described = []
    for batch in batches:
        lines = [] if batch.type == POINTER_TYPE else Batch.parse(batch.key, batch.type.encode()).lines(batch.value)
        described.append(f"{batch.key.decode()} {batch.type} {batch.subject} {b''.join(lines).hex()}")
    return described


if __name__ == "__main__":
    count, differences = 0, []
    for line in sys.stdin.buffer:
        count, case = count + 1, json.loads(line)
        got = search(case) if "query" in case else file(case)
        if got != case["want"]:
            shown = base64.b64decode(case["value"]) if "query" in case else case["stream"]
            got, want = ([text for text in a if text not in b] for a, b in ((got, case["want"]), (case["want"], got)))
            differences.append(f"{case.get('type', '')} {shown}:\n  got {got}\n  Go: {want}"[:2000])
    print(*differences[:10], f"{count} cases, {len(differences)} differences", sep="\n")
    sys.exit(1 if differences or not count else 0)
