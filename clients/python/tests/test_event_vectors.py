"""The reader of batches against testdata/format/events."""

import base64
import json
import random
import unittest

from support import FORMAT

# isort: split
from graven import MisfiledError, ProofError, UndecidedError
from graven.events import fields
from graven.events.batches import Batch, Line
from graven.events.binary import is_binary
from graven.events.clocks import parse_calendar
from graven.events.cursor import Cursor
from graven.events.pointers import Pointer
from graven.events.query import Query
from graven.events.spans import Dates, touches
from graven.events.times import time_of_version1
from graven.events.timing import TIME_LIKE
from graven.events.verdict import Extent, Tally, verdict

KEY = "events/app/2026-03-02T09/20270102T120000.000000000Z-A"
TYPE = "application/vnd.graven.events.v"


def vectors(name):
    found = [json.loads(line) for line in (FORMAT / "events" / f"{name}.jsonl").read_bytes().splitlines()]
    assert found, name
    return found


def nanos(text):
    return parse_calendar(text.encode())[0] if text else None


class VectorTest(unittest.TestCase):
    def test_fields(self):
        for v in vectors("fields"):
            found = fields.values(fields.parse_object(v["line"].encode()), v["field"].encode())
            self.assertEqual([fields.content(value).decode() for value in found], v["values"] or [], v)

    def test_cursors(self):
        for v in vectors("cursors"):
            if "error" in v:
                self.assertRaisesRegex(ValueError, v["error"], Cursor.parse, v["text"], v["stream"])
            else:
                cursor = Cursor(int(v["nanos"]), v["key"].encode(), v["number"])
                self.assertEqual((cursor.spell(), Cursor.parse(v["text"], v["stream"])), (v["text"], cursor))

    def test_terms(self):
        for v in vectors("terms"):
            tally, lines = Tally(), v["line"].encode("latin-1") + b"\n"
            try:
                query = Query("app", None, None, v["query"].get("where", ()), v["query"].get("text", ()))
                key = b"events/app/1970-01-01T00/19700101T000000.000000000Z-A"
                outcome = "match" if list(query.scan(key, f"{TYPE}1".encode(), lines, tally)) else "none"
                query.check_met(tally)
            except UndecidedError:
                outcome = "undecided"
            except ValueError:
                outcome = "malformed"
            self.assertEqual(outcome, v["outcome"], v)

    def test_contents(self):
        for v in vectors("contents"):
            self.assertEqual(is_binary(base64.b64decode(v["value"])), v["binary"], v["name"])

    def test_times_of_version_1(self):
        for v in vectors("times"):
            line = Line(v["line"].encode())
            moment = time_of_version1(line.text, line.members, v.get("timeField", "").encode())
            self.assertEqual(moment and moment.nanos, nanos(v["time"]), v)

    def test_times_of_later_versions(self):
        for version, v in [(n, vector) for n in (2, 3) for vector in vectors(f"times{n}")]:
            key = f"{KEY}{'_d1' * v.get('doubts', False)}_u0y0z0{v.get('notes', '')}"
            batch = Batch.parse(key.encode(), f"{TYPE}{v.get('version', version)}{v.get('type', '')}".encode())
            lead = batch.lead
            for number, text in enumerate(v["lines"]):
                dated, lead = batch.read(Line(text.encode()), lead)
                time, *flags = v["times"][number].split()
                self.assertEqual(None if dated.untimed else dated.nanos, None if time == "untimed" else nanos(time), v)
                self.assertEqual([name for name in ("unsure", "zoneless", "continued") if getattr(dated, name)], flags)

    def test_batches(self):
        for v in vectors("batches2") + vectors("batches3") + vectors("batches4"):
            try:
                correct = any(
                    list(Batch.parse(v["key"].encode(), v["type"].encode()).events(base64.b64decode(v["value"])))
                )
            except (MisfiledError, ProofError):
                correct = False
            self.assertEqual(correct, v["correct"], v["name"])

    def test_needed_lines_get_the_times_of_a_plain_reading(self):
        forms = [
            "2026-03-02T09:%02d:00Z began", "2026-03-02 09:%02d:00 has no zone", "  at line %d", "caused by %d",
            '{"time":"2026-03-02T09:%02d:00Z"}', '{"n":%d}', "{broken %d", "  2026-03-02T09:%02d:00Z indented",
        ]  # fmt: skip
        draw, arrived = random.Random(1), KEY.replace("20270102T12", "20260302T09")
        for _ in range(600):
            lines = [(draw.choice(forms) % minute).encode() for minute in range(10, 22)]
            needed, value = set(draw.sample(lines, 3)), b"\n".join([*lines, b""])
            key = f"{arrived}{draw.choice(['', '_d1'])}_u0y0z0"
            batch = Batch.parse(key.encode(), f"{TYPE}{draw.randint(1, 3)}".encode())
            plain, skimmed = (
                [dated for line, dated in batch.events(value, wanted) if line.text in needed]
                for wanted in (None, needed.__contains__)
            )
            self.assertEqual((len(plain), plain), (3, skimmed), lines)

    def test_only_a_search_with_dates_checks_the_times_of_all_lines(self):
        value = b'{"time":"2026-03-02T09:10:00Z","user":"ann"}\n{"time":"2026-03-02T10:10:00Z","user":"bob"}\n'

        def scan(user, since=None):
            query = Query("app", since, where=f"user={user}")
            return list(query.scan(f"{KEY}_u0y0z0".encode(), f"{TYPE}3".encode(), value, Tally()))

        self.assertEqual([found.number for found in scan("ann")], [0])
        self.assertRaisesRegex(MisfiledError, "line 2 belongs to the hour", scan, "bob")
        self.assertRaisesRegex(MisfiledError, "line 2 belongs to the hour", scan, "ann", nanos("2026-03-02T00:00:00Z"))

    def test_pointers(self):
        day = Dates(nanos("2027-03-02T00:00:00Z"), nanos("2027-03-03T00:00:00Z"))
        for v in vectors("pointers"):
            try:
                pointer = Pointer.parse(v["key"].encode(), v["type"].encode())
            except MisfiledError:
                self.assertFalse(v["valid"], v["name"])
                continue
            spelled = pointer.key("app", nanos("2027-03-01T14:30:00Z"), b"A").decode()
            self.assertEqual((True, touches(pointer.span, day), spelled), (v["valid"], v["touches"], v["key"]))

    def test_what_looks_like_a_time(self):
        for v in vectors("timelike"):
            self.assertEqual(bool(TIME_LIKE.search(v["line"].encode())), v["timeLike"], v)

    def test_a_later_version_accuses_nobody(self):
        with self.assertRaises(ProofError) as raised:
            Batch.parse(KEY.encode(), f"{TYPE}5".encode())
        self.assertFalse(raised.exception.shows_tampering)

    def test_verdicts(self):
        for v in vectors("verdicts"):
            if v.get("earlier"):  # only the verifier of a package gives this verdict
                continue
            q, tally = v["query"], Tally()
            terms = (q.get(name, ()) for name in ("where", "text", "any", "anyText"))
            query = Query(q["stream"], nanos(q.get("from")), nanos(q.get("before")), *terms)
            if v.get("key"):
                list(query.scan(v["key"].encode(), v["type"].encode(), v["value"].encode(), tally))
            says = verdict(tally, 9, Extent(**v.get("extent", {})), query.unknown_fields())
            self.assertEqual(says, v["verdict"], v["name"])
