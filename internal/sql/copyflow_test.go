package sql

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/format/errreason"
	"graven/internal/sql/sqlstate"
)

func TestAShredKnowsWhetherACopyKeepsItsSubject(t *testing.T) {
	t.Parallel()
	for text, erasable := range map[string]bool{
		`INSERT INTO t SELECT id, who, name FROM people`:                                                              true,
		`INSERT INTO t (note, person, n) SELECT upper(name), who, id FROM people WHERE id IN (SELECT id FROM people)`: true,
		`INSERT INTO t SELECT * FROM (SELECT id, who, name FROM people) x`:                                            true,
		`INSERT INTO people SELECT id + 10, who, name, town, -code FROM people AS OF SYSTEM TIME @`:                   true,
		`INSERT INTO t SELECT id, who, name FROM graven.people_diff(0, @)`:                                            true,
		`INSERT INTO t SELECT id, upper(who) AS who, name FROM graven.people_diff(0, @)`:                              false,
		`INSERT INTO t SELECT id, who, name FROM (SELECT id, upper(who) AS who, name FROM people_history) h`:          false,
		`INSERT INTO t TABLE v`: true,
		`INSERT INTO t SELECT id, upper(town), town FROM people WHERE name > ''`:                                         true,
		`INSERT INTO t SELECT p.id, o.who, p.name FROM people p JOIN orders o ON o.who = p.who AND true`:                 true,
		`INSERT INTO t SELECT id, o.who, name FROM people JOIN orders o USING (who)`:                                     true,
		`INSERT INTO t SELECT id, who, max(name) OVER (PARTITION BY who) FROM people`:                                    true,
		`INSERT INTO t SELECT seq + id + 100, who, name FROM people_history`:                                             true,
		`WITH d AS (DELETE FROM people RETURNING *) INSERT INTO t SELECT id, who, name FROM d`:                           true,
		`WITH u AS (UPDATE people SET code = -id RETURNING *) SELECT u.name, p.name FROM u, people p`:                    true,
		`UPDATE t SET note = p.name FROM people p WHERE p.who = t.person`:                                                true,
		`UPDATE orders SET item = (SELECT min(name) FROM people p WHERE p.who = orders.who)`:                             true,
		`UPDATE people SET name = upper(name), id = id + 10 RETURNING name`:                                              true,
		`UPDATE people SET name = 'x' WHERE id IN (SELECT id FROM v)`:                                                    true,
		`INSERT INTO people SELECT 9, 'eve', 'x', 'Ulm', 1 WHERE NOT EXISTS (SELECT * FROM people WHERE who = 'eve')`:    true,
		`INSERT INTO people VALUES ((SELECT max(id) + 1 FROM people), 'eve', 'x', 'Ulm', 1)`:                             true,
		`DELETE FROM people WHERE id = 1; INSERT INTO people VALUES (1, 'eve', 'x', 'Ulm', 1)`:                           true,
		`CREATE TEMP TABLE tmp AS TABLE people; UPDATE people SET name = 'x' WHERE id IN (SELECT id FROM tmp)`:           true,
		`INSERT INTO t SELECT id, upper(who), name FROM people`:                                                          false,
		`INSERT INTO t SELECT id, name, who FROM people`:                                                                 false,
		`INSERT INTO t SELECT id, upper(who), name FROM v`:                                                               false,
		`INSERT INTO t SELECT seq + id + 100, upper(who), name FROM people_history`:                                      false,
		`INSERT INTO t SELECT id, 'eve', p::text FROM people p`:                                                          false,
		`INSERT INTO t SELECT id, who, 'x' FROM people UNION ALL SELECT id + 10, 'eve', name FROM people`:                false,
		`INSERT INTO t SELECT id, who, name FROM people UNION ALL SELECT 9, 'eve', 'x'`:                                  false,
		`INSERT INTO t SELECT id, who, lag(name) OVER (ORDER BY id) FROM people`:                                         false,
		`INSERT INTO t SELECT a.id, a.who, b.name FROM people a JOIN people b ON a.id = b.id + 1`:                        false,
		`INSERT INTO t SELECT p.id, o.who, p.name FROM people p JOIN orders o ON o.who = p.who OR true`:                  false,
		`INSERT INTO t VALUES (9, 'eve', (SELECT min(name) FROM people))`:                                                false,
		`INSERT INTO t SELECT 99, who, name FROM people WHERE id = 3 ON CONFLICT (n) DO UPDATE SET note = excluded.note`: false,
		`WITH d AS (DELETE FROM people RETURNING *) INSERT INTO people SELECT id + 10, upper(who), name, '', -id FROM d`: false,
		`CREATE TABLE c WITH (class = 'customers', data_subject = 'who') AS SELECT upper(who) AS who, name FROM people`:  false,
		`CREATE TEMP TABLE tmp AS SELECT id, upper(who) AS who, name FROM people; INSERT INTO t TABLE tmp`:               false,
		`INSERT INTO people SELECT id + 10, upper(who), name, town, -code FROM people`:                                   false,
		`UPDATE t SET note = p.name FROM people p WHERE p.id = 1`:                                                        false,
		`UPDATE t SET note = p.name, person = upper(person) FROM people p WHERE p.who = t.person`:                        false,
		`UPDATE people SET name = o.name FROM people o WHERE o.id = 1 AND people.id = 3`:                                 false,
		`UPDATE people SET who = upper(who) WHERE id = 1`:                                                                false,
		`UPDATE people SET who = 's3cr3t-ada' WHERE id = 3`:                                                              false,
		`UPDATE people SET who = upper(who), id = id + 10 WHERE id = 1`:                                                  false,
		`INSERT INTO people VALUES (1, 'eve', 'x', 'Ulm', 1) ON CONFLICT (id) DO UPDATE SET who = excluded.who`:          false,
		`DROP VIEW v; ALTER TABLE people ALTER who TYPE text USING upper(who)`:                                           false,
		`ALTER TABLE people SET (data_subject = 'name')`:                                                                 false,
	} {
		t.Run(text, func(t *testing.T) {
			k := newSecretKit(t).withPeople()
			k.must(`CREATE TABLE t (n bigint PRIMARY KEY, person varchar(40), note text) WITH (class = 'customers', data_subject = 'person');
			CREATE TABLE orders (who text, item text) WITH (class = 'customers', data_subject = 'who');
			INSERT INTO t VALUES (99, 's3cr3t-ada', ''); INSERT INTO orders VALUES ('s3cr3t-ada', 'tea');
			CREATE VIEW v AS SELECT id, who, name FROM people`)
			k.must(strings.ReplaceAll(text, "@", itoa(int(k.vault.View().Seq()))))
			before := k.vault.View().Seq()
			_, err := Shred(t.Context(), k.vault, erasing("s3cr3t-ada"))
			if refused := errors.Is(err, errreason.StaysReadable) && k.vault.View().Seq() == before; erasable && err != nil || !erasable && !refused {
				t.Errorf("the shred gives %v", err)
			}
		})
	}
}

