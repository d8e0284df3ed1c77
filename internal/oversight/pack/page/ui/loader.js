// Loads the package's pages/*.js (§31.8), which are not verified yet. They run in a frame with another origin, so they
// cannot reach the verifier or the verdict. The frame is this same file: a frame with an opaque origin may not load
// local files, but browsers give each document from a file: URL an origin of its own.

const QUERY = "?loader";

export const isLoader = () => location.search === QUERY && parent !== window;

/** Runs in the frame, and answers each name of a script with the arguments of its call in JSON. */
export function serveScripts() {
  /** @type {{ createScriptURL(name: string): string } | undefined} */
  const policy = Reflect.get(window, "trustedTypes")?.createPolicy("pages", { createScriptURL: String });
  /** @type {WeakMap<object, unknown[]>} */
  const calls = new WeakMap();
  const keep = (/** @type {unknown[]} */ ...args) => document.currentScript && calls.set(document.currentScript, args);
  Object.assign(window, { gravenIndex: keep, gravenPage: keep });

  addEventListener("message", ({ source, data: name, ports: [port] }) => {
    if (source !== parent) return;
    const script = document.createElement("script");
    script.onload = script.onerror = () => {
      port.postMessage(JSON.stringify(calls.get(script) ?? null));
      script.remove();
    };
    script.src = policy?.createScriptURL(name) ?? name;
    document.head.append(script);
  });
}

/**
 * Opens the frame. The function that it returns runs a script there, and resolves to the arguments of its call, which
 * can be anything.
 */
export async function openLoader() {
  const frame = Object.assign(document.createElement("iframe"), { hidden: true, src: new URL(QUERY, location.href).href });
  frame.sandbox.value = location.protocol === "file:" ? "allow-scripts allow-same-origin" : "allow-scripts";
  await new Promise((resolve) => {
    frame.onload = resolve;
    document.body.append(frame);
  });
  if (frame.contentDocument) throw new Error("this browser does not isolate the package's scripts from the page");

  return async (/** @type {string} */ name) => {
    const { port1, port2 } = new MessageChannel();
    frame.contentWindow?.postMessage(name, "*", [port2]);
    /** @type {MessageEvent} */
    const { data } = await new Promise((resolve) => (port1.onmessage = resolve));
    port1.close();
    const args = JSON.parse(data);
    if (!Array.isArray(args?.[1])) throw new Error(`${name} is missing or damaged`);
    return args;
  };
}
