"""Appending and searching events, with a real server."""

import base64
import json
import os
import re
import subprocess
import sys
import unittest.mock
from datetime import datetime, timedelta, timezone

from servers import TOKEN, Proxy, ServerTest, Store
from support import PROJECT, REPOSITORY

# isort: split
from graven import NoEventsError, TransportError, UsedIdError, VerificationError

NOON = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)  # noqa: UP017
STAMP = '"2026-03-01T12:00:00.000000Z"'


class EventTest(ServerTest):
    """Each test has a stream of its own."""

    @classmethod
    def setUpClass(cls):
        cls.store = Store(cls).serve()
        cls.ledger = cls.store.client()

    def setUp(self):
        self.stream = self.id().rpartition(".")[2][:60]

    def stored(self):
        """Read the stream with the command, which shares no code with this client."""
        return self.store.run("events", "search", self.stream).split("\n")[:-1]

    def grant(self, roles):
        return self.store.run("grant", self.stream, "--role", roles, "--prefix", f"events/{self.stream}/").strip()

    def environment(self):
        return {
            **os.environ,
            **{"PYTHONPATH": str(PROJECT / "src"), "XDG_STATE_HOME": str(self.temporary()), "STREAM": self.stream},
            **{"GRAVEN_URL": self.store.url, "GRAVEN_TOKEN": TOKEN, "GRAVEN_LOG_KEY": self.store.key},
        }

    def run_program(self, program, *arguments):
        file = self.temporary() / "program.py"  # multiprocessing must be able to import it
        file.write_text(program)
        command = [sys.executable, file, *arguments]
        done = subprocess.run(command, env=self.environment(), capture_output=True, timeout=300)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout.decode(), done.stderr.decode()


def lose_commits(request, body):
    return None if request.path.endswith("/Commit") else body