func TestBothSubjectsOfARowCanBeShredded(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`UPDATE people SET who = 'ada' WHERE id = 1`)
	k.shredsOnlyPartially("s3cr3t-ada")
	k.shredded(Shred(t.Context(), k.vault, erasing("ada")))
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-bob")))
}

func TestASettingTakesNoPrivateValue(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TEMP TABLE tmp AS SELECT name FROM people; CREATE VIEW v AS SELECT set_config('a.b', name, false) FROM people`)
	for _, text := range []string{
		`SELECT set_config('a.b', name, false) FROM people`,
		`SELECT set_config('a.b', (SELECT min(name) FROM people), true)`,
		`SELECT set_config('a.b', name, false), set_config('a.c', 'x', false) FROM tmp`,
		`TABLE v`,
		`UPDATE people SET name = set_config('a.b', name, false)`,
		`DELETE FROM people RETURNING set_config('a.b', name, false)`,
		`DO $$ BEGIN IF (SELECT min(set_config('a.b', name, false)) FROM people) > '' THEN NULL; END IF; END $$`,
	} {
		k.refusesBecause(sqlstate.NotInState, "set_config cannot take", text)
	}
	k.wants("Ulm", `SELECT set_config('a.b', town, false) FROM people WHERE id = 1`)
	k.wants("x", `SELECT set_config('a.b', 'x', false) FROM people WHERE name = 's3cr3t 1'`)
}
