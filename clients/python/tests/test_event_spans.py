"""Events whose time is uncertain, in streams with and without pointers."""

import json
from datetime import timedelta

from servers import Proxy
from test_events import NOON, EventTest

# isort: split
from graven import VerificationError

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
LINES = {
    "sure": "2026-03-01T12:00:00Z sure",
    "live": "live",
    "zoneless": "2026-02-20 12:00:00 zoneless",
    "yearless": "Feb 10 12:00:00 yearless",
    "swappable": "02/01/2026 12:00:00 +0000 swappable",
    "unread": "on 7.3.2019 unread",
}


def asks_for(request, text):
    return text in json.loads(request.body or "{}").get("subject", "")


class SpanTest(EventTest):
    def check_searches(self, reader):
        self.ledger.append_events(self.stream, list(LINES.values()), time=NOON)
        for since, certain, possible in [
            (NOON, "sure live", "unread"),
            (NOON - 9 * DAY + 13 * HOUR, "", "zoneless unread"),
            (NOON - 9 * DAY + 15 * HOUR, "", "unread"),
            (NOON.replace(year=2019), "", "yearless unread"),
            (NOON.replace(month=1, day=2), "", "swappable unread"),
            (NOON.replace(month=2, day=1), "", "swappable unread"),
        ]:
            dates = {"since": since, "before": since + HOUR}
            expected = [(LINES[name], name in possible.split()) for name in f"{certain} {possible}".split()]
            search = reader.search_events(self.stream, **dates)
            self.assertCountEqual([(match.line.decode(), match.possible) for match in search], expected, since)
            self.assertEqual(search.result().tally.possible, len(possible.split()))

            flags = "--since", since.isoformat(), "--until", (since + HOUR).isoformat(), "--newest"
            paged, cursor = [], None
            for _ in expected:
                page = reader.search_events(self.stream, **dates, newest_first=True, limit=1, cursor=cursor)
                paged += [match.line.decode() for match in page]
                cursor = page.result().next_cursor
            self.assertEqual(paged, self.store.run("events", "search", self.stream, *flags).splitlines())

    def test_a_stream_with_pointers(self):
        self.check_searches(self.store.client(token=self.grant("read,prove")))
        self.assertEqual(len(list(self.ledger.list(f"events/{self.stream}/~"))), 4)

    def test_a_stream_without_pointers(self):
        transport = self.ledger._session.transport
        transport.fetch("POST", f"/events/main/{self.stream}", 1 << 20)  # as a client of 0.5.0 opens it
        self.check_searches(self.ledger)
        self.assertEqual(list(self.ledger.list(f"events/{self.stream}/~")), [])

    def test_a_refused_declaration_hides_nothing(self):
        refusal = 403, b'{"code":"permission_denied","message":"no"}'
        proxy = Proxy(self.store, before=lambda request: refusal if asks_for(request, "space:00:") else None)
        self.check_searches(self.store.client(proxy.url))

    def test_spans(self):
        self.ledger.append_events(self.stream, list(LINES.values()), time=NOON)
        spans = {match.line.split()[-1].decode(): match.span for match in self.ledger.search_events(self.stream)}
        self.assertEqual(spans["live"], [(NOON, NOON + timedelta(microseconds=1))])
        self.assertEqual(spans["unread"], [(None, None)])
        self.assertEqual([start for start, _ in spans["swappable"]], [NOON - 58 * DAY, NOON - 28 * DAY])

    def test_a_hidden_pointer_is_caught(self):
        self.ledger.append_events(self.stream, [LINES["unread"]], time=NOON)

        def before(request):
            if asks_for(request, "/~far"):
                request.body = request.body.replace(b"/~far", b"/~fax")

        search = self.store.client(Proxy(self.store, before=before).url).search_events(self.stream, before=NOON - DAY)
        with self.assertRaises(VerificationError) as raised:
            search.result()
        self.assertTrue(raised.exception.shows_tampering)

    def test_an_id_stores_a_doubtful_batch_once(self):
        first = self.ledger.append_events(self.stream, list(LINES.values()), id=self.stream)
        again = self.store.client().append_events(self.stream, list(LINES.values()), id=self.stream)
        self.assertEqual((again.seq, again.replayed), (first.seq, True))
