// The schema for drizzle.js. With LATER set, it has one more column and one more enum label.
import { sql } from "drizzle-orm";
import * as pg from "drizzle-orm/pg-core";

const later = Boolean(process.env.LATER);

export const state = pg.pgEnum("state", later ? ["open", "held", "done"] : ["open", "done"]);
export const work = pg.pgSchema("work");

export const teams = pg.pgTable("teams", {
  id: pg.integer().primaryKey().generatedAlwaysAsIdentity(),
  name: pg.varchar({ length: 40 }).notNull().unique(),
  key: pg.uuid().defaultRandom(),
  ...(later && { size: pg.integer().notNull().default(3) }),
});

export const tasks = work.table(
  "tasks",
  {
    id: pg.serial().primaryKey(),
    team: pg.integer().references(() => teams.id, { onDelete: "cascade" }),
    title: pg.text().notNull().default("untitled"),
    state: state().notNull().default("open"),
    cost: pg.numeric({ precision: 8, scale: 2 }),
    details: pg.jsonb(),
    created: pg.timestamp({ withTimezone: true }).defaultNow(),
  },
  (t) => [
    pg.index("tasks_team").on(t.team, t.created.desc()),
    pg.uniqueIndex("tasks_title").on(sql`lower(${t.title})`).where(sql`${t.cost} > 0`),
    pg.check("tasks_cost", sql`${t.cost} >= 0`),
  ],
);
