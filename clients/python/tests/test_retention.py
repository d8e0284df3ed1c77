"""Encrypted, shredded and expired values, against a real server."""

import json
import random
import shutil
import time

from servers import Proxy, ServerTest, Store

# isort: split
import graven
from graven import Tx, verify_proof


class RetentionTest(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = Store(cls)
        cls.store.run("retention", "set", "secret", "--encrypt")
        cls.store.run("retention", "set", "brief", "--keep", "1s")
        cls.ledger = cls.store.serve().client()

    def test_encrypted_values(self):
        values = {"e/empty": b"", "e/large": random.Random(2).randbytes(3_200_000), "e/small": b"Ada"}
        tx = Tx(retention_class="secret", data_subject="ada")
        for key, value in values.items():
            tx.put(key, value)
        first = self.ledger.commit(tx)
        self.assertEqual(self.ledger.commit(tx).seq, first.seq)
        for key, value in values.items():
            for entry in self.ledger.get(key), self.ledger.lookup(key):
                self.assertEqual((entry.value, entry.size), (value, len(value)))
                self.assertNotEqual(entry.id, graven.id_of(value))
        self.assertEqual([entry.value for entry in self.ledger.list("e/s", values=True)], [b"Ada"])
        self.ledger.put("e/same size", b"Bob", retention_class="secret")
        self.assertEqual([hit.key for hit in self.ledger.find(b"Ada")], [b"e/small"])

        verify_proof(entry.proof, self.store.key, value=b"Ada", value_key=entry.value_key)
        for value, value_key in (b"Bob", entry.value_key), (b"Ada", None):
            with self.assertRaises(graven.ProofError):
                verify_proof(entry.proof, self.store.key, value=value, value_key=value_key)

    def test_bindings_reasons_and_warnings(self):
        self.store.run("retention", "bind", "secret", "--prefix", "bound/", "--require-subject")
        large = random.Random(3).randbytes(300_000)
        tx = Tx(reason="für die Akte").put("bound/large", large, data_subject="kim").put("free/large", large)
        for number in range(50):  # a wide record
            tx.put(f"free/{number}", "v")
        receipt = self.ledger.commit(tx)
        self.assertEqual((self.ledger.commit(tx).seq, receipt.warnings), (receipt.seq, ()))
        ops = self.ledger.ops(receipt.seq)
        self.assertEqual((bool(ops[0].enc), bool(ops[1].enc), ops[-1].type), (True, False, "text/vnd.graven.reason"))
        self.assertEqual([self.ledger.get(key).value for key in ("bound/large", "free/large")], [large, large])
        self.ledger.put("bound/small", "v", data_subject="kim", reason="new")
        self.assertRaisesRegex(graven.ServerError, "requires a data subject", self.ledger.put, "bound/small", "v")
        self.assertEqual(self.ledger.ops(self.ledger.delete("free/0", reason="old").seq)[1].id, graven.id_of(b"old"))
        self.ledger.put("free/1", "v", retention_class="secret")
        self.assertTrue(self.ledger.ops(self.ledger.put("free/1", "v").seq)[0].enc)
        self.assertRaises(ValueError, Tx, reason=" ")

    def test_history_has_time_actor_and_reason(self):
        token = self.store.run("grant", "Jürgen", "--role", "read,append,prove", "--prefix", "h/").strip()
        limited, wide = self.store.client(token=token), Tx(reason="für die Akte")
        for number in range(50):
            wide.put(f"h/{number}", "v")
        receipts = [
            self.ledger.commit(wide),
            limited.put("h/0", "v"),
            self.ledger.put("h/0", "v", retention_class="secret", data_subject="hal", reason="private"),
            self.ledger.delete("h/0", reason="left"),
        ]
        self.assertEqual(self.ledger.history("h/0")[1].reason, "private")
        self.store.run("shred", "--data-subject", "hal", "--partial", "--reason", "asked")
        versions = self.ledger.history("h/0")[::-1]
        self.assertEqual([v.time for v in versions], [self.ledger.record(r.seq).time for r in receipts])
        self.assertEqual(
            [(v.actor, v.reason, v.reason_missing) for v in versions],
            [("admin", "für die Akte", ""), ("Jürgen", "", ""), ("admin", "", "erased"), ("admin", "left", "")],
        )
        entry = limited.lookup("h/1")
        self.assertRaises(graven.AccessError, lambda: entry.actor)
        proxy = Proxy(self.store, after=lambda request, body: b"lied" if body == b"left" else body)
        newest = self.store.client(proxy.url).history("h/0")[0]
        self.assertRaises(graven.VerificationError, lambda: newest.reason)

    def test_claimed_actor(self):
        token = self.store.run("grant", "app", "--role", "append", "--prefix", "c/").strip()
        app = self.store.client(token=token)
        app.put("c/1", "v", claimed_actor="é" * 128)
        with app.transaction(claimed_actor="bob", reason="typo") as tx:
            tx.put("c/1", "w")
        app.delete("c/1", claimed_actor="cid")
        self.ledger.put("c/1", "v", retention_class="secret", data_subject="ida", claimed_actor="ida")
        self.store.run("shred", "--data-subject", "ida", "--partial", "--reason", "asked")
        self.assertEqual(
            [(v.actor, v.claimed_actor, v.claimed_actor_missing, v.reason) for v in self.ledger.history("c/1")],
            [
                ("admin", "", "erased", ""),
                ("app", "cid", "", ""),
                ("app", "bob", "", "typo"),
                ("app", "é" * 128, "", ""),
            ],
        )
        for name in " ", "a\nb", "a\x85b", "é" * 128 + "e":
            self.assertRaisesRegex(ValueError, "claimed_actor", Tx, claimed_actor=name)

    def test_a_server_that_does_not_encrypt(self):
        def drop_the_subject(request):
            fields = json.loads(request.body)
            fields.pop("dataSubject", None)
            request.body = json.dumps(fields).encode()
            request.headers.replace_header("Content-Length", str(len(request.body)))

        ledger = self.store.client(Proxy(self.store, before=drop_the_subject).url)
        self.assertRaisesRegex(graven.VerificationError, "clear text", ledger.put, "open", "x", data_subject="eve")

    def test_shredded_value(self):
        seq = self.ledger.put("s/1", "Grace", retention_class="secret", data_subject="grace").seq
        self.store.run("shred", "--data-subject", "grace", "--reason", "asked")
        for read in (self.ledger.get, self.ledger.open, lambda key: next(self.ledger.list(key, values=True)).value):
            with self.assertRaises(graven.ErasedError) as erased:
                read("s/1")
            self.assertTrue(erased.exception.proven and erased.exception.seq > seq)
        self.assertEqual(self.ledger.lookup("s/1").seq, seq)

    def test_lost_value(self):
        store = Store(type(self))
        store.run("retention", "set", "secret", "--encrypt")
        store.run("put", "l/1", "token", "--class", "secret")
        token = store.run("grant", "app", "--role", "read,prove", "--prefix", "l/").strip()
        shutil.rmtree(next(store.folder.glob("**/meta/keys/data")))
        report = json.loads(store.serve().run("keyring", "write-off", "--reason", "fire", "-o", "json"))
        for ledger in store.client(), store.client(token=token):
            with self.assertRaisesRegex(graven.LostError, "is lost") as lost:
                ledger.get("l/1")
            self.assertEqual((lost.exception.proven, [lost.exception.seq]), (True, report["records"]))

    def test_false_erasures(self):
        self.ledger.put("clear", "x")
        self.ledger.put("kept", "x", retention_class="secret")
        data_key = self.ledger.lookup("kept").op.enc.removeprefix("ctr1.")
        claim = {"code": "failed_precondition", "reason": "erased"}
        proxy = Proxy(self.store, lambda request: request.command == "GET" and (410, json.dumps(claim).encode()))
        ledger = self.store.client(proxy.url)
        dated = {"seq": 2, "time": "2026-01-01T00:00:00Z"}
        shred = {**dated, "dataKey": data_key}
        for claim["erased"] in (None, dated, shred, {**shred, "lost": "key"}):
            for key in ("clear", "kept"):
                self.assertRaises(graven.VerificationError, ledger.open, key)
        claim["erased"] = {"seq": 2, "dataKey": data_key}
        self.assertRaisesRegex(graven.VerificationError, "write-off.*trust_erasures", ledger.open, "kept")
        with self.assertRaises(graven.ErasedError) as erased:
            self.store.client(proxy.url, trust_erasures=True).open("kept")
        self.assertFalse(erased.exception.proven)

    def test_expired_value(self):
        receipt = self.ledger.put("b/1", "for a second", retention_class="brief")
        self.store.run("retention", "set", "brief", "--close")
        time.sleep(max(0, receipt.time.timestamp() + 1.01 - time.time()))  # the period is the event
        self.store.run("dispose")
        with self.assertRaises(graven.ErasedError) as erased:
            self.ledger.get("b/1")
        self.assertEqual((erased.exception.proven, erased.exception.data_key), (True, ""))

    def test_moved_value(self):
        store = Store(type(self))
        store.run("policy", "set", "--moves")
        store.run("retention", "set", "secret", "--encrypt")
        ledger = store.serve().client()
        for name, size in ("ann", 20_000), ("bob", 10):
            ledger.put(name, bytes(size), retention_class="secret", data_subject=name)
        store.run("shred", "--data-subject", "ann", "--reason", "request")
        seq = json.loads(store.run("dispose", "-o", "json"))["disposed"][0]["seq"]
        self.assertEqual(ledger.get("bob").value, bytes(10))
        erased = {"seq": seq, "time": "2026-01-01T00:00:00Z"}
        claim = json.dumps({"code": "failed_precondition", "reason": "erased", "erased": erased}).encode()
        ledger = store.client(Proxy(store, lambda request: request.command == "GET" and (410, claim)).url)
        self.assertRaises(graven.ErasedError, ledger.open, "ann")
        self.assertRaises(graven.VerificationError, ledger.open, "bob")
