// Verifies packages as their page does. The arguments are a key and folders. It prints what each proves as a line of JSON.
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { verifyPackage } from "../../../internal/console/verifier/check/package.js";

const folderOf = (root) => ({
  file: (name) => readFile(join(root, name)).then((bytes) => new Blob([bytes]), () => null),
  async *list(folder) {
    for (const entry of await readdir(join(root, folder), { withFileTypes: true })) yield { name: entry.name, isFolder: entry.isDirectory() };
  },
});

const [key, ...roots] = process.argv.slice(2);
for (const root of roots) console.log(JSON.stringify((await verifyPackage(folderOf(root), [key], {})).proven));
