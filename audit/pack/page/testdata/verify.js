// Verifies packages with the page's verifier. Standard input has a JSON array of {dir, key, allowUnsigned}. For each,
// the array on standard output has {error} or {result}.
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { verifyPackage } from "../check/package.js";

const folderAt = (dir) => ({
  file: async (name) => (statSync(join(dir, name), { throwIfNoEntry: false })?.isFile() ? new Blob([readFileSync(join(dir, name))]) : null),
  async *list(folder) {
    for (const entry of readdirSync(join(dir, folder), { withFileTypes: true })) yield { name: entry.name, isFolder: entry.isDirectory() };
  },
});

const answers = [];
for (const { dir, key, allowUnsigned } of JSON.parse(readFileSync(0, "utf8"))) {
  try {
    answers.push({ result: await verifyPackage(folderAt(dir), [key], { allowUnsigned }) });
  } catch (error) {
    if (error.name !== "ProofError") throw new Error(dir, { cause: error });
    answers.push({ error: error.message });
  }
}
console.log(JSON.stringify(answers));
