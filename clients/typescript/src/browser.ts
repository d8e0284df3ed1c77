// The entry point for browsers and workers. Its modules load without a bundler.
import { BaseClient, type ClientOptions } from "./client.js";
import { blobContent } from "./content.js";
import { IndexedDBStore } from "./indexeddb.js";
import type { Platform } from "./session.js";
import type { URLs } from "./transport.js";
import { SHA256 } from "./verifier.js";

export * from "./api.js";
export { IndexedDBStore };

const platform: Platform = {
  sha256: () => new SHA256(), // WebCrypto cannot hash in parts, and is missing over plain HTTP
  store: (name, logKey, url, vault) =>
    Object.assign(new IndexedDBStore(name ?? logKey), { earlier: async () => (name ? [] : [new IndexedDBStore(`${url} ${vault}`)]) }),
  async spool(chunks) {
    const parts = [];
    for await (const chunk of chunks) parts.push(new Blob([chunk as BlobPart])); // a browser can move a Blob to its disk
    return blobContent(new Blob(parts));
  },
};

/** Reads and writes a vault of a Graven server, and returns only what is proven. */
export class Client extends BaseClient {
  /** Sends no request. `url` is that of the server, with the path prefix of a proxy or a tenant if there is one, or a list of nodes. */
  constructor(url: URLs, options: ClientOptions) {
    super(url, options, platform);
  }
}
