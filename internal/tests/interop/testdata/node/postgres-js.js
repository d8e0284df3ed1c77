// Prepared statements of postgres.js, while another connection alters their table.
import assert from "node:assert/strict";
import postgres from "postgres";

const sql = postgres({ max: 1 });
const admin = postgres({ max: 1 });
await admin`CREATE TABLE payments (id serial PRIMARY KEY, name varchar(10), cents int)`;

const insert = () => sql`INSERT INTO payments (name, cents) VALUES (${"ann"}, ${1}) RETURNING *`;
await insert();
for (const migration of ["ADD COLUMN note text", "ALTER name TYPE varchar(40)", "ALTER cents TYPE bigint"]) {
  await admin.unsafe("ALTER TABLE payments " + migration);
  assert.equal((await insert())[0].note, null, migration);
}

// The parameter has been prepared as text, which no longer fits the column.
const update = () => sql`UPDATE payments SET note = ${"7"}`;
await update();
await admin`ALTER TABLE payments ALTER note TYPE int USING note::int`;
assert.equal((await update()).count, 4);

await sql`DEALLOCATE ALL`;
assert.equal((await update()).count, 4);

await Promise.all([sql.end(), admin.end()]);
