// The packed client in Chromium, without a bundler, on another origin than the server's.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { newFolder, newStore, serve, served, token } from "./kit.js";
import { folder, manifest } from "./package.js";

const chromium = process.env.GRAVEN_CHROMIUM ?? "chromium";
const missing = spawnSync(chromium, ["--version"]).error && "it needs chromium, or GRAVEN_CHROMIUM to name one";

test("the client works in Chromium", { ...served, skip: served.skip || missing }, async (t) => {
  const settings = { token, entryPoint: new URL(manifest.exports["."].default.default, "http://page/").pathname };
  const site = createServer(async (request, response) => {
    const path = new URL(request.url, "http://page/").pathname;
    const send = (type, body) => response.writeHead(200, { "Content-Type": type }).end(body);
    if (path === "/") return send("text/html", '<script type="module" src="/page.js"></script>');
    if (path === "/settings") return send("application/json", JSON.stringify(settings));
    if (path === "/report") return site.emit("report", await json(request), response.end());
    const file = path === "/page.js" ? new URL("browser-page.js", import.meta.url) : join(folder, path);
    await readFile(file).then((body) => send("text/javascript", body), () => response.writeHead(404).end());
  });
  await once(site.listen(0, "127.0.0.1"), "listening");
  t.after(() => site.close().closeAllConnections());
  const origin = `http://127.0.0.1:${site.address().port}`;
  const [server, closed] = await Promise.all([serve(await newStore(), { flags: ["--allow-origin", origin] }), serve(await newStore())]);
  await server.command("retention", "set", "secret", "--encrypt");
  await server.command("events", "set", "app", "--compress", "--zone", "Europe/Berlin", "--class", "secret", "--subject-field", "user");
  Object.assign(settings, { url: server.url, logKey: server.logKey, closed: closed.url });

  const isolated = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server", "--disable-background-networking", "--disable-component-update"];
  const flags = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-extensions", "--no-first-run", `--user-data-dir=${newFolder()}`, ...isolated];
  const browser = spawn(chromium, [...flags, origin], { stdio: ["ignore", "pipe", "ignore"] });
  browser.stdout.resume();
  const ended = once(browser, "close"); // its child processes hold the pipe, so they have ended too
  t.after(() => {
    browser.kill();
    return ended;
  });
  const [report] = await Promise.race([once(site, "report"), ended]);
  assert.deepEqual(report, { value: "hello", proof: "present", large: 300_000, followed: true, conflict: "ConflictError", event: "2026-07-01T10:00:00.000000000Z", remembered: true, blocked: true });
});
