// Runs Drizzle and drizzle-kit against the database that the PG* environment variables name.
// It writes migrations into the current directory.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { asc, eq, relations, sql, sum } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { migrate } from "drizzle-orm/node-postgres/migrator";
import pg from "pg";

const { PGDATABASE: database, PGUSER: user, PGPASSWORD: password, PGHOST: host, PGPORT: port } = process.env;

function kit(command, out) {
  const dbCredentials = { database, user, password, host, port: Number(port), ssl: false };
  const config = { dialect: "postgresql", schema: "drizzle-schema.js", schemaFilter: ["public", "work"], out, dbCredentials };
  writeFileSync("drizzle.config.json", JSON.stringify(config));
  return execFileSync(process.execPath, ["node_modules/drizzle-kit/bin.cjs", command], { encoding: "utf8" });
}

const pool = new pg.Pool();
kit("generate", "migrations");
await migrate(drizzle(pool), { migrationsFolder: "migrations" });
await migrate(drizzle(pool), { migrationsFolder: "migrations" });
assert.equal((await pool.query("SELECT * FROM drizzle.__drizzle_migrations")).rowCount, 1);
await pool.query("INSERT INTO teams (name) VALUES ('core')");

process.env.LATER = "yes";
assert.match(kit("push", "migrations"), /Changes applied/);
const { teams, tasks } = await import("./drizzle-schema.js");
const db = drizzle(pool, {
  schema: {
    teams,
    tasks,
    teamTasks: relations(teams, ({ many }) => ({ tasks: many(tasks) })),
    taskTeam: relations(tasks, ({ one }) => ({ owner: one(teams, { fields: [tasks.team], references: [teams.id] }) })),
  },
});

const [core] = await db
  .insert(teams)
  .values({ name: "core" })
  .onConflictDoUpdate({ target: teams.name, set: { size: sql`${teams.size} + 1` } })
  .returning();
assert.deepEqual([core.id, core.size], [1, 4]);
await db.transaction(async (tx) => {
  await tx.insert(tasks).values([
    { team: core.id, title: "Ship", state: "done", cost: "2.5", details: { tags: ["a"] } },
    { team: core.id, title: "Test", state: "held", cost: "1" },
  ]);
  await assert.rejects(
    tx.transaction((savepoint) => savepoint.insert(tasks).values({ title: "SHIP", cost: "1" })),
    (e) => e.cause.constraint === "tasks_title",
  );
  await tx.insert(tasks).values({ team: core.id });
});
assert.deepEqual(
  await db.select({ name: teams.name, cost: sum(tasks.cost) }).from(teams).innerJoin(tasks, eq(tasks.team, teams.id)).groupBy(teams.id),
  [{ name: "core", cost: "3.50" }],
);
assert.deepEqual(
  await db.query.teams.findFirst({
    columns: { name: true },
    with: { tasks: { columns: { state: true, details: true }, orderBy: asc(tasks.state) } },
  }),
  {
    name: "core",
    tasks: [
      { state: "open", details: null },
      { state: "held", details: null },
      { state: "done", details: { tags: ["a"] } },
    ],
  },
);

kit("pull", "pulled");
const pulled = readFileSync("pulled/schema.ts", "utf8");
for (const line of [
  `pgEnum("state", ['open', 'held', 'done'])`,
  `work.table("tasks", {`,
  "id: serial().primaryKey().notNull()",
  "title: text().default('untitled').notNull()",
  "state: state().default('open').notNull()",
  "created: timestamp({ withTimezone: true, mode: 'string' }).defaultNow()",
  "table.created.desc().nullsLast()",
  'uniqueIndex("tasks_title").using("btree", sql`lower(title)`).where(sql`(cost > (0)::numeric)`)',
  'check("tasks_cost", sql`cost >= (0)::numeric`)',
  "foreignColumns: [teams.id]",
  'generatedAlwaysAsIdentity({ name: "teams_id_seq", startWith: 1, increment: 1, minValue: 1, maxValue: 2147483647, cache: 1 })',
  "key: uuid().defaultRandom()",
  "size: integer().default(3).notNull()",
  'unique("teams_name_unique").on(table.name)',
]) {
  assert.ok(pulled.includes(line), `${line} is not in\n${pulled}`);
}
await db.delete(teams);
assert.equal(await db.$count(tasks), 0);
await pool.end();
