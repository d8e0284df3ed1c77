"""Several URLs, renewed tokens, the purpose of reads, and threads."""

import threading
from concurrent.futures import ThreadPoolExecutor

from servers import TOKEN, Proxy, ServerTest, Store

# isort: split
import graven


class TransportTest(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = Store(cls).serve()

    def test_a_write_moves_to_the_next_url(self):
        losing = Proxy(self.store, after=lambda request, body: None if request.path.endswith("/Commit") else body)
        busy = Proxy(self.store, before=lambda request: (503, b"busy"))
        ledger = self.store.client([busy.url, losing.url, self.store.url], patience=0)
        self.assertTrue(ledger.put("moved", bytes(300_000)).replayed)
        self.assertRaises(graven.UnavailableError, self.store.client([busy.url] * 2, patience=0).update)

    def test_token_and_purpose(self):
        tokens, purposes = [TOKEN, "expired"], set()
        proxy = Proxy(self.store, lambda request: purposes.add(request.headers["Graven-Purpose"].encode("latin-1")))
        self.store.client(proxy.url, token=tokens.pop, purpose="Prüfung €").update()
        self.assertEqual((tokens, purposes), ([], {"Prüfung €".encode()}))
        self.assertRaises(graven.AccessError, self.store.client(token=lambda: "wrong").update)
        self.assertRaises(ValueError, self.store.client, purpose="two\nlines")
        self.assertRaisesRegex(TypeError, "case must be a str", self.store.client, case=7)
        self.assertRaisesRegex(ValueError, "as a list", self.store.client, f"{proxy.url},{proxy.url}")
        self.store.client(purpose=None, case=None).update()

    def test_a_stalled_download_blocks_no_other(self):
        stalled, resume = threading.Event(), threading.Event()

        def stall(request):
            if "key=slow" in request.path:
                stalled.set()
                resume.wait(120)

        ledger = self.store.client(Proxy(self.store, stall).url)
        ledger.commit(graven.Tx().put("slow", "1").put("quick", "2"))
        with ThreadPoolExecutor() as pool:
            try:
                slow = pool.submit(lambda: ledger.lookup("slow").value)
                self.assertTrue(stalled.wait(60))
                self.assertEqual(pool.submit(lambda: ledger.lookup("quick").value).result(50), b"2")
            finally:
                resume.set()
        self.assertEqual(slow.result(), b"1")
