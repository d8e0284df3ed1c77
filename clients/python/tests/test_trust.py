"""Saved checkpoints, forks, new keys, witnesses and TLS, against real servers."""

import ipaddress
import os
import shutil
import subprocess
import sys
from contextlib import closing
from datetime import datetime
from unittest import mock

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from servers import STARTUP, TOKEN, Proxy, ServerTest, Store
from support import PROJECT

# isort: split
import graven
from graven import subjects, verify_proof

WRITER = """
import sys, graven
url, token, key, state, name = sys.argv[1:]
ledger = graven.Client(url, token=token, log_key=key, state=state)
for i in range(10):
    size = ledger.put(f"{name}/{i}", "x").checkpoint.size
    assert int(ledger.state_file.read_bytes().split()[1]) >= size, "an older checkpoint has replaced a newer one"
"""


def write_certificate(folder):
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, datetime(2020, 1, 1), datetime(2120, 1, 1))
    address = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    certificate = builder.add_extension(address, critical=False).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    (folder / "tls.crt").write_bytes(certificate.public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (folder / "tls.key").write_bytes(private)


class TrustTest(ServerTest):
    def assert_refused(self, code, call, *arguments, **options):
        with self.assertRaises(graven.ProofError) as refusal:
            call(*arguments, **options)
        self.assertEqual(refusal.exception.code, code, refusal.exception)

    def test_rollback_and_fork(self):
        store, state = Store(self), self.temporary() / "checkpoint"
        twin = Store(self, shutil.copytree(store.folder, self.temporary() / "twin")).serve()
        store.serve().client(state=state).put("a", "true")
        store.stop()
        saved, misled = state.read_bytes(), twin.client(state=state)
        self.assert_refused("too_old", misled.get, "a")
        self.assert_refused("too_old", misled.update)
        for _ in range(2):  # first with the same size, then with a larger one
            twin.client().put("a", "false")
            with self.assertRaises(graven.ForkError) as fork:
                misled.get("a")
            known, proof = fork.exception.files
            self.assertEqual(fork.exception.known, saved)
            with self.assertRaises(AssertionError) as verdict:
                store.run("verify", proof, "--old", known, "--vkey", store.key.split()[0])
            self.assertRegex(str(verdict.exception), "two histories|root")
        self.assertEqual(state.read_bytes(), saved)
        self.assertRaises(graven.ForkError, twin.client(state=state).accept, twin.client().update().note)

    def test_the_default_file_is_that_of_the_command(self):
        store = Store(self).serve()
        store.run("status")
        (file,) = store.folder.glob(".local/state/graven/logs/*/checkpoint")
        with mock.patch.dict(os.environ, {"XDG_STATE_HOME": str(store.folder / ".local/state")}):
            ledger = store.client(state=None)
            self.assertEqual((ledger.state_file, ledger.checkpoint.size), (file, 2 + len(STARTUP)))
            ledger.put("a", "1")
            self.assertEqual(store.run("get", "a"), "1")
            store.stop()
            successor = Store(self)
            successor.url = store.url
            successor.serve().client(state=None).put("a", "another log at the same URL")
            self.assertEqual(store.client(state=None).checkpoint, ledger.checkpoint)
            self.assertEqual(successor.client(state=None).checkpoint.size, 4 + len(STARTUP))

    def test_the_default_file_follows_the_log_to_another_address(self):
        store, home = Store(self).serve(), self.temporary()
        by_url = home / "graven" / "http:%2F%2Flocalhost:1" / "main" / "checkpoint"
        by_url.parent.mkdir(parents=True)
        store.client(state=by_url).put("a", "1")
        with mock.patch.dict(os.environ, {"XDG_STATE_HOME": str(home)}):
            self.assertIsNone(Store(self).serve().client(state=None).checkpoint)
            self.assertEqual(store.client(state=None).checkpoint.note, by_url.read_bytes())
            newest = store.client(state=None).put("a", "2").checkpoint
            self.assertEqual(graven.Client("http://localhost:2", log_key=store.key).checkpoint, newest)

    def test_a_token_requires_tls_or_this_machine(self):
        key = Store(self).key  # a new client sends nothing
        for host in ("localhost", "127.0.0.2", "[::1]"):
            graven.Client(f"http://{host}", log_key=key, token=TOKEN, state=False)
        graven.Client("https://ledger.invalid", log_key=key, token=TOKEN, state=False)
        graven.Client("http://ledger.invalid", log_key=key, state=False)
        for url in ("http://localhost.invalid", ["http://localhost", "http://ledger.invalid"]):
            with self.assertRaisesRegex(ValueError, "without TLS"):
                graven.Client(url, log_key=key, token=lambda: TOKEN, state=False)

    def test_processes_share_a_file(self):
        store, state = Store(self).serve(), self.temporary() / "checkpoint"
        command = [sys.executable, "-c", WRITER, store.url, TOKEN, store.key, state]
        environment = os.environ | {"PYTHONPATH": str(PROJECT / "src")}
        writers = [subprocess.Popen([*command, name], env=environment) for name in "ab"]
        self.assertEqual([writer.wait(120) for writer in writers], [0, 0])
        self.assertEqual(store.client(state=state).checkpoint, store.client().update())
        state.write_bytes(state.read_bytes()[:-20])
        self.assertRaises(graven.StateError, store.client, state=state)

    def test_handover(self):
        store, state = Store(self).serve(), self.temporary() / "checkpoint"
        ledger = store.client(state=state)
        first = ledger.put("a", "1", id="before")
        old_states = [shutil.copy(state, self.temporary()) for _ in range(2)]
        keys = [store.run("key", "rotate").split()[0] for _ in range(2)]
        for new_key in keys:
            old_state = old_states.pop()
            self.assertEqual(store.client(state=old_state, log_key=new_key).get("a").value, b"1")
            self.assertEqual(store.client(state=old_state).log_key, keys[1])
        proof = ledger.get("a").proof
        self.assertEqual((ledger.log_key, store.client(state=state).log_key), (new_key, new_key))
        self.assertEqual(ledger.put("a", "1", id="before").seq, first.seq)
        self.assert_refused("signature", ledger.accept, first.checkpoint.note)
        self.assert_refused("signature", verify_proof, proof, store.key)
        verify_proof(proof, store.key, handover=state.with_suffix(".handover"), subject=subjects.key("a"), value="1")

    def test_answers_that_a_handover_overtakes(self):
        store, rotations = Store(self).serve(), []

        def rotate_while_the_answer_travels(request, body):
            if request.path.endswith("/Commit") and not rotations:
                rotations.append(store.run("key", "rotate"))
                ledger.update()
            return body

        ledger = store.client(Proxy(store, after=rotate_while_the_answer_travels).url)
        self.assertTrue(ledger.put("a", "1").replayed)

        follower = store.client()
        with closing(follower.follow()) as records:
            first = next(records)
            follower.put("b", "its record waits in the stream, under the old key")
            store.run("key", "rotate")
            size = follower.update().size
            self.assertEqual([first.seq] + [next(records).seq for _ in range(1, size)], list(range(size)))

    def test_witnesses(self):
        store = Store(self)
        (store.folder / "logs").write_text(f"log {store.key.split()[0]}\nquorum none\n")
        witness, url = store.start("witness", "--dir", "w", "--logs", "logs", "--name", "w", "--listen", "127.0.0.1:0")
        witness_key = witness.stdout.readline().split()[1].decode()
        policy = store.folder / "policy"
        policy.write_text(f"log {store.key.split()[0]}\nwitness w {witness_key} {url}\nquorum w\n")
        self.assert_refused("quorum", store.serve().client(witnesses=policy).get, "a")
        store.run("witnesses", "set", "policy")
        store.stop()
        ledger = store.serve().client(witnesses=policy)
        ledger.put("a", "1")
        self.assertEqual(ledger.get("a").value, b"1")
        proof = ledger.prove(subjects.key("a"), cosigned=True).file
        self.assertEqual(verify_proof(proof, policy=policy, cosigners=[witness_key]).kind, "present")

    def test_tls(self):
        store = Store(self)
        write_certificate(store.folder)
        store.serve("--tls-cert", "tls.crt", "--tls-key", "tls.key")
        ledger = store.client(ca_file=store.folder / "tls.crt")
        ledger.put("a", bytes(300_000))
        self.assertEqual(ledger.lookup("a").value, bytes(300_000))
        self.assertEqual(len(list(ledger.follow(wait=False))), ledger.checkpoint.size)
        self.assertRaisesRegex(graven.TransportError, "ca_file", store.client().get, "a")
