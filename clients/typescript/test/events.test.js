// Appending and searching events. The graven command is the independent reader.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { all, intercepting, newStore, serve, served, token } from "./kit.js";
import graven from "./package.js";

const { NoEventsError, UndecidedError, UsedIdError, VerificationError } = graven;
const server = served.skip ? null : await serve(await newStore());
const ledger = server?.client();

const stored = async (stream, ...flags) => (await server.command("events", "search", stream, ...flags)).split("\n");
const found = async (stream, options, client = ledger) => (await all(client.searchEvents(stream, options))).map(({ text }) => text);
const keysOf = (stream) => all(ledger.list({ prefix: `events/${stream}/` }));
const batchesOf = async (stream) => (await keysOf(stream)).filter(({ keyText }) => !keyText.includes("/~"));
const post = async (stream, body) => assert.ok((await fetch(`${server.url}/events/main/${stream}`, { method: "POST", headers: { Authorization: `Bearer ${token}` }, body })).ok);
const grant = async (name, role, stream) => ({ token: await server.command("grant", name, "--role", role, "--prefix", `events/${stream}/`) });

test("objects and lines are stored with the role append alone", served, async () => {
  const writer = server.client(await grant("app", "append", "app"));
  const events = [{ user: "ann" }, {}, { time: "2026-01-02T03:04:05Z", user: "bob" }, { time: "soon" }, '{"user":"raw"}', Uint8Array.of(0xff, 0x41)];
  const receipt = await writer.appendEvents("app", events, { time: "2026-05-06T07:08:09.123456789Z" });
  const stamp = '"time":"2026-05-06T07:08:09.123456Z"';
  const expected = ['{"time":"2026-01-02T03:04:05Z","user":"bob"}', `{${stamp},"user":"ann"}`, `{${stamp}}`, '{"time":"soon"}', '{"user":"raw"}', "\ufffdA"];
  assert.deepEqual([await stored("app"), await found("app")], [expected, expected]);
  assert.deepEqual(receipt.warnings, []);
  assert.equal((await ledger.authorship(receipt.seq)).actor, "app");
  await assert.rejects(writer.appendEvents("other", [{}]), { code: "permission_denied", unknown: false });

  for (const wrong of [[""], ["a\nb"], [[1]], [null], [new Map()], [7], "text"]) await assert.rejects(ledger.appendEvents("app", wrong), TypeError);
  await assert.rejects(ledger.appendEvents("app", []), RangeError);
  await assert.rejects(ledger.appendEvents("a/b", [{}]), TypeError);
  await assert.rejects(ledger.authorship(0), RangeError);
});

test("binary data is refused, and text in any encoding is not", served, async () => {
  const vectors = readFileSync(new URL("../../../testdata/format/events/contents.jsonl", import.meta.url), "utf8").trim().split("\n");
  for (const { name, value, binary } of vectors.map((line) => JSON.parse(line))) {
    const appended = ledger.appendEvents("contents", [Buffer.from(value, "base64").map((byte) => (byte === 10 ? 9 : byte))]);
    await (binary ? assert.rejects(appended, /binary data/, name) : appended);
  }
});

const vectorsOf = (name) => readFileSync(new URL(`../../../testdata/format/events/${name}.jsonl`, import.meta.url), "utf8").trim().split("\n").map((line) => JSON.parse(line));

test("only an event's own time counts as given", served, async () => {
  const vectors = vectorsOf("stamps");
  await ledger.appendEvents("stamps", vectors.map(({ event }) => event), { time: "2026-03-01T12:00:00Z" });
  const matches = await all(ledger.searchEvents("stamps"));
  assert.deepEqual(new Map(matches.map(({ text, time }) => [text, `${time.slice(0, 19)}Z`])), new Map(vectors.map(({ stored: line, time }) => [line, time])));
});

test("cursors are read as the vectors say", served, () => {
  for (const { name, stream, text, error } of vectorsOf("cursors")) {
    const start = () => ledger.searchEvents(stream, { newestFirst: true, cursor: text });
    if (error) assert.throws(start, { name: "TypeError", message: new RegExp(error) }, name);
    else assert.doesNotThrow(start, name);
  }
  assert.throws(() => ledger.searchEvents("app", { cursor: vectorsOf("cursors")[0].text }), /requires newestFirst/);
});

