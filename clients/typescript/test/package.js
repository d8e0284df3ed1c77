// Loads the client as users get it: from its tarball. Node 20 cannot run the TypeScript source.
//
// GRAVEN_PACKAGE names a tarball that is already unpacked. Otherwise one is packed, and cached for as long as its
// sources stay the same.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const client = fileURLToPath(new URL("..", import.meta.url));

function unpacked() {
  const sources = createHash("sha256");
  for (const folder of [".", "src", "../../internal/console/verifier", "../../internal/console/verifier/third_party"]) {
    for (const entry of readdirSync(join(client, folder), { withFileTypes: true })) {
      if (entry.isFile()) sources.update(entry.name).update(readFileSync(join(client, folder, entry.name)));
    }
  }
  const cache = join(client, "node_modules", ".cache");
  const target = join(cache, sources.digest("hex").slice(0, 16));
  if (existsSync(target)) return target;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, "pack-"));
  try {
    const tarball = execFileSync(join(client, "pack"), [work], { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
    execFileSync("tar", ["-xzf", tarball, "-C", work]);
    renameSync(join(work, "package"), target);
  } catch (error) {
    if (!existsSync(target)) throw error; // otherwise another test was faster
  } finally {
    rmSync(work, { recursive: true });
  }
  return target;
}

export const folder = process.env.GRAVEN_PACKAGE ?? unpacked();
export const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
export const entryPoint = pathToFileURL(join(folder, manifest.exports["."].node.default)).href;
export default await import(entryPoint);
