// Runs Sequelize against the database that the PG* environment variables name.
import assert from "node:assert/strict";
import { DataTypes, Op, Sequelize, UniqueConstraintError } from "sequelize";

const { PGDATABASE, PGUSER, PGPASSWORD, PGHOST, PGPORT } = process.env;
const db = new Sequelize(PGDATABASE, PGUSER, PGPASSWORD, { dialect: "postgres", host: PGHOST, port: PGPORT, logging: false });

function define(roles, more) {
  const User = db.define(
    "User",
    {
      email: { type: DataTypes.STRING(80), allowNull: false, unique: "users_email", comment: "Login name" },
      role: { type: DataTypes.ENUM(...roles), defaultValue: "reader" },
      tags: DataTypes.ARRAY(DataTypes.TEXT),
      profile: DataTypes.JSONB,
      ...more,
    },
    { schema: "public", indexes: [{ fields: ["profile"], using: "gin" }] },
  );
  const Post = db.define(
    "Post",
    {
      id: { type: DataTypes.UUID, defaultValue: DataTypes.UUIDV4, primaryKey: true },
      title: { type: DataTypes.STRING, defaultValue: "untitled" },
      price: DataTypes.DECIMAL(8, 2),
    },
    { schema: "blog", paranoid: true, indexes: [{ unique: true, fields: ["title"], where: { deletedAt: null } }] },
  );
  User.hasMany(Post, { onDelete: "CASCADE" });
  Post.belongsTo(User);
  return { User, Post };
}

await db.authenticate();
await db.createSchema("blog");
let { User, Post } = define(["reader", "admin"]);
await db.sync();
await db.sync();
const ada = await User.create(
  { email: "ada@example.org", role: "admin", tags: ["a", "b"], profile: { city: "London" }, Posts: [{ price: "1.50" }] },
  { include: Post },
);

({ User, Post } = define(["reader", "editor", "admin"], { score: { type: DataTypes.INTEGER, defaultValue: 5 } }));
await db.sync({ alter: true });
await User.bulkCreate([{ email: "alan@example.org", role: "editor" }, { email: "grace@example.org" }]);
await User.upsert({ email: "grace@example.org", score: 9 });
await User.increment("score", { where: { tags: { [Op.contains]: ["b"] } } });
assert.deepEqual(await User.findAll({ attributes: ["role", "score"], order: ["role"], raw: true }), [
  { role: "reader", score: 9 },
  { role: "editor", score: 5 },
  { role: "admin", score: 6 },
]);
const found = await User.findAndCountAll({ where: { "profile.city": "London" }, include: Post, limit: 1 });
assert.deepEqual([found.count, found.rows[0].Posts[0].price, found.rows[0].createdAt], [1, "1.50", ada.createdAt]);

await db.transaction(async (transaction) => {
  await User.findByPk(ada.id, { transaction, lock: true });
  await assert.rejects(
    db.transaction({ transaction }, (savepoint) => Post.create({ UserId: ada.id }, { transaction: savepoint })),
    UniqueConstraintError,
  );
  await Post.destroy({ where: { title: "untitled" }, transaction });
  await Post.create({ UserId: ada.id, price: 2 }, { transaction });
});
assert.deepEqual([await Post.count(), await Post.sum("price", { paranoid: false })], [1, 3.5]);
await assert.rejects(User.create({ email: "ada@example.org" }), (e) => e.fields.email === "ada@example.org");

const schema = db.getQueryInterface();
const columns = await schema.describeTable("Users");
assert.deepEqual(columns.email, {
  type: "CHARACTER VARYING(80)",
  allowNull: false,
  defaultValue: null,
  comment: "Login name",
  special: [],
  primaryKey: false,
});
assert.deepEqual([columns.role.defaultValue, columns.role.special.sort()], ["reader", ["admin", "editor", "reader"]]);
assert.deepEqual([columns.id.primaryKey, columns.id.defaultValue], [true, 'nextval("Users_id_seq"::regclass)']);
const indexes = await schema.showIndex("Users");
assert.equal(
  indexes.find((x) => x.name === "users_profile").definition,
  'CREATE INDEX users_profile ON public."Users" USING gin (profile)',
);
const [key] = await schema.getForeignKeyReferencesForTable(Post.getTableName());
assert.deepEqual([key.tableSchema, key.columnName, key.referencedTableName], ["blog", "UserId", "Users"]);
assert.deepEqual(await db.showAllSchemas(), ["blog"]);

await db.drop();
await schema.dropAllEnums();
assert.deepEqual(await schema.showAllTables(), []);
await db.close();
