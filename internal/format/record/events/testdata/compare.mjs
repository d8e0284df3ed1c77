// Each line of standard input is an event in base64, with what package events has found in it.
import { createInterface } from "node:readline";
import { EventLine } from "../../../../console/verifier/eventlines.js";
import { readTime } from "../../../../console/verifier/eventtimes.js";

for await (const text of createInterface(process.stdin)) {
  const [line, timeField, field, ...expected] = JSON.parse(text);
  const event = new EventLine(atob(line));
  const found = [String(readTime(event, { version: 1, field: timeField, zone: "", arrived: -1n }, null).time), event.values(field).map((value) => btoa(value)), event.contains("\xc3\xa9")];
  if (JSON.stringify(found) !== JSON.stringify(expected)) {
    console.log(`${JSON.stringify(event.line)} gives ${JSON.stringify(found)}, and in Go ${JSON.stringify(expected)}`);
    process.exitCode = 1;
  }
}
