// Runs in a sandboxed frame, and loads the package's pages/*.js (§31.8) for the page. These scripts are not verified
// yet. The frame has an origin of its own, so they cannot reach the verifier, the key or the verdict.

/** @type {{ createScriptURL(name: string): string } | undefined} */
const policy = Reflect.get(window, "trustedTypes")?.createPolicy("pages", { createScriptURL: String });

/** @type {WeakMap<object, unknown[]>} the arguments of each script's call */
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
  script.charset = "utf-8";
  script.src = policy?.createScriptURL(name) ?? name;
  document.head.append(script);
});
