"""The buffering writer and its handler for logging, with a real server."""

import contextlib
import io
import json
import logging
import os
import queue
import threading
import time
import unittest.mock
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from servers import TOKEN, Proxy, Store
from test_events import NOON, EventTest, lose_commits

# isort: split
from graven import EventHandler, TransportError, UnavailableError, UndeliveredError

LIMIT = 300  # seconds; it only turns a hang into a failure
# In another deployment, the process stands in for several servers, and a kill would leave them running.
ONE_PROCESS = os.environ.get("GRAVEN_DEPLOYMENT", "server") == "server"
BAD = "2020-01-01T00:00:00Z bad"
PROLOGUE = """
import logging, multiprocessing, os, graven
env = os.environ
ledger = graven.Client(env["GRAVEN_URL"], token=env["GRAVEN_TOKEN"], log_key=env["GRAVEN_LOG_KEY"])
writer = ledger.event_writer(env["STREAM"], when_full="block", max_delay=3600)
logging.getLogger().addHandler(graven.EventHandler(writer, wait=False))
"""


class WriterTest(EventTest):
    def writer(self, ledger=None, **options):
        self.lost, self.unknown, self.warnings = [], [], queue.Queue()

        def report(error):
            (self.unknown if error.unknown else self.lost).extend(line.decode() for line in error.lines)

        defaults = {"when_full": "block", "max_delay": 3600, "on_undelivered": report, "on_warning": self.warnings.put}
        writer = (ledger or self.ledger).event_writer(self.stream, **{**defaults, **options})
        self.addCleanup(writer._close_quietly)
        return writer

    def logger(self, writer, **options):
        logger = logging.Logger("shop")
        logger.addHandler(EventHandler(writer, **options))
        return logger

    def refuse_2020(self):
        self.store.run("retention", "set", "people", "--keep", "none", "--encrypt")
        self.store.run("retention", "bind", "people", "--prefix", f"events/{self.stream}/2020", "--require-subject")

    def through(self, **hooks):
        self.proxy = Proxy(self.store, **hooks)
        return self.store.client(self.proxy.url, token=self.grant("append"), patience=0)

    def losing_one_answer(self):
        once = iter([True])
        return self.through(after=lambda r, body: None if r.path.endswith("/Commit") and next(once, False) else body)

    def test_a_lost_answer_is_retried(self):
        with self.writer(self.losing_one_answer()) as writer:
            writer.write("a")
            writer.flush(LIMIT)
        self.assertEqual(self.stored(), ["a"])

    def test_batches_by_size_and_delay(self):
        for options in {"max_delay": 0.001}, {"batch_bytes": 100}:
            self.writer(**options).write("2026-03-01 12:00:00 " + "x" * 100)
            self.assertIn("has no zone", self.warnings.get(timeout=LIMIT))  # it comes after the commit

    def test_threads_with_a_small_buffer(self):
        writer, lines = self.writer(buffer_bytes=8000), [f"2026-03-01 12:00:00 event {n}" for n in range(400)]
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(writer.write, lines))
        writer.close(LIMIT)
        self.assertCountEqual(self.stored(), lines)
        self.assertEqual(self.warnings.qsize(), 1)
        with self.assertRaisesRegex(UndeliveredError, "closed"):
            writer.write("late")
        self.assertEqual(self.lost, ["late"])

    def test_a_full_buffer(self):
        for when_full, timeout in ("block", 0.001), ("drop", None):
            release = threading.Event()
            ledger = self.through(before=lambda request, release=release: release.wait(LIMIT) and None)
            writer = self.writer(ledger, when_full=when_full, buffer_bytes=150)
            writer.write("a")
            writer.write("b")
            with self.assertRaisesRegex(UndeliveredError, "full"):
                writer.write("c", timeout)
            with self.assertRaises(TimeoutError):
                writer.flush(0.001)
            release.set()
            writer.flush(LIMIT)
            with self.assertRaises(UndeliveredError):
                writer.close(LIMIT)
            self.assertEqual(self.lost, ["c"])
        self.assertEqual(self.stored(), ["a", "b"] * 2)

    def test_a_bad_event_spares_its_neighbours(self):
        self.refuse_2020()
        writer = self.writer(self.losing_one_answer())
        for line in BAD, "a", "b", "two\nlines", BAD, "c":
            with contextlib.suppress(UndeliveredError):
                writer.write(line)
        for _ in range(2):
            with self.assertRaises(UndeliveredError):
                writer.flush(LIMIT)
        self.assertEqual((self.stored(), self.lost, self.unknown), (["a", "b", "c"], ["two\nlines", BAD, BAD], []))

    def test_a_lost_answer_and_then_refusals(self):
        def lose_and_deny(request, body):
            if request.path.endswith("/Commit"):
                denial = 403, b'{"code":"permission_denied"}'
                self.proxy.before = lambda request: denial if request.path.endswith("/Commit") else None
            return lose_commits(request, body)

        writer = self.writer(self.through(after=lose_and_deny))
        writer.write("a")
        writer.write("b")
        with self.assertRaises(UndeliveredError) as raised:
            writer.close(LIMIT)
        self.assertEqual((self.stored(), self.lost, self.unknown), (["a", "b"], [], ["a", "b"]))
        self.assertTrue(raised.exception.unknown)

    def test_close_reports_what_remains(self):
        writer = self.writer(self.through(after=lose_commits), batch_bytes=1)
        writer.write("sent")
        writer.write("queued")
        self.assertIn("will be sent again", self.warnings.get(timeout=LIMIT))
        with self.assertRaises(UndeliveredError):
            writer.close(0)
        self.assertEqual((self.stored(), self.lost, self.unknown), (["sent"], ["queued"], ["sent"]))

    def test_standard_error_is_the_default(self):
        writer = self.writer(self.store.client(token="a-wrong-token-0123456789"), on_undelivered=None)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            self.logger(writer, wait=False).warning("secret")
            writer._close_quietly()
        self.assertRegex(printed.getvalue(), r"^graven: stream .*: events that were not stored: 1: unauthenticated")
        self.assertNotIn("secret", printed.getvalue())

    def test_a_logging_call_returns_once_its_event_is_stored(self):
        self.logger(self.writer()).warning("a")
        self.assertEqual([json.loads(line)["msg"] for line in self.stored()], ["a"])

    def test_a_logging_call_fails_for_its_own_event_only(self):
        denials = iter([(403, b'{"code":"unauthenticated"}')])
        ledger = self.through(before=lambda r: next(denials, None) if r.path.endswith("/Commit") else None)
        writer = self.writer(ledger)
        logger = self.logger(writer)
        with self.assertRaisesRegex(UndeliveredError, "were not stored: 1: unauthenticated"):
            logger.warning("refused")
        logger.warning("stored")
        writer._close_quietly()
        with self.assertRaisesRegex(UndeliveredError, "the writer is closed"):
            logger.warning("late")
        self.assertEqual([json.loads(line)["msg"] for line in self.stored()], ["stored"])

    def test_a_logging_call_fails_while_the_server_is_silent(self):
        release = threading.Event()
        writer = self.writer(self.through(before=lambda request: release.wait(LIMIT) and None))
        with unittest.mock.patch("graven.events.writer.DEFAULT_TIMEOUT", 0.001):
            with self.assertRaisesRegex(UndeliveredError, "has not confirmed") as raised:
                self.logger(writer).warning("slow")
        self.assertTrue(raised.exception.unknown)
        release.set()
        writer.close(LIMIT)
        self.assertEqual([json.loads(line)["msg"] for line in self.stored()], ["slow"])

    def test_a_value_that_logs_itself(self):
        class Talkative:
            def __str__(self):
                logger.warning("%s", self)
                return "value"

        writer = self.writer()
        logger = self.logger(writer)
        logger.warning("%s", Talkative())
        with self.assertRaisesRegex(UndeliveredError, "writes further events"):
            writer.close(LIMIT)

    def test_records(self):
        class Broken:
            def __str__(self):
                raise RuntimeError

        writer, loop = self.writer(), []
        logger = self.logger(writer)
        loop.append(loop)
        extra = {"user": "ann", "odd": [Broken(), float("nan"), {(1, 2): b"x"}, loop, "\udc80"], "time": 1.5e9}
        logger.info("two\n%s", "lines", extra={**extra, "timestamp": NOON})
        try:
            raise KeyError("gone")
        except KeyError:
            logger.exception("%d", "no number")
        writer.close(LIMIT)
        first, second = map(json.loads, self.stored())
        self.assertEqual([first[name] for name in ("level", "logger", "msg")], ["INFO", "shop", "two\nlines"])
        self.assertEqual(first["odd"], ["<unprintable Broken>", "nan", {"(1, 2)": "b'x'"}, ["..."], "\udc80"])
        self.assertEqual((first["user"], first["extra.time"]), ("ann", 1.5e9))
        self.assertRegex(second["exception"], r"(?s)^Traceback.*KeyError: 'gone'$")
        self.assertIn("no number", second["msg"])
        self.assertEqual(self.ledger.search_events(self.stream, since=NOON + timedelta(1)).result().tally.matches, 2)

    def test_the_writer_does_not_log_to_itself(self):
        def token():
            logger.warning("fetching a token")
            return TOKEN

        writer = self.writer(self.store.client(token=token), buffer_bytes=1, on_undelivered=lambda e: logger.error(e))
        logger = self.logger(writer)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            for n in range(3):  # each waits for the one before
                logger.info("%d", n)
            with self.assertRaises(UndeliveredError):
                writer.write("")
            writer.flush(LIMIT)
        self.assertEqual([json.loads(line)["msg"] for line in self.stored()], ["0", "1", "2"])
        self.assertIn("because the writer caused it: WARNING shop: fetching a token", printed.getvalue())

    def test_exit_and_reconfiguration(self):
        program = """
import logging.config
logging.config.dictConfig({"version": 1, "disable_existing_loggers": False})
logging.warning("last words")
"""
        self.assertEqual(self.run_program(PROLOGUE + program), ("", ""))
        self.assertEqual([json.loads(line)["msg"] for line in self.stored()], ["last words"])

    @unittest.skipUnless(hasattr(os, "fork"), "it needs fork")
    def test_fork(self):
        program = """
import threading, warnings
warnings.simplefilter("ignore")
logging.warning("before")
held, release = threading.Event(), threading.Event()
def hold():
    with ledger._session.state._lock(), writer._sender()._lock():
        held.set()
        release.wait()
threading.Thread(target=hold, daemon=True).start()
held.wait()
if not os.fork():
    logging.warning("child")
    raise SystemExit
release.set()
assert os.wait()[1] == 0
worker = multiprocessing.get_context("fork").Process(target=logging.warning, args=["worker"])
worker.start()
worker.join()
logging.warning("after")
"""
        self.assertEqual(self.run_program(PROLOGUE + program), ("", ""))
        messages = [json.loads(line)["msg"] for line in self.stored()]
        self.assertCountEqual(messages, ["before", "child", "worker", "after"])

    def test_a_killed_server(self):
        self.store = Store(type(self)).serve()
        ledger = self.store.client(patience=0)
        writer, stop = self.writer(ledger, batch_bytes=1000), threading.Event()
        acknowledged = [queue.Queue(), queue.Queue()]  # of calls, and of the writer

        def call(id, events):
            deadline = time.monotonic() + LIMIT
            while time.monotonic() < deadline:
                with contextlib.suppress(TransportError, UnavailableError):
                    return ledger.append_events(self.stream, events, id=id)
                time.sleep(0.01)
            raise TimeoutError

        def write(id, events):
            for event in events:
                writer.write(event)
            writer.flush(LIMIT)

        def work(worker):
            for n in range(1_000_000):
                if stop.is_set():
                    return
                names = [f"{worker}-{n}a", f"{worker}-{n}b"]
                (call, write)[worker % 2](names[0], [{"n": name} for name in names])
                acknowledged[worker % 2].put(names)

        expected = []
        with ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(work, worker) for worker in range(4)]
            try:
                for _ in range(5):
                    for done in acknowledged:
                        for _ in range(done.qsize() + 10):
                            expected += done.get(timeout=LIMIT)
                    if ONE_PROCESS:
                        self.store.process.kill()
                    self.store.stop()
                    self.store.serve()
            finally:
                stop.set()
            for worker in workers:
                worker.result()
        writer.close(LIMIT)
        expected += [name for done in acknowledged for names in done.queue for name in names]
        self.assertEqual(Counter(json.loads(line)["n"] for line in self.stored()), Counter(expected))
