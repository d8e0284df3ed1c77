package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/ingest"
	"graven/internal/local"
	"graven/internal/sql"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

// keyless is an ingest of the table t (who text, n numeric, doc json), whose events the test supplies.
type keyless struct {
	*ingester
	t        *testing.T
	vault    sql.Vault
	relation *relation
	maxOps   int // a larger transaction is refused; 0: none is
}

// limitedVault enforces [keyless.maxOps].
type limitedVault struct {
	sql.Vault
	k *keyless
}

func (v limitedVault) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if v.k.maxOps > 0 && tx.Len() > v.k.maxOps {
		return nil, base.ErrLimit
	}
	return v.Vault.Commit(ctx, tx)
}

var tester = retention.Change{Actor: "tester", Reason: "a test"}

func newKeyless(t *testing.T, encrypted bool) *keyless {
	ctx := t.Context()
	store, err := local.Create(ctx, t.TempDir(), base.CreateOptions{}, base.Options{})
	must(t, err)
	v, err := store.Vault(ctx, "main")
	must(t, err)
	k := &keyless{t: t, vault: sql.Vault{Vault: v}, relation: &relation{RelationID: 1, ReplicaIdentity: 'f'}}
	db, err := ingest.Local(limitedVault{k.vault, k}, "main", "")
	must(t, err)
	db.Warn = func(text string) { t.Error(text) }
	k.ingester = &ingester{db: db, Options: Options{Publication: "p", Note: func(string) {}, Metrics: NewMetrics(prometheus.NewRegistry(), "p")}}
	t.Cleanup(func() {
		k.indexes.reset()
		must(t, errors.Join(db.Close(), store.Close()))
	})
	_, err = db.Commit(ctx, registration("p", "s", identity{"1", "2"}))
	must(t, err)
	must(t, k.load(ctx))
	p := k.state.plan(stepDefinition)
	p.create(&table{OID: 1, Schema: "public", Name: "t", Columns: []column{
		{Name: "who", Type: stored(textType)}, {Name: "n", Type: stored(types.Of(types.Numeric))}, {Name: "doc", Type: stored(types.Of(types.JSON))},
	}}, "t")
	if encrypted {
		_, _, err := sql.SetClass(ctx, v, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, tester)
		must(t, err)
		p.statements[0].SQL += " WITH (class = 'people', data_subject = 'who')"
	}
	must(t, k.commit(ctx, p))
	return k
}

// send applies source transactions in batches, as the stream does.
func (k *keyless) send(transactions ...[]change) {
	k.t.Helper()
	for some := range slices.Chunk(transactions, batchEvents) {
		var batch []*event
		for i, changes := range some {
			at := k.state.lsn + pglogrepl.LSN(2*i)
			e := &event{xid: 7, commit: at + 1, end: at + 2, defined: true}
			for _, c := range changes {
				c.relation, c.wholeOld = k.relation, true
				e.changes = append(e.changes, c)
			}
			batch = append(batch, e)
		}
		must(k.t, k.applyAll(k.t.Context(), batch))
	}
}

func (k *keyless) shred(who string) {
	_, err := sql.Shred(k.t.Context(), k.vault.Vault, retention.ShredRequest{DataSubject: who, Change: tester})
	must(k.t, err)
}

// migrate leaves the table as after a migration whose values of n the stream has not sent.
func (k *keyless) migrate() {
	p := k.state.plan(stepDefinition)
	t := p.tables[1].clone()
	t.Stale, t.Columns[1].Unsure = true, true
	p.add("ALTER TABLE " + t.sqlName() + " ALTER COLUMN n TYPE numeric USING n + 1")
	p.save(t)
	must(k.t, k.commit(k.t.Context(), p))
}

// identifyByWho gives the source a key that the ledger's table lacks.
func (k *keyless) identifyByWho() {
	k.relation = &relation{RelationID: 1, ReplicaIdentity: 'd', Columns: []*pglogrepl.RelationMessageColumn{{Flags: 1, Name: "who"}}}
}

func (k *keyless) query(text string) string {
	rows, err := k.db.Rows(k.t.Context(), text)
	must(k.t, err)
	return printed(rows)
}

