package sql

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// catalogChanges have a digit in place of each #, and a schema or nothing in place of each @.
var catalogChanges = strings.Split(`CREATE TABLE @t# (id serial PRIMARY KEY, a int UNIQUE)
CREATE TABLE @t# (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a int REFERENCES t#)
CREATE TABLE @t# (id int, a int DEFAULT nextval('q#'))
CREATE TABLE log# (id int) WITH (append_only)
CREATE TEMP TABLE t# (id serial, a int, e e#)
CREATE TEMP TABLE brief# (id serial) ON COMMIT DROP
CREATE INDEX i# ON t# (a)
CREATE OR REPLACE VIEW @v# AS SELECT id FROM t#
CREATE VIEW v# AS SELECT id FROM t#_history
CREATE SEQUENCE q#
CREATE SCHEMA s
CREATE TYPE @e# AS ENUM ('x')
CREATE DOMAIN d# AS e#
ALTER TABLE t# ADD c# @e#
ALTER TABLE t# ADD c# d#
ALTER TABLE t# ADD FOREIGN KEY (a) REFERENCES t#
ALTER TABLE t# DROP c# CASCADE
ALTER TABLE t# ALTER a TYPE text
ALTER TABLE t# RENAME c# TO c#
ALTER TABLE t# RENAME TO t#
ALTER TABLE t# SET SCHEMA s
ALTER INDEX i# RENAME TO i#
ALTER VIEW v# RENAME TO v#
ALTER SEQUENCE q# OWNED BY t#.a
ALTER SEQUENCE q# RENAME TO q#
ALTER TYPE @e# ADD VALUE 'l##'
ALTER TYPE @e# RENAME TO e#
ALTER DOMAIN d# ADD CHECK (VALUE <> 'x')
COMMENT ON COLUMN t#.a IS '##'
COMMENT ON COLUMN v#.id IS '##'
COMMENT ON SCHEMA public IS '##'
INSERT INTO t# (a) SELECT NULL FROM generate_series(1, #0)
SELECT setval('q#', 1#)
TRUNCATE t# RESTART IDENTITY CASCADE
DROP TABLE @t# CASCADE
DROP VIEW v#
DROP INDEX i#
DROP SEQUENCE q# CASCADE
DROP TYPE e# CASCADE
DROP SCHEMA s CASCADE
DISCARD TEMP
BEGIN; SAVEPOINT p
SAVEPOINT p
ROLLBACK TO p
COMMIT
ROLLBACK`, "\n")

// TestDerivedCatalogs changes definitions in two sessions of one database and in another writer. After each statement,
// the catalogue of each session must equal one that is read afresh.
func TestDerivedCatalogs(t *testing.T) {
	blank, succeeded := regexp.MustCompile("[#@]"), map[string]bool{}
	for seed := range tally.MixedSeeds(16, tally.Cases(1, 20, 400)) {
		g, first := rand.New(rand.NewPCG(uint64(seed), 79)), newKit(t)
		k := first.reopened(Vault{first.vault}, seed%2 == 1)
		if seed%4 > 1 {
			k, _ = first.cramped(seed%2 == 1)
		}
		sessions := []*Session{k.Session, k.session("bob"), first.Session}
		var script []string
		for step, who := 0, 0; step < 300; step++ {
			if g.IntN(6) == 0 {
				who = g.IntN(len(sessions))
			}
			s, form := sessions[who], catalogChanges[g.IntN(len(catalogChanges))]
			text := blank.ReplaceAllStringFunc(form, func(mark string) string {
				if mark == "#" {
					return itoa(g.IntN(2) * 7)
				}
				return []string{"", "", "", "s."}[g.IntN(4)]
			})
			script = append(script, fmt.Sprintf("%d: %s", who, text))
			if s.txn != nil && form != "ROLLBACK TO p" {
				text = "SAVEPOINT step;" + text
			}
			_, _, err := run(s, "SET lock_timeout = 1;"+text)
			succeeded[form] = succeeded[form] || err == nil
			if code := sqlstate.Of(err); code != sqlstate.Internal && code != sqlstate.DataCorrupted {
				err = nil
			}
			if err == nil && s.Status() == 'E' {
				_, _, err = run(s, "ROLLBACK TO step")
			}
			for i := 0; i < len(sessions) && err == nil; i++ {
				err = compareCatalog(sessions[i])
			}
			if err != nil {
				t.Fatalf("seed %d: %v, after\n%s", seed, err, strings.Join(script, "\n"))
			}
		}
	}
	for _, form := range catalogChanges {
		if !succeeded[form] && !testing.Short() {
			t.Errorf("%s never succeeded", form)
		}
	}
}