test("the pages of a growing stream have each event once", served, async () => {
  const add = (user, hour, ...numbers) => ledger.appendEvents("pages", numbers.flatMap((n) => [{ user, n }, { user: "other" }]), { time: `2026-03-01T${hour}:00:00Z` });
  for (const n of [0, 4, 8, 12]) await add("ann", n < 8 ? 12 : 13, n, n + 1, n + 2, n + 3); // two calls share each time
  const query = { where: ["user=ann"], newestFirst: true };
  const [expected, paged] = [await found("pages", query), []];
  let cursor = null;
  for (let i = 0; i < 6; i++) {
    const search = ledger.searchEvents("pages", { ...query, limit: 3, cursor, from: i % 2 ? "2026-01-01T00:00:00Z" : undefined }); // only an undated search skims
    const lines = (await all(search)).map(({ text }) => text);
    paged.push(...lines);
    assert.equal(search.result.nextCursor === null, i === 5);
    if (cursor) {
      assert.deepEqual(await stored("pages", "--where", "user=ann", "--newest", "--limit", "3", "--cursor", cursor), lines);
      assert.match(search.result.verdict[0], /follows its cursor without a gap/);
    }
    cursor = search.result.nextCursor ?? cursor;
    await add("ann", 14, 100 + i);
    await add("bob", 12, 200 + i);
  }
  assert.deepEqual([paged, new Set(paged).size], [expected, 16]);
  for (const dates of [{ from: "2026-03-01T13:00:00Z" }, { before: "2026-03-01T12:00:00Z" }]) assert.deepEqual(await found("pages", { ...query, ...dates, cursor }), []);
});

test("a condition matches, or it is an error", served, async () => {
  await ledger.appendEvents("terms", ["user=ann n=1", "login of eve"]);
  assert.deepEqual(await found("terms", { where: ["user=ann"] }), ["user=ann n=1"]);
  for (const condition of ["user=eve", "user=a*"]) await assert.rejects(found("terms", { where: [condition] }), UndecidedError);
  assert.throws(() => ledger.searchEvents("terms", { where: ["user = ann"] }), TypeError);
});

test("events are filed as the server files them", served, async () => {
  const cases = {
    plain: [[], ['{"time":"2026-03-01T10:00:00Z"}', "2026-03-01T11:00:00 text", '{"UtcTime":"2026-03-01T12:00:00"}', "2026-03-01 13:14:00 GMT+8 short offset",
      '{"time":"2026-03-01T15:00:00Z","ts":"2026-01-01T00:00:00Z"}', "03/21/2026 9:14:00 p.m. evening", '{"@t":"2026-03-02T01:00:00Z","Time":"2026-03-02T09:00:00Z"}']],
    zoned: [["--zone", "Europe/Berlin", "--compress"], ["2025-07-01 12:00:00 summer", "2025-10-26 02:50:00 first", "2025-10-26 02:10:00 second", "2026-01-01 12:00:00 winter",
      "2026-03-29 02:30:00 skipped", '{"time":"2026-04-01T00:00:00Z"}']],
    fixed: [["--zone", "-03:30", "--time-field", "é", "--time-layout", "%d|%m|%Y %T"], ['{"é":"01|02|2026 23:00:00"}']],
  };
  const shape = async (stream) => (await keysOf(stream)).map(({ keyText, type }) => [keyText.split("/").slice(2, -1), keyText.replace(/^[^_]*/, ""), type]);
  for (const [name, [flags, lines]] of Object.entries(cases)) {
    for (const stream of [name, `${name}-go`]) await server.command("events", "set", stream, ...(flags.length > 0 ? flags : ["--time-field", ""]));
    await post(`${name}-go`, lines.join("\n"));
    await ledger.appendEvents(name, lines);
    assert.deepEqual(await shape(name), await shape(`${name}-go`));
    assert.deepEqual(await stored(name), await stored(`${name}-go`));
  }
  assert.deepEqual(new Set((await batchesOf("plain")).map(({ type }) => type.at(-1))), new Set("34"));

  const { warnings } = await ledger.appendEvents("plain", ["Mar  1 10:00:00 no year"]);
  assert.match(warnings.join("\n"), /^1 of 1 events are possible matches for more than one time/);
  const time = "2026-06-01T10:30:00Z";
  await ledger.appendEvents("lines", ["2026-06-01T10:00:00Z failed", "  at a frame"], { time });
  assert.deepEqual((await all(ledger.searchEvents("lines"))).map((match) => match.time.slice(11, 16)), ["10:00", "10:30"]);
});