class AppendTest(EventTest):
    def test_the_example_of_the_manual(self):
        _, page = (REPOSITORY / "docs/build/clients.md").read_text().split("\n## Events from code\n")
        (program,) = re.findall(r"(?ms)^```python\n(.*?)^```$", page)
        self.assertLess(program.count("\n"), 20)
        self.assertRegex(self.run_program(program)[0], r"^export\n1 of the 1 events .* no match is left out")

    def test_lines_stay_and_values_get_a_time(self):
        events = ["2025-01-01 00:00:00 text", b"\tat x", {"a": "é\n"}, {}, {"ts": 1700000000}, {"time": "soon"}]
        done = self.ledger.append_events(self.stream, events, time=NOON)
        expected = ["2025-01-01 00:00:00 text", "\tat x", f'{{"time":{STAMP},"a":"é\\n"}}', f'{{"time":{STAMP}}}']
        self.assertCountEqual(self.stored(), [*expected, '{"ts":1700000000}', '{"time":"soon"}'])
        self.assertIn("1 of 6 events are possible matches for 14 hours around their time", done.warnings[-1])

    def test_only_an_events_own_time_counts_as_given(self):
        text = (REPOSITORY / "testdata/format/events/stamps.jsonl").read_text()
        vectors = [json.loads(line) for line in text.splitlines()]
        self.ledger.append_events(self.stream, [v["event"] for v in vectors], time=NOON)
        found = {m.line.decode(): m.time.strftime("%Y-%m-%dT%H:%M:%SZ") for m in self.ledger.search_events(self.stream)}
        self.assertEqual(found, {v["stored"]: v["time"] for v in vectors})

    def test_bad_calls_store_nothing(self):
        size, half = self.ledger.update().size, "x" * (8 << 20)
        for problem, events in {
            "event 1: the line has a line feed": ["good", "a\nb"],
            "empty or blank": ["good", ""],
            "not int": [7],
            "cannot become JSON": [{"a": object()}],
            "Out of range": [{"a": float("nan")}],
            "not one dict": {"a": 1},
            "at least one": [],
            "divide them": [half, half],
            "50000 events": ["x"] * 50_001,
            "the limit is": [half + half],
        }.items():
            with self.assertRaisesRegex((TypeError, ValueError), problem):
                self.ledger.append_events(self.stream, events)
        self.assertEqual(self.ledger.update().size, size)

    def test_an_id_stores_once(self):
        self.store.run("retention", "set", "people", "--keep", "none", "--encrypt")
        self.store.run("events", "set", self.stream, "--class", "people", "--subject-field", "user", "--compress")
        events = [{"user": "ann"}, {"user": "bob", "pad": "x" * 300_000}, "no subject"]
        first = self.ledger.append_events(self.stream, events, id="order-7")
        self.store.run("events", "set", self.stream, "--time-field", "at")
        again = self.store.client().append_events(self.stream, events, id="order-7")
        self.assertEqual((again.seq, again.replayed, first.replayed), (first.seq, True, False))
        for other in events[:2], [*events, events[0]], [{"user": "ana"}, *events[1:]]:
            with self.assertRaises(UsedIdError) as raised:
                self.store.client().append_events(self.stream, other, id="order-7")
            self.assertEqual((raised.exception.different, raised.exception.seq), (True, first.seq))
        self.ledger.append_events(self.stream, [{"user": "cat"}])  # it has the settings from before
        self.assertEqual(len(self.stored()), 4)

        self.store.run("shred", "--data-subject", "ann")
        with self.assertRaises(UsedIdError) as raised:
            self.store.client().append_events(self.stream, events, id="order-7")
        self.assertFalse(raised.exception.different)
        tally = self.ledger.search_events(self.stream).result().tally
        self.assertEqual((tally.matches, tally.erased), (3, 1))

    def test_the_role_append_suffices(self):
        token, proxy = self.grant("append"), Proxy(self.store, after=lose_commits)
        ledger, events = self.store.client(proxy.url, token=token, patience=0), [{"n": 1}, os.urandom(200_000).hex()]
        with self.assertRaises(TransportError) as lost:
            ledger.append_events(self.stream, events)
        proxy.after = lambda request, body: body
        self.assertTrue(ledger.append_events(self.stream, events, id=lost.exception.id).replayed)
        with self.assertRaisesRegex(UsedIdError, "needs the same time"):
            self.store.client(token=token).append_events(self.stream, events, id=lost.exception.id)

        calls = [self.store.client(token=token).append_events(self.stream, events, id="1", time=NOON) for _ in range(2)]
        self.assertEqual([call.replayed for call in calls], [False, True])
        with self.assertRaises(UsedIdError):
            ledger.append_events(self.stream, [{"n": 2}, events[1]], id="1", time=NOON)
        self.assertEqual(len(self.stored()), 4)


