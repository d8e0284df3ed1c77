"""Batches whose lines the vault encrypts one by one: the vectors, a real server, and servers that lie."""

import base64
import json
import unittest
from datetime import datetime

from servers import Proxy, ServerTest, Store
from support import load

# isort: split
import graven
from graven.events.cursor import Cursor
from graven.verify.encryption import hash_whole
from graven.verify.lines import FullKey, read_value_key

CALL = datetime.fromisoformat("2026-03-02T09:00:00+00:00")
PEOPLE = "ann", "bob", "cat", "dan", "eve"


class VectorTest(unittest.TestCase):
    def test_lines(self):
        vectors = load("retention/lines")
        stored = graven.id_of(base64.b64decode(vectors["stored"]))
        for case in vectors["cases"]:
            with self.subTest(case["name"]):
                if case["result"] == "malformed":
                    self.assertRaises(graven.ProofError, read_value_key, case["key"])
                    continue
                key = read_value_key(case["key"])
                self.assertEqual(key.sealed if isinstance(key, FullKey) else [], case["sealed"])
                try:
                    matches = hash_whole(case["plain"].encode(), key).id == stored
                except graven.ProofError:
                    matches = False
                self.assertEqual(matches, case["result"] == "stored")


class SharedBatchTest(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = Store(cls)
        cls.store.run("retention", "set", "secret", "--encrypt")
        cls.ledger = cls.store.serve().client()
        cls.token = cls.store.run("grant", "app", "--role", "read,prove", "--prefix", "events/").strip()

    def events(self, stream):
        """Return two events of each person. Each stream has its own people."""
        return [{"user": f"{stream}-{name}", "n": n} for n in (0, 1) for name in PEOPLE]

    def write(self, stream):
        """Fill a new stream, and return the receipt and the key of its only batch."""
        self.store.run("events", "set", stream, "--subject-field", "user", "--class", "secret")
        done = self.ledger.append_events(stream, self.events(stream), id=stream, time=CALL)
        (entry,) = self.ledger.list(f"events/{stream}/")
        self.assertTrue(entry.type.endswith("; shared=1"))
        return done, entry.key

    def shred(self, subject):
        self.store.run("shred", "--data-subject", subject, "--reason", "asked")

    def changing(self, change, **options):
        """Return a client whose server changes each answer that has decrypted values."""

        def after(request, body):
            if b'"decrypted"' not in body:
                return body
            answer = json.loads(body)
            change(answer)
            return json.dumps(answer).encode()

        return self.store.client(Proxy(self.store, after=after).url, **options)

    def assert_refused(self, ledger, stream, key, message):
        self.assertRaisesRegex(graven.VerificationError, message, list, ledger.search_events(stream))
        self.assertRaisesRegex(graven.VerificationError, message, ledger.get, key)

    def test_search_and_pages_agree_with_the_command(self):
        self.write("pages")
        self.shred("pages-bob")
        for ledger in self.ledger, self.store.client(token=self.token):
            search = ledger.search_events("pages", where="n=1")
            lines = [match.line.decode() for match in search]
            self.assertEqual([json.loads(line)["user"][6:] for line in lines], ["ann", "cat", "dan", "eve"])
            self.assertEqual(lines, self.store.run("events", "search", "pages", "--where", "n=1").splitlines())
            tally = search.result().tally
            self.assertEqual((tally.matches, tally.events, tally.batches, tally.erased), (4, 8, 1, 2))
        paged, numbers, cursor = [], [], None
        for _ in range(3):
            page = self.ledger.search_events("pages", newest_first=True, limit=3, cursor=cursor)
            paged += [match.line for match in page]
            cursor = page.result().next_cursor
            numbers.append(cursor and Cursor.parse(cursor, "pages").number)
        self.assertEqual(paged[::-1], [match.line for match in self.ledger.search_events("pages")])
        self.assertEqual(numbers, [8, 5, None])  # the erased lines 3 and 4 count

    def test_the_key_reads_as_plaintext(self):
        done, key = self.write("plain")
        self.shred("plain-ann")
        entry = self.ledger.get(key)
        lines = entry.value.split(b"\n")
        self.assertEqual((lines[:2], len(lines)), ([b"", b""], 11))
        self.assertEqual(json.loads(lines[2].partition(b"\t")[2])["user"], "plain-bob")
        for ledger in self.ledger, self.store.client(token=self.token):
            with ledger.open(key) as file:
                values = [file.read(), ledger.lookup(key).stream().read(), ledger.get(key).value]
            self.assertEqual([*values, next(ledger.list(key, values=True)).value], [entry.value] * 4)
        self.assertEqual(self.ledger.get(key, at=done.seq).value, entry.value)
        self.assertEqual(self.ledger.history(key)[0].value, entry.value)
        self.assertEqual(self.ledger.value_of(done.seq, 0).read(), entry.value)
        graven.verify_proof(entry.proof, self.store.key, value=entry.value, value_key=entry.value_key)
        with self.assertRaises(graven.ProofError):
            changed = entry.value.replace(b"bob", b"rob")
            graven.verify_proof(entry.proof, self.store.key, value=changed, value_key=entry.value_key)

    def test_a_repeated_call(self):
        done, _ = self.write("again")
        events = self.events("again")
        for time in CALL, None:
            again = self.store.client().append_events("again", events, id="again", time=time)
            self.assertEqual((again.seq, again.replayed), (done.seq, True))
        with self.assertRaises(graven.UsedIdError) as used:
            self.store.client().append_events("again", events[1:], id="again")
        self.assertTrue(used.exception.different)
        self.shred("again-cat")
        for time in CALL, None:
            with self.assertRaises(graven.UsedIdError) as used:
                self.store.client().append_events("again", events, id="again", time=time)
            self.assertEqual((used.exception.seq, used.exception.different), (done.seq, False))

    def test_a_receipt_needs_the_keys_of_the_lines(self):
        self.write("receipt")
        for number, change in enumerate((lambda key: key[:64], lambda key: key[:-1] + bytes([key[-1] ^ 1]))):

            def after(request, body, change=change):
                if not request.path.endswith("/Commit"):
                    return body
                answer = json.loads(body)
                (op,) = answer["encrypted"]
                op["valueKey"] = base64.b64encode(change(base64.b64decode(op["valueKey"]))).decode()
                return json.dumps(answer).encode()

            with self.subTest(number), self.assertRaises(graven.VerificationError):
                self.store.client(Proxy(self.store, after=after).url).append_events("receipt", self.events("receipt"))

    def test_a_hidden_line_needs_a_proof_of_its_erasure(self):
        _, key = self.write("hidden")
        self.shred("hidden-ann")

        def drop_the_proofs(answer):
            del answer["erasures"]

        def hide_the_last_line(answer):
            """Keep it sealed. The answer still has a proof, but that is about another data key."""
            (batch,) = answer["decrypted"]
            plain, full = base64.b64decode(batch["value"]), base64.b64decode(batch["valueKey"])
            last = plain.splitlines()[-1]
            sealed = FullKey(batch["valueKey"]).inner(plain)[-(4 + 72 + len(last)) :]
            batch["value"] = base64.b64encode(plain[: -len(last) - 1] + b"\n").decode()
            batch["valueKey"] = base64.b64encode(full[:-49] + sealed).decode()

        for change, erased in (drop_the_proofs, 2), (hide_the_last_line, 3):
            for options in {}, {"token": self.token}:
                self.assert_refused(self.changing(change, **options), "hidden", key, "has not proven")
            trusting = self.changing(change, trust_erasures=True)
            self.assertEqual(trusting.search_events("hidden").result().tally.erased, erased)

    def test_sealed_lines_are_not_the_plaintext(self):
        _, key = self.write("sealed")

        def send_sealed_lines(answer):
            (batch,) = answer["decrypted"]
            sealed = FullKey(batch["valueKey"]).inner(base64.b64decode(batch["value"]))
            batch["value"] = base64.b64encode(sealed).decode()
            batch["valueKey"] = base64.b64encode(base64.b64decode(batch["valueKey"])[:64]).decode()

        def change_a_line(answer):
            (batch,) = answer["decrypted"]
            batch["value"] = base64.b64encode(base64.b64decode(batch["value"]).replace(b"bob", b"rob")).decode()

        for change in send_sealed_lines, change_a_line:
            self.assert_refused(self.changing(change), "sealed", key, "gives no plaintext")
