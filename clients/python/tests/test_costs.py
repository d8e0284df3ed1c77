"""What a call costs, and that the shortcuts which keep it low change no answer."""

import os
import random
import unittest
from contextlib import ExitStack
from http.client import HTTPConnection
from unittest import mock

from servers import ServerTest, Store

# isort: split
from graven.transport import Endpoint
from graven.verify import ProofError, Verifier, crypto, records, statetree
from graven.verify.reader import Reader, common_prefix


def costs(call):
    """Count the requests, signature checks, syncs and parsed records of a call."""
    counted = (Endpoint, "_exchange"), (crypto, "verify_ed25519"), (os, "fsync"), (records, "parse_frame")
    with ExitStack() as stack:
        patches = [mock.patch.object(*what, side_effect=getattr(*what), autospec=True) for what in counted]
        spies = list(map(stack.enter_context, patches))
        call()
    return tuple(spy.call_count for spy in spies)


class Costs(ServerTest):
    def test_counts(self):
        store = Store(self).serve()
        for state, syncs in (None, 0), (self.temporary() / "checkpoint", 2):
            with self.subTest(state=state), mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.temporary())):
                ledger = store.client(state=state)
                ledger.put("a", "1")
                self.assertEqual(costs(lambda ledger=ledger: ledger.put("b", "2")), (1, 1, syncs, 1))
                self.assertEqual(costs(lambda ledger=ledger: ledger.get("a")), (1, 0, 0, 1))
                self.assertEqual(costs(lambda ledger=ledger: ledger.get("b")), (1, 0, 0, 0))
                store.run("delete", "b")
                self.assertEqual(costs(lambda ledger=ledger: ledger.get("a")), (1, 1, syncs, 1))

    def test_a_short_request_is_one_packet(self):
        ledger = Store(self).serve().client()
        ledger.put("a", "1")
        for size, packets in (1, 1), (100_000, 2):
            with mock.patch.object(HTTPConnection, "send", side_effect=HTTPConnection.send, autospec=True) as send:
                ledger.put("a", bytes(size))
            self.assertEqual(send.call_count, packets)

    def test_what_is_remembered_serves_no_other_key_and_cannot_be_changed(self):
        store = Store(self).serve()
        ledger = store.client()
        ledger.put("a", "1")
        result = ledger.prove("a")
        result.commit.fields["state"] = b""
        self.assertEqual(ledger.get("a").value, b"1")
        with self.assertRaises(ProofError) as refusal:
            Verifier(Store(self).key.split()[0]).verify(result.file)
        self.assertEqual(refusal.exception.code, "origin")


def climb_by_nodes(path, leaf, key):
    interval, steps = statetree.whole_space(key[0]), []
    while path.more:
        steps.append((statetree.read_closed(path), route := statetree.read_word(path, key)))
        interval = interval.divide(route)[key >= route]
    interval.check(leaf.key)
    node = leaf
    for sibling, route in reversed(steps):
        node = statetree.join(node, route, sibling) if key < route else statetree.join(sibling, route, node)
    return node


def varint(n):
    return bytes([n]) if n < 0x80 else bytes([n & 0x7F | 0x80]) + varint(n >> 7)


def random_path(rng):
    """Return a path that is mostly possible, the key of its leaf, and the key that it is searched for."""
    start = b"k" + b"x" * rng.choice([0, 0, 200, 930, 931, 932])
    depth = rng.choice([0, 1, 5, 8, 65, 91, 92] + [2, 3] * 8)
    key = start + bytes(rng.choices(b"bc", k=depth + 1))
    path, route, full = b"", key, rng.random() < 0.2
    for level in range(depth):
        stem = key[: len(start) + level]
        routes = [stem + b"d"] * 20 + [stem + b"c", stem + b"b"] * (depth < 9) * 10
        odd = [route, route, stem + b"dd", stem.ljust(1025, b"d"), stem.ljust(1026, b"d")]
        route = rng.choice(odd if depth < 9 and rng.random() < 0.25 else routes)
        height = max(0, depth - 1 - level + rng.choice([0] * 8 * depth + [-2, -1, 1, 2]))
        live = min(2**height, 2**64 - 1) if full else rng.choice([0, 1] * 8 * depth + [2**height, 2**height + 1])
        shared = common_prefix(route, key)
        path += rng.randbytes(32) + varint(live) + bytes([height]) + varint(shared) + varint(len(route) - shared)
        path += route[shared:]
    if path and rng.random() < 0.4:
        at = len(path) - 1 - rng.randrange(min(len(path), rng.choice([6, 10000])))
        path = path[:at] + rng.choice([b"", b"\0", b"\1", b"b", b"\x80", b"\x81\0"]) + path[at + rng.randrange(2) :]
    return path, rng.choice([key, key, key, key[:-1] + b"a", key[:-1] + b"e", key[:-2] + b"c"]), key


class Shortcuts(unittest.TestCase):
    def test_climb_agrees_with_the_tree_of_nodes(self):
        def outcome(climb, path, leaf_key, key):
            try:
                node = climb(Reader(path), statetree.Leaf(leaf_key, bytes(32), 1, 1, 1, 1), key)
                return node.hash(), node.live, node.height
            except ProofError:
                return None

        rng, heights = random.Random(1), set()
        for _ in range(5000):
            case = random_path(rng)
            expected = outcome(climb_by_nodes, *case)
            self.assertEqual(outcome(statetree.climb, *case), expected, case)
            heights.add(expected and expected[2])
        self.assertLessEqual({None, 0, 1, 8, 91}, heights)