func compareCatalog(s *Session) error {
	r, err := s.reader(false)
	if sqlstate.Of(err) == sqlstate.SerializationFailure {
		_, _, err = run(s, "ROLLBACK")
		return err
	}
	if err != nil {
		return err
	}
	got, err := s.catalogOf(r)
	if err != nil {
		return err
	}
	want, err := tables.ReadCatalog(&tables.Reader{View: r.View, Writes: r.Writes})
	if err != nil {
		return err
	}
	want.Last = max(want.Last, r.Reserved())
	parts := func(c *tables.Catalog) []any {
		return []any{c.Counters, c.Tables.Values(), c.Views.Values(), c.Sequences.Values(), c.Schemas.Values(), c.Enums.Values(), c.Domains.Values()}
	}
	for i, part := range parts(want) {
		if !reflect.DeepEqual(parts(got)[i], part) {
			return fmt.Errorf("the %T differ from the ledger's", part)
		}
	}
	return compareCatalogIndex(&definer{writer: &writer{session: s, catalog: got}})
}

// compareCatalogIndex compares the lookups in the index with passes over all definitions.
func compareCatalogIndex(d *definer) error {
	c := d.catalog
	for _, t := range c.Tables.Values() {
		children := slices.DeleteFunc(c.Tables.Values(), func(o *tables.Table) bool {
			return !slices.ContainsFunc(o.Foreign, func(f tables.ForeignKey) bool { return f.Table == t.Name })
		})
		owned := slices.DeleteFunc(c.Sequences.Values(), func(q *tables.Sequence) bool { return q.Table != t.Identity() })
		views := slices.DeleteFunc(c.Views.Values(), func(v *tables.ViewDef) bool { return !d.mentionedIn(v.Query, refs.Query, object{name: t.Name}) })
		for what, same := range map[string]bool{
			"numbers":   c.TableNumbered(t.Number) == t && c.TableNumbered(t.Identity()) == t,
			"children":  slices.Equal(c.Referring(t.Name), children),
			"sequences": slices.Equal(c.SequencesOf(t), owned),
			"views":     slices.Equal(d.readers(t.Name), views),
			"indexes":   (c.IndexOwner(c.Beside(t.Name, "i0")) == t) == t.HasIndex("i0"),
		} {
			if !same {
				return fmt.Errorf("the index has the wrong %s for table %s", what, t.Name)
			}
		}
	}
	return nil
}

// The other writer shares no locks with the transaction, and gives its table the same number.
func TestOvertakenDefinitionIsAConflict(t *testing.T) {
	other := newKit(t)
	k := other.reopened(Vault{other.vault}, true)
	k.must("BEGIN; CREATE TABLE ours (id int)")
	other.must("CREATE TABLE theirs (id int)")
	k.fails(sqlstate.SerializationFailure, "SELECT * FROM ours")
}

func TestSchemaCannotTakeOverDottedNames(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE "a.b" (id int)`)
	k.fails(sqlstate.FeatureNotSupported, "CREATE SCHEMA a")
	k.must(`DROP TABLE "a.b"; CREATE SCHEMA a`)
}