func printed(rows [][]*string) string {
	var b strings.Builder
	for _, row := range rows {
		for _, value := range row {
			b.WriteString(ingest.Literal(value) + " ")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// model is the source's table, from its oldest row to its newest.
type model struct {
	*rand.Rand
	rows [][]*string
	era  int // subjects of earlier eras get no new rows, so that one can be erased
}

func (m *model) row(who string) []*string {
	numbers, docs := append(ingest.Texts("1.0", "1.00", "2"), nil), append(ingest.Texts(`{"a":1}`, `{"a": 1}`, "null"), nil)
	return []*string{&who, numbers[m.IntN(4)], docs[m.IntN(4)]}
}

func (m *model) insert(who string) change {
	row := m.row(who)
	m.rows = append(m.rows, row)
	return change{kind: inserted, row: row}
}

func (m *model) change() change {
	n := m.IntN(300)
	if n == 0 {
		m.rows = nil
		return change{kind: truncated}
	} else if n < 110 || len(m.rows) == 0 {
		return m.insert(fmt.Sprint(m.era, "-", m.IntN(3)))
	}
	old := m.rows[min(m.IntN(len(m.rows)*3/2), len(m.rows)-1)] // often the newest
	i := slices.IndexFunc(m.rows, func(row []*string) bool { return sameValues(row, old) })
	if n < 160 {
		m.rows = slices.Delete(m.rows, i, i+1)
		return change{kind: deleted, old: old}
	}
	m.rows[i] = m.row(*old[0])
	return change{kind: updated, old: old, row: m.rows[i]}
}

// TestIndexChangesNoHistory compares the rows with a model, and the history with that of an ingest without indexes.
func TestIndexChangesNoHistory(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(uint64(tally.Cases(2, 4, 400))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			randomHistory(t, seed, false, 8) // where it is divided depends on what a transaction has read
			if with, without := randomHistory(t, seed, false, 0), randomHistory(t, seed, true, 0); with != without {
				t.Errorf("the history is\n%s\nbut without an index\n%s", with, without)
			}
		})
	}
}

func randomHistory(t *testing.T, seed uint64, off bool, maxOps int) string {
	encrypted, erased := seed%2 == 1, map[string]bool{}
	k, m := newKeyless(t, encrypted), &model{Rand: rand.New(rand.NewPCG(seed, 1))}
	for round := range 30 {
		switch n := m.IntN(10); {
		case round == 22 && !encrypted:
			k.migrate()
		case round == 26 && seed%4 == 0:
			k.identifyByWho()
		case n == 0:
			k.indexes.reset()
			must(t, k.load(t.Context()))
		case n == 1: // another writer, which passes for an ingest, gives all rows new keys
			_, err := k.db.Commit(t.Context(), append(ingest.Transaction{{SQL: "UPDATE graven_ingest SET step = step"}}, ingest.DropErased("t")...))
			must(t, err)
		case n < 4 && encrypted:
			who := fmt.Sprint(m.era, "-0")
			k.send([]change{m.insert(who)})
			k.shred(who)
			erased[who], m.era = true, m.era+1
		}
		batch := make([][]change, 1+m.IntN(4))
		for i := range batch {
			for range 1 + m.IntN(1+m.IntN(16)) {
				batch[i] = append(batch[i], m.change())
			}
		}
		k.indexes.off, k.maxOps = off, maxOps
		k.send(batch...)
		k.maxOps = 0
		want := printed(slices.DeleteFunc(slices.Clone(m.rows), func(row []*string) bool { return erased[*row[0]] }))
		if got := k.query("SELECT * FROM t ORDER BY graven_key"); got != want && !k.state.tables[1].Stale {
			t.Fatalf("after round %d, the table has\n%s\nand the source\n%s", round, got, want)
		}
	}
	return k.query("SELECT who, n, doc, version, operation, dense_rank() OVER (ORDER BY seq) FROM graven.t_history ORDER BY seq, who, n::text, doc::text, version, operation")
}

func TestIngestOutlivesItsIndex(t *testing.T) {
	k, warning := newKeyless(t, false), ""
	k.db.Warn = func(text string) { warning = text }
	a, b := ingest.Texts("a", "1", "{}"), ingest.Texts("b", "1", "{}")
	k.send([]change{{kind: inserted, row: a}, {kind: inserted, row: a}}, []change{{kind: updated, old: a, row: b}})
	k.indexes.scratch.close()
	k.send([]change{{kind: deleted, old: a}})
	if got := k.query("SELECT * FROM t"); got != printed([][]*string{b}) || !strings.Contains(warning, "temporary index") {
		t.Errorf("the table has %s, and the warning is %q", got, warning)
	}
}

// TestLinearChangesWithoutKey counts allocations, which every row that SQL reads causes.
func TestLinearChangesWithoutKey(t *testing.T) {
	tally.FromCI(t)
	for _, kind := range []string{"distinct", "equal", "migrated", "identified", "erased"} {
		for _, perTransaction := range []int{2, maxEventChanges} {
			t.Run(fmt.Sprint(kind, "/", perTransaction), func(t *testing.T) {
				few, many := keylessWork(t, kind, 60, perTransaction), keylessWork(t, kind, 600, perTransaction)
				t.Logf("allocations grow %.1f times", many/few)
				if many > 15*few {
					t.Errorf("60 rows take %.0f allocations, and 600 take %.0f", few, many)
				}
			})
		}
	}
}

func keylessWork(t *testing.T, kind string, size, perTransaction int) float64 {
	row := func(i int, n string) []*string {
		switch kind {
		case "equal":
			i = 0
		case "erased":
			return ingest.Texts(fmt.Sprint(i%2), n, fmt.Sprint(i))
		}
		return []*string{number(i), &n, nil}
	}
	var first, changes []change
	for i := range size {
		first = append(first, change{kind: inserted, row: row(size-1-i, "1")})
		changes = append(changes, change{kind: updated, old: row(i, "1"), row: row(i, "5")})
		if i%3 == 0 {
			added := row(2*(size+i), "3")
			changes = append(changes, change{kind: inserted, row: added}, change{kind: deleted, old: row(i, "5")}, change{kind: updated, old: added, row: added})
		}
	}
	k := newKeyless(t, kind == "erased")
	k.send(first)
	switch kind {
	case "migrated":
		k.migrate()
	case "identified":
		k.identifyByWho()
	case "erased":
		k.shred("1")
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	k.send(slices.Collect(slices.Chunk(changes, perTransaction))...)
	runtime.ReadMemStats(&after)
	if got := k.query("SELECT DISTINCT n FROM t ORDER BY n"); got != "'3' \n'5' \n" {
		t.Errorf("n has the values\n%s", got)
	}
	return float64(after.Mallocs - before.Mallocs)
}
