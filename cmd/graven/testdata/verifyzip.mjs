// Prints the console's verdict on each ZIP archive, as the exit code that graven verify has for it.
// Usage: node verifyzip.mjs KEY FILE...
import { readFileSync } from "node:fs";
import { showsTampering } from "../../../internal/console/verifier/check/errors.js";
import { verifyPackage } from "../../../internal/console/verifier/check/package.js";
import { zipFolder } from "../../../internal/console/verifier/ui/zip.js";

const [key, ...names] = process.argv.slice(2);
for (const name of names) {
  try {
    await verifyPackage(await zipFolder(new File([readFileSync(name)], "package.zip")), [key], {});
    console.log("0 genuine");
  } catch (error) {
    const isBug = [error, error.cause].some((thrown) => thrown instanceof TypeError || thrown instanceof RangeError);
    console.log(isBug ? 99 : showsTampering(error) ? 1 : 2, JSON.stringify(error.message));
  }
}
