"""Reads and writes against a real server."""

import gzip
import io
import json
import os
import random
import re
import subprocess
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import datetime, timedelta, timezone
from unittest import mock

from servers import STARTUP, TOKEN, Proxy, ServerTest, Store
from support import PROJECT

# isort: split
import graven
from graven import Condition, Tx, subjects

LARGE = random.Random(1).randbytes(3_300_000)


class ClientTest(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = Store(cls)
        cls.other_key = cls.store.run("vault", "create", "other")
        cls.ledger = cls.store.serve().client()

    def test_readme(self):
        program = "".join(re.findall(r"```python\n(.*?)```", (PROJECT / "README.md").read_text("utf-8"), re.DOTALL))
        folder = self.temporary()
        environment = {"GRAVEN_URL": self.store.url, "GRAVEN_TOKEN": TOKEN, "GRAVEN_LOG_KEY": self.store.key}
        environment |= {"PYTHONPATH": str(PROJECT / "src"), "XDG_STATE_HOME": str(folder)}
        done = subprocess.run(
            [sys.executable, "-c", program], cwd=folder, env=os.environ | environment, capture_output=True, timeout=120
        )
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        self.assertIn(b"present in a log of", done.stdout)
        self.assertEqual((folder / "copy.bin").read_bytes(), (folder / "image.bin").read_bytes())

    def test_removed_vault(self):
        store = Store(self)
        store.run("vault", "create", "other")
        ledger = store.serve().client()
        ledger.put("a", "1")
        store.run("vault", "close", "main")
        for allowance in re.findall(r"created the file (\S+)", store.run("vault", "remove", "main", "--dry-run")):
            open(allowance, "x").close()  # only a tenant needs one
        store.run("vault", "remove", "main")
        for call in (lambda: ledger.get("a"), lambda: store.client().put("a", "2")):
            with self.assertRaises(graven.ServerError) as refusal:
                call()
            self.assertEqual(refusal.exception.code, "removed")

    def test_awkward_keys_and_values(self):
        keys = ['q"\\\n\x00\x7f\x85', "é\u2028\ufeff😀", "..", "a//b/ +%41?#&", "record:2", '","time":"x"}']
        for key in [*keys, b"\xff\xfe", "k" * 1024]:
            with self.subTest(key):
                value = repr(key).encode() + bytes(range(256))
                receipt = self.ledger.put(key, value, type='te"xt/é')
                entry = self.ledger.get(key)
                self.assertEqual((entry.value, entry.type, entry.seq), (value, 'te"xt/é', receipt.seq))
                self.assertEqual(self.ledger.history(key)[0].value, value)
                self.assertEqual(list(self.ledger.list(key, limit=1)), [entry])
                self.assertEqual(self.ledger.prove(subjects.key(key)).version.id, graven.id_of(value))
        self.ledger.put("empty", b"")
        self.assertEqual(self.ledger.get("empty").value + self.ledger.lookup("empty").value, b"")

    def test_bad_arguments_write_nothing(self):
        size, ledger = self.ledger.update().size, self.ledger
        for error, call in [
            (ValueError, lambda: ledger.put("", b"x")),
            (ValueError, lambda: ledger.put("k" * 1025, b"x")),
            (ValueError, lambda: ledger.put("\ud800", b"x")),
            (TypeError, lambda: ledger.put(7, b"x")),
            (TypeError, lambda: ledger.put("k", 7)),
            (TypeError, lambda: ledger.put("k", None)),
            (TypeError, lambda: ledger.put("k", {})),
            (TypeError, lambda: ledger.put("k", io.StringIO(""))),
            (TypeError, lambda: ledger.put("k", b"x", condition="absent")),
            (ValueError, lambda: ledger.commit(Tx())),
            (ValueError, lambda: ledger.get("k", at=0)),
            (ValueError, lambda: ledger.get("k", at=datetime(2026, 1, 1))),
            (ValueError, lambda: ledger.list(at="yesterday")),
            (ValueError, lambda: ledger.list(limit=-1)),
            (ValueError, lambda: self.store.client("localhost:7410")),
            (ValueError, lambda: self.store.client(token="a\r\nb: c")),
            (ValueError, lambda: self.store.client(vault="../x")),
            (graven.ProofError, lambda: self.store.client(log_key="log.vkey")),
            (graven.AccessError, lambda: self.store.client(token="wrong").put("k", LARGE)),
            (graven.ServerError, lambda: self.store.client(vault="missing").get("k")),
            (graven.ServerError, lambda: ledger.get("k", at=size + 1000)),
            (graven.ServerError, lambda: ledger.get("k", at="2001-01-01T00:00:00Z")),
            (graven.ServerError, lambda: ledger.record(size + 1000)),
            (graven.ServerError, lambda: next(ledger.follow(size + 1000))),
            (graven.ServerError, lambda: ledger.delete("never written")),
            (graven.ServerError, lambda: ledger.commit(Tx().put("k", "1").put("k", "2"))),
        ]:
            with self.subTest(line=call.__code__.co_firstlineno):
                self.assertRaises(error, call)
        with self.assertRaises(ZeroDivisionError), ledger.transaction() as tx:
            tx.put("k", "1").put("l", str(1 / 0))
        self.assertEqual(ledger.update().size, size)

    def test_a_drained_source_is_refused(self):
        ledger = self.ledger
        for source in (io.BytesIO(b"short"), io.BytesIO(bytes(3 << 20)), (part for part in [b"a", b"b"])):
            ledger.put("drained", source)
            with self.assertRaisesRegex(ValueError, "already read"):
                ledger.put("drained", source)
        for empty in (io.BytesIO(), iter([])):
            ledger.put("drained", empty)
            self.assertEqual(ledger.get("drained").value, b"")

    def test_conditions(self):
        ledger = self.ledger
        seq = ledger.put("c/1", "one", condition=Condition.absent()).seq
        for failing in [
            Tx().put("c/1", "x", condition=Condition.absent()),
            Tx().put("c/1", "x", condition=Condition.at_seq(seq - 1)),
            Tx().delete("c/1", condition=Condition.has_value(graven.id_of(b"two"))),
            Tx().put("c/1", "x").require("c/2", Condition.present()),
            Tx().put("c/1", "x").require_unchanged("c/", "c0", seq - 1),
        ]:
            with self.assertRaises(graven.ConflictError) as conflict:
                ledger.commit(failing)
            self.assertTrue(conflict.exception.wanted)
        self.assertEqual(ledger.get("c/1").seq, seq)
        tx = Tx().put("c/1", "two", condition=Condition.has_value(graven.id_of(b"one"))).append("note", type="a/b")
        tx.require_unchanged("c/", b"c\xff", seq).require_unchanged("", "", seq).require("c/2", Condition.absent())
        receipt = ledger.commit(tx.delete("c/3", allow_absent=True))
        self.assertEqual([op.kind for op in ledger.ops(receipt.seq)], ["if", "if", "if", "put", "append", "delete"])
        with ledger.value_of(receipt.seq, 4) as note:
            self.assertEqual(note.read(), b"note")
        self.assertEqual([(hit.seq, hit.op, hit.key) for hit in ledger.find("note")], [(receipt.seq, 4, None)])
        self.assertEqual([hit.key for hit in ledger.find(graven.id_of(b"two"))], [b"c/1"])
        with self.assertRaises(graven.ConflictError) as conflict:
            ledger.put("c/1", "three", id=receipt.id)
        self.assertEqual((conflict.exception.id, conflict.exception.seq), (receipt.id, receipt.seq))

    def test_the_past(self):
        ledger = self.ledger
        old, gone, new = ledger.put("p", "old"), ledger.delete("p"), ledger.put("p", "new")
        elsewhere = old.time.astimezone(timezone(timedelta(hours=-7)))
        for at in (old.seq, old.time, elsewhere, ledger.record(old.seq).fields["time"]):
            self.assertEqual(ledger.get("p", at=at).value, b"old")
        for at in (new.seq, new.seq + 1, new.time + timedelta(days=1)):
            self.assertEqual(ledger.get("p", at=at).value, b"new")
            self.assertEqual([v.deleted for v in ledger.history("p", at=at)], [False, True, False])
            self.assertEqual([entry.value for entry in ledger.list("p", end="p0", at=at)], [b"new"])
        for at in (old.seq - 1, gone.seq, gone.time):
            self.assertRaises(graven.NotFoundError, ledger.get, "p", at=at)
        self.assertRaises(graven.NotFoundError, ledger.history, "never written")
        self.assertRaises(graven.NotFoundError, lambda: ledger.history("p")[1].value)
        self.assertIn(ledger.seq_at(old.time), (old.seq, old.seq + 1))

    def test_history_in_pages(self):
        seqs = [self.ledger.put("h", str(n)).seq for n in range(5)]
        whole, sent = self.ledger.history("h"), []

        def through(edit):
            def after(request, body):
                answer = json.loads(body) if request.path.endswith("/Prove") else {}
                if "versions" not in answer:
                    return body
                sent.append(len(answer["versions"]))
                return json.dumps({**answer, "versions": edit(answer["versions"])}).encode()

            return self.store.client(Proxy(self.store, after=after).url)

        self.assertEqual(through(list).history("h", limit=2), whole[:2])
        self.assertEqual(sent, [2])
        self.assertEqual(through(lambda files: files[:2]).history("h", limit=9), whole)
        self.assertEqual([v.value for v in self.ledger.history("h", at=seqs[2], limit=2)], [b"2", b"1"])
        self.assertRaises(graven.NotFoundError, self.ledger.history, "never written", limit=1)
        for edit in (lambda f: [], lambda f: f[1:], lambda f: f[:1] + f[2:], lambda f: f + f[-1:]):
            self.assertRaises(graven.ProofError, through(edit).history, "h", limit=9)

        def too_long(request):
            refusal = (400, b'{"code":"invalid_argument","message":"over the limit"}')
            return request.path.endswith("/Prove") and "Graven-Limit" not in request.headers and refusal

        self.assertEqual(self.store.client(Proxy(self.store, before=too_long).url).history("h"), whole)

        def without_pages(request):
            del request.headers["Graven-Limit"]

        unpaged = self.store.client(Proxy(self.store, before=without_pages).url)
        self.assertEqual([v.value for v in unpaged.history("h", limit=2)], [v.value for v in whole[:2]])

    def test_pages_are_of_one_moment(self):
        ledger, keys = self.ledger, [b"l/%04d" % i for i in range(1010)]
        with ledger.transaction() as tx:
            for key in keys:
                tx.put(key, key)
        entries = ledger.list("l/", values=True)
        change = ledger.commit(Tx().delete("l/1009").delete("l/1007").put("l/1008+", "x").put("l/1006", "y"))
        self.assertEqual([entry.value for entry in entries], keys)
        self.assertEqual(ledger.count("l/"), 1009)
        # A transaction's own record lies between two commits.
        backwards = ledger.list("l/", reverse=True, limit=4, at=change.seq, values=True)
        self.assertEqual([entry.value for entry in backwards], [b"x", b"l/1008", b"y", b"l/1005"])
        self.assertEqual([entry.key for entry in ledger.list(start="l/0002", end="l/0004")], keys[2:4])
        self.assertEqual(list(ledger.list("l/", limit=0)) + list(ledger.list("nothing/")), [])
        self.assertEqual(list(ledger.list(start="m", end="l")), [])

    def test_large_values(self):
        path = self.temporary() / "large"
        path.write_bytes(b"skip" + LARGE)
        with open(path, "rb") as file:
            file.read(4)
            receipt = self.ledger.put("large", file, id="large")
        self.assertEqual(self.ledger.get("large").value, LARGE)
        again = self.ledger.put("large", iter([LARGE[:5], LARGE[5:]]), id="large")
        self.assertEqual((again.seq, again.replayed), (receipt.seq, True))

        medium = LARGE[:300_000]
        with self.ledger.transaction() as tx:
            with gzip.open(io.BytesIO(gzip.compress(medium, 0))) as file:
                tx.put("medium", file)
            for i in range(100):  # a wide record does not say how its values were cut into chunks
                tx.put(f"wide/{i}", medium[: 256 << 10] if i == 0 else "")
        with self.ledger.open("medium") as file:
            self.assertEqual(file.read(), medium)

        with tarfile.open(path.with_suffix(".tar"), "w") as archive:
            archive.add(path, "member")
        with tarfile.open(path.with_suffix(".tar")) as archive:
            self.assertEqual(list(self.ledger.find(archive.extractfile("member"))), [])

        tx = Tx().put("torn", path)
        path.write_bytes(LARGE)
        self.assertRaisesRegex(graven.GravenError, "changed while it was read", self.ledger.commit, tx)
        self.assertRaises(graven.NotFoundError, self.ledger.get, "torn")

    def test_a_wrong_stream_keeps_failing(self):
        self.ledger.put("flipped", LARGE[:100_000])
        proxy = Proxy(self.store, after=lambda request, body: body[::-1] if request.command == "GET" else body)
        entry = self.store.client(proxy.url).lookup("flipped")
        self.assertRaises(graven.VerificationError, entry.open)
        with entry.stream() as stream:
            self.assertRaises(graven.VerificationError, stream.read)
            self.assertRaises(graven.VerificationError, stream.read)

    def test_a_proxy_with_a_size_limit(self):
        proxy = Proxy(self.store, before=lambda request: len(request.body) > 200_000 and (413, b"<p>too large"))
        self.store.client(proxy.url).commit(Tx().put("x/1", LARGE[:600_000]).put("x/2", LARGE[:250_000]))
        self.assertEqual([entry.value for entry in self.ledger.list("x/")], [LARGE[:600_000], LARGE[:250_000]])

    def test_a_lost_receipt_is_one_write(self):
        lost = []

        def lose_the_first_receipt(request, body):
            return lost.append(body) if request.path.endswith("/Commit") and not lost else body

        receipt = self.store.client(Proxy(self.store, after=lose_the_first_receipt).url).put("once", "1")
        self.assertEqual((len(lost), receipt.replayed, len(self.ledger.history("once"))), (1, True, 1))

    def test_threads(self):
        ledger = self.store.client(state=self.temporary() / "checkpoint")

        def write_and_read(i):
            ledger.put(f"t/{i}", str(i))
            return int(ledger.get(f"t/{i}").value)

        with ThreadPoolExecutor(6) as pool:
            self.assertEqual(list(pool.map(write_and_read, range(30))), list(range(30)))
        self.assertEqual(ledger.state_file.read_bytes(), ledger.checkpoint.note)

    def test_named_vault(self):
        other = self.store.client(vault="other", log_key=self.other_key)
        other.put("only there", "1")
        self.assertRaises(graven.NotFoundError, self.ledger.get, "only there")
        kinds = [record.kind for record in other.follow(wait=False)]
        self.assertEqual(kinds, ["genesis", "commit", *STARTUP, "tx", "commit"])
        with self.assertRaises(graven.ProofError) as refusal:
            self.store.client(vault="other").get("only there")
        self.assertEqual(refusal.exception.code, "origin")


class RestartTest(ServerTest):
    def test_follow_has_patience_for_each_outage(self):
        codes, clock = ["unavailable"] * 3 + ["permission_denied"], mock.Mock(return_value=0)

        def end_after_a_minute(request):
            if not request.path.endswith("/Follow"):
                return None
            clock.return_value += 60
            end = b'{"error":{"code":"%b"}}' % codes.pop(0).encode()
            return 200, b"\x02" + len(end).to_bytes(4, "big") + end

        store = Store(self).serve()
        ledger = store.client(Proxy(store, before=end_after_a_minute).url, patience=15)
        with mock.patch("time.monotonic", clock):
            self.assertRaises(graven.AccessError, next, ledger.follow())

    def test_watches_outlast_a_killed_server(self):
        store = Store(self).serve()
        ledger = store.client(patience=120)
        keys, events = ledger.watch("w/"), ledger.watch_events("w")
        with ThreadPoolExecutor(2) as pool:
            for n in range(3):
                change, event = pool.submit(next, keys), pool.submit(next, events)
                if n:
                    if os.environ.get("GRAVEN_DEPLOYMENT", "server") == "server":  # a stand-in's servers would remain
                        store.process.kill()
                    store.stop()
                    store.serve()
                ledger.put(f"w/{n}", "v")
                ledger.append_events("w", [{"n": n}])
                self.assertEqual((change.result().key, event.result().json()["n"]), (b"w/%d" % n, n))

    def test_follow_and_upload_survive_a_restart(self):
        store = Store(self).serve()
        restarts = []

        def restart_before_the_commit(request):
            if request.path.endswith("/Commit") and not restarts:
                store.stop()
                restarts.append(store.serve())

        with closing(store.client(patience=120).follow()) as records:
            self.assertEqual([next(records).seq, next(records).seq], [0, 1])
            receipt = store.client(Proxy(store, before=restart_before_the_commit).url).put("a", LARGE[:300_000])
            self.assertIn(receipt.seq, [next(records).seq for _ in range(2, receipt.seq + 1)])
        self.assertEqual((len(restarts), store.client().get("a").value), (1, LARGE[:300_000]))
        store.stop()
        self.assertRaises(graven.TransportError, store.client(patience=0).get, "a")
