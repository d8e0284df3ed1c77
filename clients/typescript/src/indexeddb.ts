import { sameBytes } from "./bytes.js";
import type { Store } from "./store.js";

const DATABASE = "graven";
const VERSION = 1;
const ITEMS = "items";

function connect(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE, VERSION);
    request.onupgradeneeded = () => request.result.createObjectStore(ITEMS);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** Keeps the checkpoint in the browser's IndexedDB, whose transactions order all tabs and workers of a site. */
export class IndexedDBStore implements Store {
  readonly name: string;
  readonly #key: string;

  constructor(key: string) {
    this.name = `the IndexedDB "${DATABASE}", item ${key}`;
    this.#key = key;
  }

  read(suffix: string): Promise<Uint8Array | null> {
    return this.#withItem(suffix, "readonly", (item) => item);
  }

  swap(suffix: string, expected: Uint8Array | null, next: Uint8Array): Promise<boolean> {
    return this.#withItem(suffix, "readwrite", (item, items) => {
      const unchanged = sameBytes(item, expected);
      if (unchanged) items.put(next, [this.#key, suffix]);
      return unchanged;
    });
  }

  /** Runs `use` in one transaction, and returns its result once the transaction is durable. */
  async #withItem<T>(suffix: string, mode: IDBTransactionMode, use: (item: Uint8Array | null, items: IDBObjectStore) => T): Promise<T> {
    const database = await connect();
    try {
      return await new Promise((resolve, reject) => {
        const transaction = database.transaction(ITEMS, mode, { durability: "strict" });
        const items = transaction.objectStore(ITEMS);
        const request = items.get([this.#key, suffix]);
        request.onsuccess = () => {
          const result = use(request.result ?? null, items);
          transaction.oncomplete = () => resolve(result);
        };
        transaction.onabort = () => reject(transaction.error);
      });
    } finally {
      database.close();
    }
  }
}
