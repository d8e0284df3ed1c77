// Compares gate.js with the answers of package proof.
import assert from "node:assert/strict";
import { checkAbsent, checkAge, checkPresent, readPolicy } from "../gate.js";
import { verify } from "../index.js";
import { inputs } from "./compare.js";

/** Returns undefined for a refusal, which must have this code. @type {(code: string, check: () => string) => string | undefined} */
function attempt(code, check) {
  try {
    return check();
  } catch (error) {
    assert.equal(error.code, code, error);
  }
}

let count = 0;
for await (const c of inputs()) {
  const policy = readPolicy(c.Policy);
  const result = verify(c.File, [...policy.logs, ...policy.witnesses]);
  const passed = [attempt("value", () => checkPresent(result) ?? "present"), attempt("value", () => checkAbsent(result) ?? "absent")];
  assert.equal(passed.join("") || "neither", c.Presence, c.Name);
  const age = attempt("stale", () => {
    const { by, time } = checkAge(result, c.MaxAge, { policy, cosigners: c.Cosigners ?? [], now: c.Now });
    return `${by} ${time}`;
  });
  assert.equal(age ?? "stale", c.Age, c.Name);
  count++;
}
assert.ok(count > 0);
