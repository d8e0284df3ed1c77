// Emits an event for each number on standard input, and prints the events that the server has acknowledged.
// The test writes logging.js from docs/build/events-shippers.md.
import { subscribe } from "node:diagnostics_channel";
import process from "node:process";
import { createInterface } from "node:readline";
import { exporter, logger, provider } from "./logging.js";

// The exporter does not say why it retries.
subscribe("http.client.request.start", ({ request }) => {
  request.on("error", (error) => process.stderr.write(`error ${error.code}\n`));
  request.on("response", (response) => process.stderr.write(`status ${response.statusCode}\n`));
});

const send = exporter.export.bind(exporter);
exporter.export = (records, done) =>
  send(records, (result) => {
    if (result.code === 0) process.stdout.write(records.map((record) => `${record.body}\n`).join(""));
    done(result);
  });

for await (const n of createInterface({ input: process.stdin })) {
  logger.emit({ body: `event-${n}`, attributes: { "user.id": "u-17" } });
}
await provider.shutdown();