class SearchTest(EventTest):
    def add_hours(self):
        for numbers in (1, 3, 4), (0, 2, 5):
            events = [{"n": n, "user": f"u-{n % 3}", "time": NOON + n * timedelta(minutes=30)} for n in numbers]
            done = self.ledger.append_events(self.stream, events)
        return done

    def test_search(self):
        self.add_hours()
        self.ledger.append_events(self.stream, [{"n": 6, "time": "2026-03-01 01:00:00"}])
        reader, hour = self.store.client(token=self.grant("read,prove")), timedelta(hours=1)
        for options, expected, saying in [
            ({"where": "user=u-1"}, [1, 4], "2 of the 7 events"),
            ({"where": "Records.user=u-1"}, [1, 4], "2 of the 7 events"),
            ({"any_where": [["user=u-1", "n=0"]], "text": "u-", "newest_first": True}, [4, 1, 0], "no match is left"),
            ({"since": NOON + hour, "before": NOON + 2 * hour}, [6, 3, 2], "may be outside the dates: 1."),
            ({"newest_first": True, "limit": 3}, [5, 4, 3], "These are the newest 3 of the matches"),
            ({"any_text": [["user", "other"]], "limit": 1}, [1], "These are the first 1 of"),
            ({"where": ["usr=u-1"]}, [], 'has the field "usr"'),
        ]:
            search = reader.search_events(self.stream, **options)
            self.assertEqual([match.json()["n"] for match in search], expected, options)
            self.assertIn(saying, " ".join(search.result().verdict))
            self.assertEqual(search.result().limited, "limit" in options)
        with self.assertRaises(NoEventsError):
            self.ledger.search_events("mistyped")

    def test_many_batches_and_little_memory(self):
        seconds = [n * 37 % 200 for n in range(200)]
        self.ledger.append_events(self.stream, [{"n": n, "time": NOON + timedelta(seconds=n)} for n in seconds])
        self.ledger.append_events(self.stream, [{"n": n, "time": NOON + timedelta(hours=n)} for n in range(-200, 0)])
        with unittest.mock.patch("graven.events.search._SORT_BYTES", 20_000):
            found = [match.json()["n"] for match in self.ledger.search_events(self.stream, newest_first=True)]
        self.assertEqual(found, list(range(199, -201, -1)))
        self.assertEqual(self.ledger.search_events(self.stream).result().tally.matches, 400)
        self.assertLess(self.ledger.search_events(self.stream, newest_first=True, limit=3).result().tally.batches, 3)

    def test_a_hidden_batch_is_caught(self):
        last = self.add_hours()

        def asking(**changes):
            def before(request):
                fields = json.loads(request.body or "{}")
                if fields.get("subject", "").startswith("list:"):
                    subject = {"prefix": None, "from": None, **json.loads(fields["subject"][5:]), **changes}
                    given = {name: value for name, value in subject.items() if value}
                    fields["subject"] = "list:" + json.dumps(given, separators=(",", ":"))
                    request.body = json.dumps(fields).encode()
                    request.headers.replace_header("Content-Length", str(len(request.body)))

            return Proxy(self.store, before=before)

        def empty_a_batch(request, body):
            if request.path.startswith("/values/"):
                return b"\n" * len(body)
            answer = json.loads(body)
            answer["values"] = [value for value in answer.get("values", []) if b'"n":5' not in base64.b64decode(value)]
            return json.dumps(answer).encode()

        later_start = asking(**{"from": f"events/{self.stream}/2026-03-01T13"})
        for proxy in later_start, asking(at=last.seq - 1), asking(limit=1), Proxy(self.store, after=empty_a_batch):
            for options in {}, {"newest_first": True, "limit": 2}:
                search = self.store.client(proxy.url).search_events(self.stream, **options)
                for _ in range(2):  # a failed search never looks complete
                    with self.assertRaises(VerificationError) as raised:
                        search.result()
                    self.assertTrue(raised.exception.shows_tampering)

    def test_a_replaced_or_deleted_batch_is_caught(self):
        key = f"events/{self.stream}/2026-03-01T12/20260301T120000.000000000Z-"  # no stream is declared here
        kind = "application/vnd.graven.events.v1"
        for name in "AB":
            self.ledger.put(key + name, "a\n", type=kind)
        self.assertEqual(self.ledger.search_events(self.stream).result().tally.matches, 2)
        for change in lambda: self.ledger.put(key + "B", "b\n", type=kind), lambda: self.ledger.delete(key + "B"):
            change()
            with self.assertRaisesRegex(VerificationError, "replaced or deleted"):
                self.ledger.search_events(self.stream).result()

    def test_who_wrote_an_encrypted_version_and_why(self):
        self.store.run("retention", "set", "people", "--keep", "none", "--encrypt")
        reason = "é" * 2048
        receipt = self.ledger.put("person", "v", retention_class="people", data_subject="ann", reason=reason)
        version = self.ledger.lookup("person")
        self.assertEqual((version.time, version.reason, bool(version.actor)), (receipt.time, reason, True))
        self.store.run("shred", "--data-subject", "ann")
        version = self.ledger.lookup("person")
        self.assertEqual((version.time, version.reason, version.reason_missing), (receipt.time, "", "erased"))
