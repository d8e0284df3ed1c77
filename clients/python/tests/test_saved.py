"""Proofs, keys and policies as people save them."""

import textwrap
import unittest

from support import FORMAT

# isort: split
from graven.verify import ProofError, read_key, read_policy, verify_proof

PLAIN, ARMORED, KEY = (
    (FORMAT / "armor" / name).read_text("utf-8") for name in ("plain.proof", "armored.proof", "log.vkey")
)
RESAVED = {
    "unchanged": lambda text: text.encode(),
    "a string": lambda text: text,
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "a byte order mark": lambda text: text.encode("utf-8-sig"),
    "UTF-16 with CRLF": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "big-endian UTF-16": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "no final newline": lambda text: text.rstrip("\n").encode(),
    "blank lines at the end": lambda text: (text + "\n \r\n\n").encode(),
}
MAILED = {
    "wrapped": lambda text: "\n".join(textwrap.fill(line, 20, break_on_hyphens=False) for line in text.split("\n")),
    "quoted": lambda text: "Ada wrote:\n" + textwrap.indent(text, "> ") + "Regards\n",
    "CR alone": lambda text: text.replace("\n", "\r"),
    "no-break spaces": lambda text: text.replace(" ", "\xa0"),
    "quoted-printable": lambda text: text.replace("=", "=3D").replace("\n", "=20\n"),
}


class SavedFiles(unittest.TestCase):
    def test_changes_that_can_be_undone(self):
        for name, save in RESAVED.items():
            for proof in PLAIN, ARMORED:
                with self.subTest(name):
                    self.assertEqual(verify_proof(save(proof), save(KEY)).file, PLAIN.encode())
        from_paths = verify_proof(FORMAT / "armor/armored.proof", FORMAT / "armor/log.vkey")
        self.assertEqual(from_paths.file, PLAIN.encode())

    def test_only_armor_survives_mail(self):
        for name, mail in MAILED.items():
            with self.subTest(name):
                self.assertEqual(verify_proof(mail(ARMORED), KEY).file, PLAIN.encode())
                self.assertRaises(ProofError, verify_proof, mail(PLAIN), KEY)

    def test_refused(self):
        lines = ARMORED.splitlines(keepends=True)
        for name, file in {
            "empty": "",
            "two armored proofs": ARMORED * 2,
            "two plain proofs": PLAIN * 2,
            "a plain proof beside armor": ARMORED + PLAIN,
            "no END": "".join(lines[:-1]),
            "no BEGIN": "".join(lines[1:]),
            "a line missing": "".join(lines[:3] + lines[4:]),
            "no hyphens": ARMORED.replace("-----", ""),
            "markup": ARMORED.replace("\n", "<br>\n"),
            "cut inside an unknown signature": PLAIN + "\u2014 witness AAAAAAAAAAAA",
            "UTF-32": PLAIN.encode("utf-32"),
            "UTF-16 without a mark": PLAIN.encode("utf-16-le"),
            "half of a UTF-16 character": PLAIN.encode("utf-16")[:-1],
        }.items():
            with self.subTest(name), self.assertRaises(ProofError) as refusal:
                verify_proof(file, KEY)
            self.assertEqual(refusal.exception.code, "format", name)

    def test_expectations(self):
        for code, expectation in [
            ("subject", {"subject": "another key"}),
            ("value", {"value": b"another value"}),
            ("too_old", {"min_size": 10**6}),
            ("subject", {"actor": KEY}),
            ("signature", {"cosigners": [KEY]}),
        ]:
            with self.assertRaises(ProofError) as refusal:
                verify_proof(PLAIN, KEY, **expectation)
            self.assertEqual(refusal.exception.code, code)

    def test_keys(self):
        key = KEY.split()[0]
        self.assertEqual(read_key(f"The key:\n\n    {key}  \n"), key)
        with self.assertRaises(ProofError) as refusal:
            read_key("PRIVATE+KEY+" + key)
        self.assertNotIn(key[-20:], str(refusal.exception))

    def test_a_truncated_quorum(self):
        self.assertEqual(len(read_policy(f"log {KEY.split()[0]}\r\nquorum none").logs), 1)
        self.assertRaisesRegex(ProofError, "truncated", read_policy, "group g any w\ngroup g2 any v\nquorum g")
