// Runs the page's verifier for the tests of internal/oversight/pack/export. Each line of standard input is a package in JSON, with
// what the Go verifier said of it. A package names its files by their ids, and `blobs` has the new ones in base64.
import { createInterface } from "node:readline";
import { verifyPackage } from "../../../../console/verifier/check/package.js";

const contents = new Map();

const folderOf = (files) => ({
  file: async (name) => contents.get(files[name]) ?? null,
  async *list(folder) {
    const prefix = folder && folder + "/";
    const paths = Object.keys(files).filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length).split("/"));
    for (const [name, isFolder] of new Map(paths.map((path) => [path[0], path.length > 1]))) yield { name, isFolder };
  },
});

for await (const line of createInterface(process.stdin)) {
  const { files, blobs, key, allowUnsigned, refusal } = JSON.parse(line);
  for (const [id, text] of Object.entries(blobs)) contents.set(id, new Blob([Buffer.from(text ?? "", "base64")]));
  const error = await verifyPackage(folderOf(files), [key], { allowUnsigned }).then(() => null, (error) => error);
  if (error ? error.name !== "ProofError" || !refusal : refusal) {
    console.log(`the page says: ${error?.stack ?? "valid"}\nGo says: ${refusal || "valid"}`);
    process.exitCode = 1;
  }
}
