package audit_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/client/audit"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/testkit/forgetest"
)

// forge appends a transaction behind the vault's back, and serves the result.
func (l *ledger) forge(writes []forgetest.Write) uint64 {
	do(l.store.Close())
	seq := forgetest.Forge(l.t, l.dir, writes)
	l.serve(must(local.Open(l.t.Context(), l.dir, base.Options{})))
	return seq
}

// beforeLast returns a ledger with all but the last transaction of a case, and that one.
func beforeLast(t *testing.T, c forgetest.Case) (*ledger, []forgetest.Write) {
	l, last := newLedger(t), len(c.Transactions)-1
	for _, writes := range c.Transactions[:last] {
		must(l.vault.Commit(t.Context(), forgetest.Tx(writes)))
	}
	return l, c.Transactions[last]
}

func tableCase(t *testing.T, name string) forgetest.Case {
	cases := forgetest.Vectors(t, "../../..")
	return cases[slices.IndexFunc(cases, func(c forgetest.Case) bool { return c.Name == name })]
}

// TestForgedAppendOnlyTables: the vault refuses each breach. Forged with the real key, it is found by check, by both
// depths of the audit and by a mirror. What the rule allows passes them all, which shows that the forgery is sound.
func TestForgedAppendOnlyTables(t *testing.T) {
	cases := forgetest.Vectors(t, "../../..")
	if testing.Short() {
		cases = []forgetest.Case{tableCase(t, "insert a row that was deleted before the mark"), tableCase(t, "change a row among many inserts")}
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			l, last := beforeLast(t, c)
			reports := func(who string, err error) {
				t.Helper()
				if (err != nil) != (c.Breach != "") || err != nil && !strings.Contains(err.Error(), c.Breach) {
					t.Errorf("%s: %v, expected %q", who, err, c.Breach)
				}
			}
			if c.Breach != "" {
				_, err := l.vault.Commit(t.Context(), forgetest.Tx(last))
				if reports("commit", err); !errors.Is(err, base.ErrDenied) {
					t.Errorf("commit: %v, expected ErrDenied", err)
				}
			}
			s := newSite(t, l)
			resumed := s.options(t, l.vkey, audit.Replay)
			passes(t, resumed)

			seq := l.forge(last)
			s.show(l)
			for _, o := range []audit.Options{resumed, s.options(t, l.vkey, audit.Transitions)} {
				if c.Breach == "" {
					passes(t, o)
					continue
				}
				reports("audit", finds(t, o, audit.Unsound, fmt.Sprintf("record %d: table", seq)))
			}
			var found error
			if r := must(check.Run(t.Context(), l.store, "main", check.Options{})); r.Damaged() {
				found = fmt.Errorf("%v", r.Findings)
			}
			reports("check", found)

			mirrors := must(local.OpenForSync(t.Context(), t.TempDir(), base.Options{}))
			defer mirrors.Close()
			_, err := delta.Sync(t.Context(), delta.SourceOf(l.vault), delta.NewMirror(mirrors, "main", delta.Options{VKey: l.vkey}))
			reports("sync", err)
		})
	}
}

// The saved tables are derived. Without them, as in the folder of an older auditor, the log is read again.
func TestTablesAreRebuilt(t *testing.T) {
	l, last := beforeLast(t, tableCase(t, "change a row after a rename"))
	s := newSite(t, l)
	missing, damaged := s.options(t, l.vkey, audit.Replay), s.options(t, l.vkey, audit.Transitions)
	passes(t, missing)
	passes(t, damaged)
	do(os.Remove(kept(missing, "tables.json")[0]))
	do(os.WriteFile(kept(damaged, "tables.json")[0], []byte(`{"v":1,"size":4,"tables":[{}]}`), 0o600))
	l.forge(last)
	s.show(l)
	finds(t, missing, audit.Unsound, `table "book" is append-only`)
	finds(t, damaged, audit.Unsound, `table "book" is append-only`)
}

// A refusal to show a definition is a warning until a protected table is known, and never skips a record.
func TestWithheldDefinitions(t *testing.T) {
	l, last := beforeLast(t, tableCase(t, "remove the mark"))
	withholding := func() http.Handler {
		return except(l, "/records/", func(w http.ResponseWriter, _ *http.Request) {
			refuseAsServer(w, "permission_denied", http.StatusForbidden)
		})
	}
	s := newSite(t, withholding())
	o := s.options(t, l.vkey, audit.Replay)
	if r := passes(t, o); r.Withheld != 1 {
		t.Errorf("%d values were withheld, expected 1", r.Withheld)
	}
	s.show(l)
	passes(t, o)
	l.forge(last)
	s.show(withholding())
	stops(t, o, audit.ErrDenied)
	s.show(l)
	finds(t, o, audit.Unsound, "removes its append-only mark")
}