/** Events that arrive at noon on 1 June 2026, each with the days on which a search must find it. A ? marks a possible match. */
const uncertain = [
  [{ n: 0, time: "2026-03-01T12:00:00Z" }, "03-01"],
  [{ n: 1 }, "06-01"],
  ["n=2 just happened", "06-01"],
  [{ n: 3, time: "2026-03-01T12:00:00Z", created_at: "2026-01-05T12:00:00Z" }, "03-01"],
  [{ n: 4, time: "2026-03-01T12:00:00Z", ts: "2026-01-05T12:00:00Z" }, "01-05? 03-01?"],
  [{ n: 5, time: "2026-03-01T12:00:00" }, "02-28? 03-01? 03-02?"],
  ["Mar  1 12:00:00 n=6", "01-05? 02-28? 03-01? 03-02? 06-01?"],
  ["n=7 at 5.1.2026", "01-05? 02-28? 03-01? 03-02? 06-01?"],
  [{ n: 8, time: "1980-01-01T00:00:00Z" }, "06-01?"],
];
const arrival = "2026-06-01T12:00:00Z";
const numberOf = (text) => Number(/\bn"?[:=](\d)/.exec(text)[1]);
const datesOf = (day) => ({ from: `2026-${day}T00:00:00Z`, before: new Date(Date.parse(`2026-${day}T00:00:00Z`) + 86_400_000).toISOString() });

test("a search finds each event that may have its dates, with and without pointers", served, async () => {
  await post("unpointed"); // as an earlier client creates a stream
  for (const stream of ["pointed", "unpointed"]) {
    const events = uncertain.map(([event]) => event);
    const { id, seq } = await ledger.appendEvents(stream, events, { time: arrival });
    assert.equal((await server.client().appendEvents(stream, events, { id })).seq, seq);
    assert.equal((await keysOf(stream)).length > (await batchesOf(stream)).length, stream === "pointed");
    const reader = server.client(await grant(stream, "read,prove", stream));
    for (const day of ["01-05", "02-28", "03-01", "03-02", "06-01"]) {
      const expected = uncertain.flatMap(([, days], n) => (days.includes(day) ? [[n, days.includes(`${day}?`)]] : []));
      const dates = datesOf(day);
      const search = reader.searchEvents(stream, dates);
      const matches = await all(search);
      assert.deepEqual(matches.map(({ text, possible }) => [numberOf(text), possible]).sort(), expected, `${stream} on ${day}`);
      assert.deepEqual(matches.map(({ text }) => text), await stored(stream, "--since", dates.from, "--until", dates.before));
      assert.match(search.result.verdict[1], new RegExp(`^POSSIBLE .*: ${expected.filter(([, possible]) => possible).length}\\.$`));

      const paged = [];
      for (let cursor = null, i = 0; i === 0 || (cursor && i < 10); i++) {
        const page = reader.searchEvents(stream, { ...dates, newestFirst: true, limit: 2, cursor });
        paged.push(...(await all(page)).map(({ text }) => text));
        cursor = page.result.nextCursor;
      }
      assert.deepEqual(paged, await stored(stream, "--since", dates.from, "--until", dates.before, "--newest", "--limit", "10"));
    }
  }
});

test("a server that hides a pointer is caught, and one that refuses the declaration hides nothing", served, async () => {
  await ledger.appendEvents("hidden", [uncertain[0][0], uncertain[7][0]], { time: arrival });
  const proving = (change) => (url, options) => (url.endsWith("/Prove") ? change(Buffer.from(options.body).toString(), (body) => fetch(url, { ...options, body })) : fetch(url, options));
  for (const [asked, other] of [[/(list:.*)~far\//, "$1~far/3"], ["00:events/hidden", "00:events/other"]]) {
    const liar = server.client({ fetch: proving((body, send) => send(body.replace(asked, other))) });
    await assert.rejects(found("hidden", datesOf("01-05"), liar), { name: "VerificationError", code: "subject" });
  }
  const refusing = server.client({ fetch: proving((body, send) => (body.includes("space:00:") ? Response.json({ code: "permission_denied" }, { status: 403 }) : send(body))) });
  assert.deepEqual(await found("hidden", datesOf("01-05"), refusing), [uncertain[7][0]]);
});

test("a line without a time is uncertain only if something in it looks like one", served, async () => {
  const vectors = vectorsOf("timelike");
  await server.command("events", "set", "timelike", "--time-field", "at");
  await ledger.appendEvents("timelike", vectors.map(({ line }) => JSON.stringify({ line: "" }).replace('""', line.startsWith("{") ? line : `"${line}"`)));
  const lines = (await found("timelike", { before: "1999-01-01T00:00:00Z" })).map((text) => text.slice(8, -1).replace(/^"(.*)"$/, "$1"));
  assert.deepEqual(lines, vectors.filter(({ timeLike }) => timeLike).map(({ line }) => line));
});

test("large, repetitive and many events fit the limits of batches", served, async () => {
  await server.command("events", "set", "large", "--compress");
  const events = [{ text: "x".repeat(3_000_000) }, ...Array.from({ length: 3000 }, (_, n) => ({ n, text: crypto.randomUUID().repeat(5) }))];
  await ledger.appendEvents("large", events);
  assert.deepEqual(await stored("large", "--count"), ["3001"]);
  assert.equal((await batchesOf("large")).length, 4);
  assert.equal((await found("large", { text: ["xxx"] }))[0].length, 3_000_048);
});

test("each person's events are encrypted by themselves, and a search tells of their erasure", served, async () => {
  await server.command("retention", "set", "people", "--encrypt");
  await server.command("events", "set", "people", "--class", "people", "--subject-field", "user", "--compress");
  const writer = server.client(await grant("people", "append", "people"));
  const events = [{ user: "ann" }, { user: 17 }, { user: [true, "rené"] }, { nobody: 1 }];
  const { id, seq, warnings } = await writer.appendEvents("people", events);
  assert.match(warnings.join("\n"), /1 of 4 events name no data subject/);
  await assert.rejects(writer.appendEvents("people", [{ user: ["ann", "bob"] }]), { code: "invalid_argument", message: /several data subjects/ });
  assert.equal((await ledger.record(seq)).record.class, "people");
  assert.equal((await writer.appendEvents("people", events, { id })).replayed, true);
  await server.command("shred", "--data-subject", "rené");
  for (const reader of [ledger, server.client(await grant("reader", "read,prove", "people"))]) {
    const search = reader.searchEvents("people", { where: ["user.x!=ann"] });
    assert.deepEqual([(await all(search)).length, search.result.tally.erased], [3, 1]);
    assert.match(search.result.verdict[1], /^ERASED batches/);
  }
});

test("a number names one person, however it is written", served, async () => {
  await server.command("retention", "set", "numbered", "--encrypt");
  await server.command("events", "set", "numbered", "--class", "numbered", "--subject-field", "user");
  const spellings = { 180: ["180", "180.00", "1.8e2", "1800E-1"], "-0.05": ["-0.050", "-5e-2"], 0: ["-0.0", "0e5"], other: ['"180.0"', "18"] };
  const { warnings } = await ledger.appendEvents("numbered", Object.values(spellings).flat().map((user) => `{"user":${user}}`));
  assert.doesNotMatch(warnings.join("\n"), /several/);
  for (const subject of ["180", "-0.05", "0"]) await server.command("shred", `--data-subject=${subject}`, "--partial");
  assert.equal((await all(ledger.searchEvents("numbered", {}))).length, spellings.other.length);
});

test("events are filed again after a change of the settings", served, async () => {
  const writer = server.client(await grant("changed", "append", "changed"));
  await writer.appendEvents("changed", [{ n: 1 }]);
  await server.command("events", "set", "changed", "--time-field", "at", "--zone", "Asia/Tokyo");
  await writer.appendEvents("changed", [{ at: "2026-01-01 09:00:00" }, { n: 2 }]);
  const matches = await all(ledger.searchEvents("changed"));
  assert.equal(matches[0].time, "2026-01-01T00:00:00.000000000Z");
  assert.deepEqual(matches.map(({ text }) => Object.keys(JSON.parse(text)).join()), ["at", "time,n", "at,n"]);
});

test("a repeated call stores nothing, and an id for other events is an error", served, async () => {
  const [appendOnly, events, time] = [await grant("once", "append", "once"), [{ n: 1 }], new Date()];
  let lost = 0;
  const fetch = intercepting("Commit", (answer) => (lost++ < 2 ? Promise.reject(new Error("the answer was lost")) : answer));
  const writer = server.client({ ...appendOnly, fetch, patience: 0 });
  await assert.rejects(writer.appendEvents("once", events, { id: "a", time }), { code: "unavailable", id: "a", unknown: true });
  await assert.rejects(writer.appendEvents("once", events, { id: "a" }), { unknown: true });
  const { seq, replayed } = await writer.appendEvents("once", events, { id: "a" });
  assert.equal(replayed, true);
  await assert.rejects(writer.appendEvents("once", [{ n: 2 }], { id: "a" }), { name: "UsedIdError", usedBy: seq, unknown: false });

  // A new client does not know the time of the first call.
  assert.equal((await server.client(appendOnly).appendEvents("once", events, { id: "a", time })).seq, seq);
  await assert.rejects(server.client(appendOnly).appendEvents("once", events, { id: "a" }), { name: "UsedIdError", different: false });
  const first = await ledger.appendEvents("once", [{ n: 3 }, "text"], { id: "b", time: new Date(Date.now() - 7_200_000) });
  const again = await server.client().appendEvents("once", [{ n: 3 }, "text"], { id: "b" });
  assert.deepEqual([again.seq, again.replayed], [first.seq, true]);
  for (const other of [[{ n: 3 }], [{ n: 4 }, "text"], [{ n: 3 }, "text", "text"]]) {
    await assert.rejects(server.client().appendEvents("once", other, { id: "b" }), (error) => error instanceof UsedIdError && error.different);
  }
  assert.deepEqual(await stored("once", "--count"), ["3"]);
});

/** 200 hours with three events each. The batches of an hour do not arrive in the order of their times. */
async function history() {
  const event = (n) => ({ time: new Date(Date.UTC(2026, 0, 1) + n * 1_200_000).toISOString(), n, user: `u-${n % 5}`, eventName: n % 100 === 0 ? "Delete" : "Get" });
  for (const first of [2, 0, 1]) await ledger.appendEvents("history", Array.from({ length: 200 }, (_, hour) => event(3 * hour + first)));
}
if (server) await history();

test("a search finds what the command finds", served, async () => {
  const [from, before] = ["2026-01-02T00:10:00Z", "2026-01-03T00:00:00Z"];
  const dated = ledger.searchEvents("history", { from, before, where: ["user=u-1"], text: ["Get"] });
  assert.deepEqual((await all(dated)).map(({ text }) => text), await stored("history", "--since", from, "--until", before, "--where", "user=u-1"));
  assert.deepEqual([dated.result.tally.events, dated.result.limited, dated.result.tally.possible], [72, false, 0]);
  assert.match(dated.result.verdict[0], /^14 of the 72 events that were read match, and no match is left out/);

  const numbers = async (options) => (await found("history", options)).map((text) => JSON.parse(text).n);
  assert.deepEqual(await numbers({ any: [["n=7", "n=500"]] }), [7, 500]);
  assert.deepEqual(await numbers({ anyText: [['"n":7,', "Delete"]], where: ["Records.user=u-0"] }), [0, 100, 200, 300, 400, 500]);

  const limited = ledger.searchEvents("history", { limit: 2 });
  assert.throws(() => limited.result, TypeError);
  assert.equal((await all(limited)).length, 2);
  assert.match(limited.result.verdict[0], /^These are the first 2 of the matches/);
  await assert.rejects(found("misspelt"), NoEventsError);
  for (const wrong of [{ where: ["user"] }, { where: "a=b" }, { any: ["a=b"] }, { any: [[]] }, { since: from }]) assert.throws(() => ledger.searchEvents("history", wrong), TypeError);
});

test("a search for the newest reads only the hours that it needs", served, async () => {
  let values = 0;
  const counting = server.client({ fetch: intercepting("Prove", (answer) => ((values += answer.values?.length ?? 0), answer)) });
  const search = counting.searchEvents("history", { newestFirst: true, limit: 4 });
  assert.deepEqual((await all(search)).map(({ text }) => JSON.parse(text).n), [599, 598, 597, 596]);
  assert.deepEqual([values, search.result.limited], [6, true]);
  assert.match(search.result.verdict.join("\n"), /^These are the newest 4 of the matches.*Older events may match too/);
  const every = await found("history", { newestFirst: true });
  assert.deepEqual(every.map((text) => JSON.parse(text).n), Array.from({ length: 600 }, (_, i) => 599 - i));
});

test("a server that hides, swaps or withholds a batch is caught", served, async () => {
  const without = (values) => (answer) => ({ ...answer, values: answer.values && values(answer.values) });
  const single = (response) => (url, options) => (url.includes("/values/") ? response(url, options) : fetch(url, options));
  const otherRange = (url, options) => fetch(url, url.endsWith("/Prove") ? { ...options, body: Buffer.from(options.body).toString().replace(/(list:.*)history\/~/, "$1history/2026-01-05") } : options);
  const forged = '{"time":"2026-01-09T07:00:00Z"}\n'.padStart(200);
  const lies = {
    subject: otherRange,
    value: intercepting("Prove", without((values) => [btoa(forged), ...values.slice(1)]), single(() => new Response(forged))),
    proof: intercepting("Prove", without((values) => values.slice(1)), single(() => Response.json({ code: "not_found" }, { status: 404 }))),
  };
  for (const newestFirst of [false, true]) {
    for (const [code, fetch] of Object.entries(lies)) {
      const search = server.client({ fetch }).searchEvents("history", { newestFirst, limit: 3, text: ["time"] });
      await assert.rejects(all(search), (error) => error instanceof VerificationError && error.code === code);
      assert.throws(() => search.result, TypeError);
    }
    const stingy = server.client({ fetch: intercepting("Prove", without(() => [])) });
    assert.deepEqual(await found("history", { newestFirst, limit: 9 }, stingy), await found("history", { newestFirst, limit: 9 }));
  }

  // Nobody has declared these streams, so the vault takes anything.
  const put = (stream, line) => ledger.put(`events/${stream}/2026-01-01T05/20260101T050000.000000000Z-A_u0y0z0`, line, { type: "application/vnd.graven.events.v1" });
  await put("misfiled", '{"time":"2026-01-01T06:00:00Z","user":"ann"}\n');
  await assert.rejects(found("misfiled", { where: ["user=ann"] }), { name: "VerificationError", message: /misfiled/ });
  await put("deleted", "text\n");
  await ledger.delete((await batchesOf("deleted"))[0].key);
  await assert.rejects(found("deleted"), { name: "VerificationError", message: /was deleted/ });
});

test("errors, maps and sets within an event keep their content", served, async () => {
  await ledger.appendEvents("members", [{ error: new TypeError("denied"), roles: new Map([["ann", new Set(["read"])]]) }]);
  const { error, roles } = JSON.parse((await stored("members"))[0]);
  assert.deepEqual([error.name, error.message, roles], ["TypeError", "denied", { ann: ["read"] }]);
});
