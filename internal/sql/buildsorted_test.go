package sql

import (
	"context"
	"crypto/rand"
	"fmt"
	mrand "math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// interrupted is a vault in which something else happens before each commit.
type interrupted struct {
	Vault
	mu     sync.Mutex
	before func(commit int)
	count  int
}

func (l *interrupted) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	l.before(l.count)
	return l.Vault.Commit(ctx, tx)
}

// buildInSteps builds an index in very small steps, and calls before ahead of each commit.
func (k *kit) buildInSteps(text string, before func(commit int)) error {
	k.t.Helper()
	return k.buildWithin(buildLimits{sliceBytes: 2000, readRows: 16, commitRows: 40}, text, before)
}

func (k *kit) buildWithin(limits buildLimits, text string, before func(commit int)) error {
	k.t.Helper()
	db, err := Open(&interrupted{Vault: Vault{k.vault}, before: before}, Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		k.t.Fatal(err)
	}
	s, err := db.Session("bob")
	if err != nil {
		k.t.Fatal(err)
	}
	defer s.Close()
	list, err := Parse(text)
	if err != nil {
		k.t.Fatal(err)
	}
	s.ctx = k.t.Context()
	return s.buildIndexWithin(s.ctx, list[0].Statement.(*syntax.CreateIndex), limits)
}

// entriesOf lists the keys, without their prefix, and the values of an index of the table t.
func (k *kit) entriesOf(name string) (list []string) {
	k.t.Helper()
	t := k.table("t")
	x := t.Indexes[slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == name })]
	if x.Building {
		k.t.Errorf("index %s is not finished", name)
	}
	prefix := t.RowPrefix(x.Number)
	for e, err := range k.vault.View().In(record.SpaceSQL).List(ledger.Query{Prefix: prefix}) {
		if err != nil {
			k.t.Fatal(err)
		}
		list = append(list, fmt.Sprintf("%s= %v", e.Key[len(prefix):], e.Value))
	}
	return list
}

// A sorted build gives the entries that a build in one transaction gives, whatever others write meanwhile.
func TestSortedBuildAgainstFill(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.RareCases(6, 10, 60, 600))) {
		g, k := mrand.New(mrand.NewPCG(seed, 2)), newKit(t)
		k.must("CREATE TABLE t (id int PRIMARY KEY, x int, s text)")
		k.must("INSERT INTO t SELECT 2 * i, nullif(i * 7919 % 211, 5), 'a long common prefix ' || nullif(i % 13, 0) FROM generate_series(1, 200) i")
		kind := []string{"INDEX %s ON t (s)", "UNIQUE INDEX %s ON t (x)", "UNIQUE INDEX %s ON t (s, x)"}[seed%3]
		rarity, changes := []int{1 << 30, 2, 5}[seed/3%3], 0
		err := k.buildInSteps("CREATE "+fmt.Sprintf(kind, "sorted"), func(commit int) {
			if commit == 1 || changes == 4 || g.IntN(rarity) > 0 {
				return
			}
			changes++
			id := g.IntN(400)
			_, _, err := run(k.Session, []string{
				fmt.Sprintf("INSERT INTO t VALUES (%d, %d, 'new') ON CONFLICT DO NOTHING", id|1, 1000+commit),
				fmt.Sprintf("UPDATE t SET x = x + 5000, s = s || '!' WHERE id BETWEEN %d AND %d", id, id+30),
				fmt.Sprintf("DELETE FROM t WHERE id %% 17 = %d", id%17),
				"ALTER TABLE t ALTER COLUMN x TYPE int USING x + 1",
			}[g.IntN(4)])
			if err != nil {
				t.Error(err)
			}
		})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		k.must("CREATE " + fmt.Sprintf(kind, "filled"))
		if got, want := k.entriesOf("sorted"), k.entriesOf("filled"); !slices.Equal(got, want) || len(want) < 100 {
			t.Fatalf("seed %d: %d entries, expected %d:\n%q\n%q", seed, len(got), len(want), got, want)
		}
	}
}

// A duplicate is found within a slice and across slices, and the index goes again.
func TestSortedBuildFindsDuplicates(t *testing.T) {
	for _, second := range []int{3, 190} {
		k := newKit(t)
		k.must("CREATE TABLE t (id int PRIMARY KEY, x int); INSERT INTO t SELECT i, i FROM generate_series(1, 200) i")
		k.must(fmt.Sprint("UPDATE t SET x = 2 WHERE id = ", second))
		err := k.buildInSteps("CREATE UNIQUE INDEX u ON t (x)", func(int) {})
		if sqlstate.Of(err) != sqlstate.UniqueViolation || len(k.table("t").Indexes) > 0 {
			t.Errorf("row %d: %v, indexes %v", second, err, k.table("t").Indexes)
		}
	}
}

func TestSortedBuildOfADroppedIndex(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, x int); INSERT INTO t SELECT i, i FROM generate_series(1, 200) i")
	err := k.buildInSteps("CREATE INDEX i ON t (x)", func(commit int) {
		if commit == 3 {
			_, _, _ = run(k.Session, "DROP INDEX i")
		}
	})
	if sqlstate.Of(err) != sqlstate.UndefinedObject {
		t.Error(err)
	}
}

// An index that is too large for one transaction has the same command tag as any other.
func TestTagOfALargeIndexBuild(t *testing.T) {
	tally.FromCI(t)
	k := newKitInC(t)
	k.must(fmt.Sprintf("CREATE TABLE t AS SELECT i FROM generate_series(1, %d) i", record.MaxOps))
	if _, tag, err := run(k.Session, "CREATE INDEX ON t (i)"); err != nil || tag != "CREATE INDEX" {
		t.Errorf("the tag is %q, and the error %v", tag, err)
	}
	k.wants("0", "TRUNCATE t; SELECT count(*) FROM t")
	k.wantsFormat(2)
}
