import * as verifier from "../index.js";
import { difference, inputs } from "./compare.js";

let count = 0;
let differences = 0;
for await (const vector of inputs()) {
  count++;
  const found = difference(verifier, vector);
  if (found && differences++ < 40) console.log(`${vector.name}: ${found}`);
}
console.log(`${count} vectors, ${differences} differences`);
process.exitCode = count > 0 && differences === 0 ? 0 : 1;
