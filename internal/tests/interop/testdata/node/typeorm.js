// Runs TypeORM against the database that the PG* environment variables name.
import assert from "node:assert/strict";
import { ArrayContains, DataSource, EntitySchema, ILike, Table, TableColumn, TableForeignKey, TableIndex } from "typeorm";

function entities(later) {
  return [
    new EntitySchema({
      name: "Account",
      columns: {
        id: { type: "uuid", primary: true, generated: "uuid" },
        name: { type: "varchar", length: 40, unique: true, comment: "Shown to the owner" },
        kind: { type: "enum", enum: later ? ["asset", "equity", "debt"] : ["asset", "debt"], default: "asset" },
        labels: { type: "text", array: true, default: [] },
        settings: { type: "jsonb", default: { limit: 5 } },
        currency: { type: "char", length: 3, default: "EUR" },
        open: { type: "boolean", default: true },
        created: { type: "timestamptz", createDate: true },
        version: { type: "int", version: true },
        ...(later && { rank: { type: "smallint", default: -1 } }),
      },
      relations: { entries: { type: "one-to-many", target: "Entry", inverseSide: "account", cascade: true } },
    }),
    new EntitySchema({
      name: "Entry",
      schema: "books",
      columns: {
        id: { type: "int", primary: true, generated: true },
        amount: { type: "numeric", precision: later ? 12 : 8, scale: 2, default: 0 },
        memo: { type: "varchar", default: "none", nullable: later },
      },
      relations: { account: { type: "many-to-one", target: "Account", onDelete: "CASCADE" } },
      indices: [{ columns: ["memo"], unique: true, where: "memo <> 'none'" }],
      checks: [{ expression: "amount <> 13" }],
    }),
  ];
}

class AddAudit1700000000000 {
  async up(runner) {
    const id = { name: "id", type: "bigint", isPrimary: true, isGenerated: true, generationStrategy: "identity" };
    await runner.createTable(new Table({ name: "audit", columns: [id, { name: "who", type: "uuid" }] }));
    await runner.addColumn("audit", new TableColumn({ name: "note", type: "text", default: "'x'" }));
    await runner.renameColumn("audit", "who", "account");
    await runner.createIndex("audit", new TableIndex({ name: "audit_note", columnNames: ["note"] }));
    await runner.createForeignKey(
      "audit",
      new TableForeignKey({ columnNames: ["account"], referencedTableName: "account", referencedColumnNames: ["id"] }),
    );
  }

  async down(runner) {
    await runner.dropTable("audit");
  }
}

const connect = (later) =>
  new DataSource({ type: "postgres", entities: entities(later), migrations: [AddAudit1700000000000] }).initialize();

// synchronize changes the schema, and checks that TypeORM then finds nothing left to change.
async function synchronize(db) {
  await db.synchronize();
  const { upQueries } = await db.driver.createSchemaBuilder().log();
  assert.deepEqual(upQueries, []);
  await db.synchronize();
}

let db = await connect(false);
await db.query("CREATE SCHEMA books");
await synchronize(db);
const cash = await db.manager.save("Account", { name: "Cash", labels: ["a"], entries: [{ amount: 1.5 }, { amount: 2 }] });
assert.match(cash.id, /^[0-9a-f]{8}-[0-9a-f]{4}-4/);
assert.deepEqual([cash.kind, cash.settings, cash.currency, cash.version], ["asset", { limit: 5 }, "EUR", 1]);
await db.destroy();

db = await connect(true);
await synchronize(db);
const accounts = db.getRepository("Account");
await accounts.upsert([{ name: "Cash", kind: "debt", labels: ["a"] }, { name: "Capital", kind: "equity" }], ["name"]);
const [page, count] = await accounts.findAndCount({
  where: { name: ILike("ca%") },
  relations: { entries: true },
  order: { name: "DESC" },
  take: 1,
});
assert.deepEqual([count, page[0].name, page[0].rank, page[0].entries.map((e) => e.amount).sort()], [2, "Cash", -1, ["1.50", "2.00"]]);
assert.equal(await accounts.countBy({ labels: ArrayContains(["a"]), kind: "debt" }), 1);

await db.transaction("SERIALIZABLE", async (manager) => {
  await manager.findOne("Account", { where: { id: cash.id }, lock: { mode: "pessimistic_write" } });
  await manager.insert("Entry", { account: cash, amount: 4, memo: "rent" });
  for (const [entry, code] of [[{ memo: "rent" }, "23505"], [{ amount: 13 }, "23514"]]) {
    await assert.rejects(manager.transaction((savepoint) => savepoint.insert("Entry", entry)), { code });
  }
});
assert.equal(await db.manager.sum("Entry", "amount"), 7.5);

assert.equal((await db.runMigrations()).length, 1);
assert.equal((await db.runMigrations()).length, 0);
const runner = db.createQueryRunner();
const audit = await runner.getTable("audit");
assert.deepEqual(audit.columns.map((c) => [c.name, c.type, c.default, c.generationStrategy]).sort(), [
  ["account", "uuid", undefined, undefined],
  ["id", "bigint", undefined, "identity"],
  ["note", "text", "'x'", undefined],
]);
assert.deepEqual([audit.indices[0].columnNames, audit.foreignKeys[0].referencedTableName], [["note"], "account"]);
await db.undoLastMigration();
assert.equal(await runner.hasTable("audit"), false);
await db.dropDatabase();
assert.equal(await runner.hasTable("books.entry"), false);
await runner.release();
await db.destroy();
