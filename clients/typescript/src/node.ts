// The entry point for Node.
import { createHash } from "node:crypto";
import { BaseClient, type ClientOptions } from "./client.js";
import { FileStore, defaultStore } from "./filestore.js";
import { nodeNative } from "./native.js";
import type { Platform } from "./session.js";
import { spool } from "./spool.js";
import type { URLs } from "./transport.js";
import { native } from "./verifier.js";

export * from "./api.js";
export { FileStore };

Object.assign(native, nodeNative);

const platform: Platform = {
  sha256: () => createHash("sha256"),
  store: (path, logKey) => (path === undefined ? defaultStore(logKey) : new FileStore(path)),
  spool,
};

/** Reads and writes a vault of a Graven server, and returns only what is proven. */
export class Client extends BaseClient {
  /** Sends no request. `url` is that of the server, with the path prefix of a proxy or a tenant if there is one, or a list of nodes. */
  constructor(url: URLs, options: ClientOptions) {
    super(url, options, platform);
  }
}
