// Real servers for the tests. GRAVEN_BINARY, or GRAVEN, is the path of the graven command.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { promisify } from "node:util";
import graven from "./package.js";

const binary = process.env.GRAVEN_BINARY ?? process.env.GRAVEN;
// For a cluster or a tenant the command is internal/testkit/deploy/standin, which kills its processes on SIGQUIT.
const standIn = ["cluster", "tenant"].includes(process.env.GRAVEN_DEPLOYMENT);
/** The options of a test that needs a server. */
export const served = { skip: !binary && "set GRAVEN_BINARY to the path of a graven command", timeout: 120_000 };
export const token = "the-token-of-these-tests";

const work = mkdtempSync(join(tmpdir(), "graven-client-"));
process.env.XDG_STATE_HOME = join(work, "state");
const tokenFile = join(work, "token");
writeFileSync(tokenFile, token, { mode: 0o600 });
const running = new Set();

after(async () => {
  await Promise.all([...running].map((stop) => stop()));
  rmSync(work, { recursive: true });
});

export const newFolder = () => mkdtempSync(join(work, "test-"));
export const text = (bytes) => new TextDecoder().decode(bytes);

export async function all(items) {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

/** Returns a fetch that passes the successful answers of one method through a function. */
export const intercepting = (method, change, send = fetch) => async (url, options) => {
  const response = await send(url, options);
  return response.ok && url.endsWith(`/${method}`) ? Response.json(await change(await response.json())) : response;
};

/** Runs the graven command, and returns its output. */
export async function run(...args) {
  const { stdout } = await promisify(execFile)(binary, args, { env: { ...process.env, GRAVEN_TOKEN: token }, maxBuffer: 1 << 26 });
  return stdout.trim();
}

/** Starts a command that serves, and returns what it says about itself. */
export async function start(...args) {
  const child = spawn(binary, [...args, "-o", "json"], { stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(child, "exit");
  const stop = () => {
    running.delete(stop);
    child.kill(standIn && args[0] === "serve" ? "SIGQUIT" : "SIGKILL");
    return ended;
  };
  running.add(stop);
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), ended]);
  return { ...JSON.parse(line), stop };
}

export async function newStore() {
  const store = join(newFolder(), "store");
  return { store, logKey: (await run("init", "--store", store)).split("\n")[0] };
}

/** Serves a store. Each `client()` has a checkpoint file of its own, unless its options say otherwise. */
export async function serve({ store, logKey }, { port = 0, flags = [] } = {}) {
  const { url, stop } = await start("serve", "--store", store, "--listen", `127.0.0.1:${port}`, "--token-file", tokenFile, ...flags);
  return {
    store,
    logKey,
    url,
    stop,
    port: new URL(url).port,
    client: (options) => new graven.Client(url, { token, logKey, state: join(newFolder(), "checkpoint"), ...options }),
    command: (...args) => run(...args, "--server", url, "--vkey", logKey),
  };
}
