// Runs TypeORM's closure tables against the database that the PG* environment variables name.
import assert from "node:assert/strict";
import { Column, DataSource, Entity, PrimaryColumn, PrimaryGeneratedColumn, Tree, TreeChildren, TreeParent } from "typeorm";

// treeEntity applies the decorators by hand, because Node.js does not read their syntax.
function treeEntity(table, keyDecorators, treeOptions) {
  const entity = { [table]: class {} }[table];
  for (const [name, decorate] of Object.entries(keyDecorators)) decorate(entity.prototype, name);
  Column("varchar")(entity.prototype, "name");
  TreeChildren()(entity.prototype, "children");
  TreeParent({ onDelete: "CASCADE" })(entity.prototype, "parent");
  Tree("closure-table", treeOptions)(entity);
  Entity(table)(entity);
  return entity;
}

let lastCode = 0;
// Each kind of key gives the parameters of INSERT … SELECT another type.
const kinds = [
  { entity: treeEntity("category", { id: PrimaryGeneratedColumn() }) },
  { entity: treeEntity("folder", { id: PrimaryGeneratedColumn("uuid") }) },
  {
    entity: treeEntity("account", { id: PrimaryGeneratedColumn("identity", { type: "bigint" }) }, {
      closureTableName: "chart",
      ancestorColumnName: (column) => `above_${column.propertyName}`,
      descendantColumnName: (column) => `below_${column.propertyName}`,
    }),
    closure: "chart_closure",
  },
  {
    entity: treeEntity("unit", { code: PrimaryColumn("varchar") }),
    newKey: () => ({ code: `unit ${++lastCode}` }),
  },
];

const db = await new DataSource({ type: "postgres", entities: kinds.map((kind) => kind.entity) }).initialize();
await db.synchronize();
assert.deepEqual((await db.driver.createSchemaBuilder().log()).upQueries, []);

const names = (nodes) => nodes.map((node) => node.name).sort().join(" ");
const drawn = (nodes) => nodes.map((node) => node.name + (node.children?.length ? `(${drawn(node.children)})` : "")).sort().join(" ");

for (const { entity, newKey = () => ({}), closure = `${entity.name}_closure` } of kinds) {
  const tree = db.getTreeRepository(entity);
  const add = (name, parent) => tree.save(tree.create({ ...newKey(), name, parent }));
  const find = (name) => tree.findOneByOrFail({ name });
  const move = async (name, parent) => tree.save(Object.assign(await find(name), { parent }));
  async function expectForest(forest, pairs) {
    assert.equal(drawn(await tree.findTrees()), forest);
    assert.deepEqual(await db.query(`SELECT count(*)::int AS pairs FROM ${closure}`), [{ pairs }]);
  }

  const a = await add("a");
  const b = await add("b", a);
  const c = await add("c", a);
  const d = await add("d", b);
  await add("e", d);
  await add("f");
  await db.synchronize();
  await expectForest("a(b(d(e)) c) f", 13);
  assert.equal(names(await tree.findRoots()), "a f");
  assert.equal(drawn(await tree.findTrees({ depth: 1 })), "a(b c) f");
  assert.equal(names(await tree.findDescendants(b)), "b d e");
  assert.equal(drawn([await tree.findDescendantsTree(await find("b"))]), "b(d(e))");
  assert.equal(names(await tree.findAncestors(d)), "a b d");
  assert.equal((await tree.findAncestorsTree(await find("e"))).parent.parent.parent.name, "a");
  assert.deepEqual([await tree.countDescendants(a), await tree.countAncestors(d)], [5, 3]);

  await move("d", await find("c"));
  await expectForest("a(b c(d(e))) f", 13);
  assert.equal(names(await tree.findAncestors(await find("e"))), "a c d e");
  await move("c", null);
  await expectForest("a(b) c(d(e)) f", 10);
  await move("c", await find("f"));
  await expectForest("a(b) f(c(d(e)))", 13);

  await tree.remove(await find("b"));
  await expectForest("a f(c(d(e)))", 11);
  await tree.remove(await find("d"));
  await expectForest("a f(c)", 4);
  assert.equal(names(await tree.findDescendants(c)), "c");
}
assert.deepEqual((await db.driver.createSchemaBuilder().log()).upQueries, []);
await db.destroy();
