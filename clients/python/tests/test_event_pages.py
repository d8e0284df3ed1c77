"""Paging with a cursor, compared with the command of this release."""

import json
from datetime import timedelta

from test_events import NOON, EventTest


class PageTest(EventTest):
    def test_pages_of_a_growing_stream(self):
        def add(user, hours, numbers):
            events = [event for n in numbers for event in ({"user": user, "n": n}, {"user": "other"})]
            self.ledger.append_events(self.stream, events, time=NOON + timedelta(hours=hours))

        def search(**options):
            return self.ledger.search_events(self.stream, where="user=ann", newest_first=True, **options)

        for call in range(4):  # two calls share each time
            add("ann", call // 2, range(4 * call, 4 * call + 4))
        expected, paged, cursor = [match.json()["n"] for match in search()], [], None
        for i in range(6):
            page = search(limit=3, cursor=cursor)
            lines = [match.line.decode() for match in page]
            paged += [json.loads(line)["n"] for line in lines]
            result = page.result()
            self.assertEqual(result.next_cursor is None, i == 5)
            if cursor:  # the command takes the same text
                flags = "--where", "user=ann", "--newest", "--limit", "3", "--cursor", cursor
                self.assertEqual(self.store.run("events", "search", self.stream, *flags).split(), lines)
                self.assertIn("follows its cursor without a gap", result.verdict[0])
            cursor = result.next_cursor or cursor
            add("ann", 2, [100 + i])
            add("bob", 0, [200 + i])
        self.assertEqual((paged, sorted(paged)), (expected, list(range(16))))
        self.assertEqual(list(search(cursor=cursor, since=NOON + timedelta(hours=1))), [])
        self.assertEqual(list(search(cursor=cursor, before=NOON)), [])
        with self.assertRaisesRegex(ValueError, "requires newest_first"):
            self.ledger.search_events(self.stream, cursor=cursor)
