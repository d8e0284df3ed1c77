package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/testkit/tally"
)

// newOldStore has so many records that a client spares its server the replay of the log.
func newOldStore(t *testing.T) *auditedStore {
	s := newAuditedStore(t)
	var writers sync.WaitGroup
	for range 32 {
		writers.Go(func() {
			for range 64 {
				tx := &vault.Tx{}
				tx.Append(vault.Bytes(nil), "")
				if _, err := s.vault.Commit(t.Context(), tx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	return s
}

// A read ledger would record each request for good.
func TestChangedRowsTakeFewRequests(t *testing.T) {
	t.Parallel()
	s := newOldStore(t)
	var requests atomic.Int64
	counting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		s.http.Config.Handler.ServeHTTP(w, r)
	}))
	defer counting.Close()
	s.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 200) i")
	from := fmt.Sprint(s.vault.View().Seq())
	for _, updates := range []int{1, 50} {
		s.sql(strings.Repeat("UPDATE t SET n = n + 1;", updates))
		requests.Store(0)
		_, out, said := runWords(t, "diff", "--table", "t", "--from", from, "--server", counting.URL, "--vkey", s.vault.VKeys()[0])
		if strings.Count(out, "(id=") != 200 || requests.Load() > 40 {
			t.Errorf("after %d updates, the diff takes %d requests:\n%.200s%s", updates, requests.Load(), out, said)
		}
	}
}

// A store finds records in its indexes, and changed rows in its lists. A client finds both in the log. They must agree.
func TestIndexesAndLogFindTheSameChanges(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(tally.Seed(0), 1))
	s := newOldStore(t)
	const create = "CREATE TABLE @ (id int PRIMARY KEY, n int)"
	const write = "INSERT INTO @ VALUES (#, 0) ON CONFLICT (id) DO UPDATE SET n = @.n + 1"
	statements := []string{
		write, write, write, write, "UPDATE @ SET n = n + 1", "DELETE FROM @ WHERE id = #", "TRUNCATE @", "DROP TABLE @; " + create,
		"ALTER TABLE @ ALTER n TYPE numeric", "BEGIN; ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO a; ALTER TABLE c RENAME TO b; COMMIT",
	}
	positions := []string{s.sql(strings.ReplaceAll(create, "@", "a")), s.sql(strings.ReplaceAll(create, "@", "b"))}
	for _, i := range random.Perm(3 * len(statements)) {
		fill := strings.NewReplacer("@", []string{"a", "b"}[random.IntN(2)], "#", fmt.Sprint(random.IntN(3)))
		s.put("clerk", fill.Replace("@/#"), fmt.Sprint(i))
		positions = append(positions, s.sql(fill.Replace(statements[i%len(statements)])))
	}
	for _, filter := range []string{"--table a", "--table b --from 9", "--prefix a/", "--prefix b -n 3", "--kind genesis,policy", "--actor ann --table b"} {
		if s.ask(strings.Fields("log "+filter)...) == "" {
			t.Errorf("log %s lists nothing", filter)
		}
	}
	rows := 0
	for some := range slices.Chunk(positions, 4) {
		from, to := some[0], some[len(some)-1]
		rows += strings.Count(s.ask("diff", "--from", from, "--to", to, "--text"), "(id=")
		s.ask("sql", fmt.Sprintf("SELECT id, n, version, seq FROM a_history WHERE seq BETWEEN %s AND %s ORDER BY seq, id", from, to))
	}
	if rows == 0 {
		t.Error("no diff has a row")
	}
}

func TestIndexedReadsOfAPrefixAreThoseOfAScan(t *testing.T) {
	t.Parallel()
	s := serveReads(t, rand.New(rand.NewPCG(tally.Seed(0), 1)), 60)
	w := s.ledger.View()
	for _, text := range []string{"a", "a/", "a/1", "a/12", "b", "c"} {
		prefix := []byte(text)
		var got, want []uint64
		for r, err := range reads.Scan(reads.View(w), reads.ScanOptions{Among: w.Candidates(t.Context(), reads.Touching(prefix))}) {
			if err != nil {
				t.Fatal(err)
			}
			if r.Touches(prefix) {
				got = append(got, r.Seq)
			}
		}
		for _, r := range s.events() {
			if r.Touches(prefix) {
				want = append(want, r.Seq)
			}
		}
		if !slices.Equal(got, want) || len(want) == 0 {
			t.Errorf("the prefix %q has the reads %v, expected %v", prefix, got, want)
		}
	}
}
