"""No event whose call has returned is lost, however its process was started and ended."""

import http.client
import json
import multiprocessing
import os
import signal
import socket
import subprocess
import unittest

from test_events import EventTest

UWSGI, GUNICORN = "/usr/bin/uwsgi", "/usr/bin/gunicorn"  # those of the system, whose Python has cryptography
# The writer would keep a buffered event for an hour. `emit` writes one event in each way.
PROLOGUE = """
import logging, multiprocessing, os, signal, sys, warnings, graven
warnings.simplefilter("ignore")
env = os.environ
ledger = graven.Client(env["GRAVEN_URL"], token=env["GRAVEN_TOKEN"], log_key=env["GRAVEN_LOG_KEY"])
writer = ledger.event_writer(env["STREAM"], when_full="block", max_delay=3600)
log, buffered = logging.Logger("log"), logging.Logger("buffered")
log.addHandler(graven.EventHandler(writer))
buffered.addHandler(graven.EventHandler(writer, wait=False))
def emit(name):
    log.info(f"{name} logged")
    buffered.info(f"{name} buffered")
    writer.write({"msg": f"{name} written"})
"""
APPLICATION = """
def application(request, start):
    emit(request["PATH_INFO"][1:])
    start("200 OK", [("Content-Length", "2")])
    return [b"ok"]
"""


def emitted(*names):
    return [f"{name} {way}" for name in names for way in ("logged", "buffered", "written")]


@unittest.skipUnless(hasattr(os, "fork"), "it needs fork")
class ProcessTest(EventTest):
    def messages(self):
        return [json.loads(line)["msg"] for line in self.stored()]

    def test_pools_that_are_terminated(self):
        program = """
if __name__ == "__main__":
    with multiprocessing.get_context(sys.argv[1]).Pool(2) as pool:
        pool.map(emit, [f"{sys.argv[1]}{n}" for n in range(4)])
"""
        methods = multiprocessing.get_all_start_methods()
        for method in methods:
            self.run_program(PROLOGUE + program, method)
        self.assertCountEqual(self.messages(), emitted(*(f"{method}{n}" for method in methods for n in range(4))))

    def test_a_spawned_process_that_writes_on_import(self):
        program = """
if __name__ == "__main__":
    worker = multiprocessing.get_context("spawn").Process(target=os._exit, args=[0])
    worker.start()
    worker.join()
else:
    emit("import")
"""
        self.run_program(PROLOGUE + program)
        self.assertEqual(self.messages(), emitted("import"))

    def test_forks_before_and_after_the_import(self):
        fork = "import os\nif os.fork():\n    raise SystemExit(os.wait()[1])\n"
        self.run_program(PROLOGUE + fork + "emit('after')\nos._exit(0)")
        self.assertEqual(self.messages(), emitted("after"))
        if os.path.exists("/proc/self/stat"):
            self.run_program(fork + PROLOGUE + "emit('before')\nos._exit(0)")
            self.assertEqual(self.messages(), emitted("after", "before"))

    def test_only_the_main_process_buffers(self):
        self.run_program(PROLOGUE + "emit('main')\nos._exit(0)")
        self.assertEqual(self.messages(), ["main logged"])

    def test_a_signal_at_each_line_of_a_logging_call(self):
        program = """
count, seen = 0, set()
def handle(*_):
    global count
    count += 1
    log.info("signal")
def trace(frame, event, argument):
    place = frame.f_code, frame.f_lineno
    if frame.f_code.co_filename.endswith(("writer.py", "sender.py", "handler.py", "locks.py")) and place not in seen:
        seen.add(place)
        signal.raise_signal(signal.SIGUSR1)
    return trace
signal.signal(signal.SIGUSR1, handle)
sys.settrace(trace)
emit("main")
writer.flush(300)
sys.settrace(None)
print(count)
"""
        count = int(self.run_program(PROLOGUE + program)[0])
        self.assertGreater(count, 50)
        self.assertCountEqual(self.messages(), emitted("main") + ["signal"] * count)

    def test_a_signal_while_the_client_holds_a_lock(self):
        program = """
signal.signal(signal.SIGUSR1, lambda *_: log.info("signal"))
with ledger._session.state._lock():
    signal.raise_signal(signal.SIGUSR1)
"""
        self.assertEqual(self.run_program(PROLOGUE + program), ("", ""))
        self.assertEqual(self.messages(), ["signal"])

    def test_a_timer_that_is_faster_than_a_commit(self):
        program = """
left = list(range(300))
def handle(*_):
    try:
        left.pop()
    except IndexError:
        return
    log.info("signal")
signal.signal(signal.SIGALRM, handle)
signal.setitimer(signal.ITIMER_REAL, 0.002, 0.002)
while left:
    signal.pause()
signal.setitimer(signal.ITIMER_REAL, 0)
writer.close(300)
"""
        self.run_program(PROLOGUE + program)
        self.assertEqual(self.messages(), ["signal"] * 300)

    def serve_and_kill(self, name, command):
        """Send requests to a web server, kill its processes, and return the events that must be stored."""
        folder, names = self.temporary(), [f"{name}{n}" for n in range(6)]
        (folder / "app.py").write_text(PROLOGUE + "log.info('import')" + APPLICATION)
        with socket.create_server(("127.0.0.1", 0)) as listener, open(folder / "log", "wb") as log:
            address, descriptor = listener.getsockname(), listener.fileno()
            server = subprocess.Popen(
                [word.format(descriptor) for word in command],
                **{"cwd": folder, "env": self.environment(), "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log},
                **{"pass_fds": [descriptor], "start_new_session": True},
            )
        try:
            for path in names:
                connection = http.client.HTTPConnection(*address, timeout=300)
                connection.request("GET", "/" + path)
                self.assertEqual(connection.getresponse().read(), b"ok", (folder / "log").read_text())
                connection.close()
        finally:
            os.killpg(server.pid, signal.SIGKILL)
            server.wait()
        return emitted(*names)

    def check_servers(self, command, variants):
        expected = []
        for name, options in variants.items():
            expected += self.serve_and_kill(name, command + options.split())
        self.assertCountEqual([message for message in self.messages() if message != "import"], expected)

    @unittest.skipUnless(os.path.exists(UWSGI), "it needs uwsgi-core and uwsgi-plugin-python3")
    def test_uwsgi(self):
        command = [UWSGI, "--plugin", "python3", "--http-socket", "fd://{}", "--wsgi-file", "app.py", "--need-app"]
        pool = "--master --processes 2"
        self.check_servers(
            command, {"single": "", "forked": pool, "threads": pool + " --threads 2", "lazy": pool + " --lazy-apps"}
        )

    @unittest.skipUnless(os.path.exists(GUNICORN), "it needs gunicorn")
    def test_gunicorn(self):
        command = [GUNICORN, "--bind", "fd://{}", "--workers", "2", "--timeout", "300", "app:application"]
        self.check_servers(command, {"lazy": "", "preloaded": "--preload", "threads": "--preload --threads 2"})
