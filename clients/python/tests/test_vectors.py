"""The verifier against the golden vectors of testdata/format, and against vectors that others made."""

import hashlib
import json
import unittest

from support import FORMAT, REPOSITORY, field, load

# isort: split
from graven.verify import Policy, ProofError, Verifier, crypto, subjects
from graven.verify.checkpoint import open_checkpoint
from graven.verify.encryption import StoredHash, ValueKey
from graven.verify.keys import MLDSA, Key
from graven.verify.merkle import leaf_hash
from graven.verify.reader import decode64, encode64, id_of, sha256
from graven.verify.records import jump, parse_op, parse_record
from graven.verify.sqlkeys import spell

HAS_MLDSA = crypto.verify_mldsa44(bytes(1312), b"", bytes(2420)) is not None

# A reader may call a broken proof either malformed or not proven.
CODES = {
    "malformed": {"format", "proof"},
    "not proven": {"format", "proof"},
    "unknown version": {"version"},
    "too old": {"too_old"},
}


class Vectors(unittest.TestCase):
    def each(self, vectors, run, inspect):
        for vector in vectors:
            with self.subTest(vector["name"]):
                if vector["want"] == "ok":
                    inspect(vector, run(vector))
                    continue
                with self.assertRaises(ProofError) as refusal:
                    run(vector)
                self.assertIn(refusal.exception.code, CODES.get(vector["want"], {vector["want"]}), refusal.exception)

    @staticmethod
    def verify(v):
        return Verifier(v["vkey"]).verify(field(v, "file"), subject=v.get("subject"), min_size=v.get("min_size", 0))

    def test_keys(self):
        def inspect(v, key):
            self.assertEqual((key.type, key.id), (v["type"], v["id"]))

        self.each(load("proof/keys"), lambda v: Key.parse(v["vkey"]), inspect)

    def test_checkpoints(self):
        def run(v):
            return open_checkpoint(field(v, "note"), [Key.parse(key) for key in v["vkeys"]])

        def inspect(v, c):
            self.assertEqual((c.origin, c.size, encode64(c.root)), (v["origin"], v.get("size", 0), v["root"]))

        vectors = load("proof/checkpoints")
        if not HAS_MLDSA:
            wrong = vectors.pop([v["name"] for v in vectors].index("cosignature of another time"))
            self.assertEqual([line.checked for line in run(wrong).signatures], [True, False])
        self.each(vectors, run, inspect)

    def test_policies(self):
        def run(v):
            return Verifier(policy=Policy(field(v, "policy"))).open_checkpoint(field(v, "note"))

        def inspect(v, c):
            cosigned = [{"vkey": s.key.text, "time": s.seconds} for s in c.signatures if s.seconds is not None]
            self.assertEqual((c.origin, c.size, cosigned), (v["origin"], v["size"], v.get("cosigned", [])))

        vectors = load("proof/policies")
        if not HAS_MLDSA:
            next(v for v in vectors if v["name"] == "two of three")["want"] = "unknown version"
        self.each(vectors, run, inspect)

    def test_keys_and_records(self):
        def inspect(v, r):
            under = v["under"]
            self.assertEqual((r.checkpoint.size, encode64(r.checkpoint.root)), (under["size"], under["root"]))
            if v["claim"] == "record":
                self.assertEqual((r.record.seq, r.record.line.decode()), (v.get("seq", 0), v["line"]))
                return
            self.assertEqual(r.kind, v["claim"].replace("deleted", "absent"))
            self.assertEqual((f"{r.space:02x}", encode64(r.key)), (v["space"], v["key64"]))
            self.assertEqual(encode64(r.commit.fields["state"]), under["state"])
            self.assertEqual(r.version is None, v["claim"] == "absent")
            if r.version:
                got = r.version.seq, r.version.n, r.version.id, r.version.size, r.version.type
                self.assertEqual(got, (v["seq"], v["n"], v.get("value", ""), v.get("size", 0), v.get("type", "")))

        self.each(load("proof/proofs"), self.verify, inspect)

    def test_claims(self):
        def inspect(v, r):
            got = vars(r)
            versions = got.get("entries") or got.get("versions") or filter(None, [got.get("version")])
            self.assertEqual([(x.seq, x.n) for x in versions], [(x["seq"], x["n"]) for x in v.get("versions", [])])
            self.assertEqual("commit" in got and r.commit.seq, v.get("commit", False))
            self.assertEqual((got.get("more", False), got.get("count", 0)), (v.get("more", False), v.get("live", 0)))
            self.assertEqual(encode64(got.get("root", b"")), v.get("old_root", ""))
            if "at" in v:
                self.assertEqual(r.at, v["at"])
            if "line" in v:
                self.assertEqual((got.get("op") or got.get("record") or r.commit).line.decode(), v["line"])
            if "signer" in v:
                want = "ok" if v.get("signed") else "signature"
                if want == "ok" and Key.parse(v["signer"]).type == MLDSA and not HAS_MLDSA:
                    want = "unknown version"
                self.each(
                    [{**v, "want": want}],
                    lambda v: Verifier(v["vkey"]).verify(v["file"], actor=v["signer"]),
                    lambda _, signed: self.assertTrue(signed.checked),
                )

        self.each(load("proof/claims") + load("proof/transitions"), self.verify, inspect)

    def test_every_edit_is_refused(self):
        for v in load("proof/refused"):
            verifier, file = Verifier(v["vkey"]), field(v, "file")
            verifier.verify(file)
            for edit in v["edits"]:
                at = edit.get("at", 0)
                edited = file[:at] + field(edit, "put") + file[at + edit.get("cut", 0) :]
                if end := edited.find(b"\nsum ") + 1:
                    edited = edited[: end + 4] + sha256(edited[:end])[:8].hex().encode() + edited[end + 20 :]
                with self.assertRaises(ProofError, msg=f"{v['name']}: {edit}"):
                    verifier.verify(edited)

    def test_handover(self):
        old = (FORMAT / "handover/old.vkey").read_text().strip()
        file = (FORMAT / "handover/handover").read_bytes()
        result = Verifier(old).verify(file, subject="handover:3")
        self.assertIn(old, result.former_keys)
        self.assertEqual(Verifier(old).follow(file).log_keys, [result.log_key])
        with self.assertRaises(ProofError) as refusal:
            Verifier(old).verify((FORMAT / "handover/handover-next-version").read_bytes())
        self.assertEqual(refusal.exception.code, "version")

    def test_new_origin(self):
        def verify(name, key="new"):
            verifier = Verifier((FORMAT / f"origin/{key}.vkey").read_text().strip())
            return verifier.verify((FORMAT / "origin" / name).read_bytes())

        self.assertEqual([loss.reason for loss in verify("handover").predecessors], ["fire"])
        self.assertEqual(verify("signed").kind, "signed")
        self.assertRaisesRegex(ProofError, "new origin.*fire", verify, "handover", "old")
        self.assertRaisesRegex(ProofError, "another root", verify, "handover-wrong-root")

    def test_records(self):
        names = [f"record/{path.stem}" for path in (FORMAT / "record").glob("record-*.json")]
        self.assertTrue(names)
        for v in (vector for name in names for vector in load(name)):
            with self.subTest(v["name"]):
                if v["valid"]:
                    self.assertEqual(parse_record(field(v, "line")).known, v["meaning"] == "known")
                else:
                    self.assertRaises(ProofError, parse_record, field(v, "line"))

    def test_ops_and_subjects(self):
        for v in load("record/op"):
            self.assertEqual(encode64(leaf_hash(parse_op(v["op"].encode()).line)), v["digest"])
        for v in load("record/jump"):
            self.assertEqual(jump(v["n"]), v["j"])
        for v in load("record/subject"):
            if v["valid"]:
                space = int(json.loads(v["subject"]).get("space", "6b"), 16)
                self.assertEqual(subjects.history(decode64(v["key"]), space=space), "history:" + v["subject"])

    def test_rows(self):
        for v in load("sql/keys"):
            if v["value"] is not None:
                self.assertEqual(f"{spell(v['type'], v['value'])} ", v["key"], v)
        for rows in load("sql/rows"), load("sql/rows2"), load("sql/rows3"):
            for v in rows["files"]:
                with self.subTest(v["what"]):
                    if v.get("rows") is None:
                        self.assertRaises(ProofError, Verifier(rows["vkey"]).verify, v["file"])
                    else:
                        result = Verifier(rows["vkey"]).verify(v["file"])
                        self.assertEqual((result.rows, result.at), (v["rows"], v.get("at", result.at)))

    def test_encrypted_values(self):
        for v in load("retention/values"):
            digest = StoredHash(ValueKey(v["valueKey"]))
            for byte in v["plaintext"].encode():
                digest.update(bytes([byte]))
            self.assertEqual(digest.id, id_of(bytes.fromhex(v["stored"])))

    def test_ed25519_edge_cases(self):
        path = REPOSITORY.parent / "shared" / "vectors" / "ed25519vectors.json"
        if not path.exists():
            self.skipTest("the Ed25519 vectors are not beside the repository")
        vectors = json.loads(path.read_bytes())
        self.assertEqual(len(vectors), 914)
        accepted = 0
        for v in vectors:
            flags, material = set(v["flags"] or ()), b"\x01" + bytes.fromhex(v["key"])
            key_id = hashlib.sha256(b"a\n" + material).hexdigest()[:8]
            text = f"a+{key_id}+{encode64(material)}"
            if flags & {"low_order_A", "non_canonical_A"}:
                self.assertRaises(ProofError, Key.parse, text)
                continue
            valid = Key.parse(text).verify(v["msg"].encode(), bytes.fromhex(v["sig"]))
            self.assertEqual(valid, not flags & {"non_canonical_R", "low_order_residue"}, v)
            accepted += valid
        self.assertGreater(accepted, 0)
