// Runs in Chromium for browser.test.js, and posts what it saw.
async function visit() {
  const { url, token, logKey, closed, entryPoint } = await (await fetch("/settings")).json();
  const { Client, verifyProof } = await import(entryPoint);
  const open = (address = url, options = {}) => new Client(address, { token, logKey, ...options });
  const text = (bytes) => new TextDecoder().decode(bytes);
  const ledger = open();
  const seen = {};

  const { seq } = await ledger.put("greeting", "hello", { class: "secret" });
  const { value, proof } = await ledger.get("greeting");
  seen.value = text(value);
  seen.proof = verifyProof(proof, logKey).kind;
  await ledger.put("large", new Blob(["x".repeat(300_000)]));
  seen.large = (await new Response((await ledger.getStream("large")).stream).text()).length;
  for await (const entry of ledger.follow(seq)) {
    seen.followed = entry.seq === seq;
    break;
  }
  seen.conflict = await ledger.put("greeting", "again", { if: { absent: true } }).catch((error) => error.name);

  const writer = ledger.eventWriter("app", { whenFull: "block" });
  await writer.write({ user: "ann" });
  await writer.close();
  await ledger.appendEvents("app", [{ user: "bob", time: "2026-07-01 12:00:00" }]);
  for await (const { time } of ledger.searchEvents("app", { where: ["user=bob"], newestFirst: true, from: "2026-01-01T00:00:00Z" })) seen.event = time;

  const receipts = await Promise.all([open(), open(), open()].map((other, i) => other.put(`tab/${i}`, "1")));
  seen.remembered = (await open().checkpoint()).size === Math.max(...receipts.map(({ checkpoint }) => checkpoint.size));
  seen.blocked = await open(closed, { patience: 0 }).get("greeting").catch((error) => error.message.includes(`--allow-origin ${location.origin}`));
  return seen;
}

const report = await visit().catch((error) => ({ error: error.stack }));
await fetch("/report", { method: "POST", body: JSON.stringify(report) });
