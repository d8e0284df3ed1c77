package main

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"graven/internal/testkit/tally"
)

// TestReadsKilled: a server is killed while many read. Whatever they have got is in the read ledger, and under the number that
// their receipts say.
func TestReadsKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	readsKilled(t, "strict")
}

// TestBoundedReadsKilled: the same, where answers may leave ahead. What the ledger lacks it knows of: how much of each life of
// the server at most, and when.
func TestBoundedReadsKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	readsKilled(t, "bounded")
}

func readsKilled(t *testing.T, how string) {
	const readers = 8
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	mustRun(t, store, "put", "a", "reads_test.go")
	mustRun(t, store, "policy", "set", "--reads", how)
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	got := map[uint64]string{} // purposes, by the records that the receipts name
	type span struct{ asked, came time.Time }
	ahead := map[string]span{} // when those without a receipt were under way, by their purposes
	rounds := tally.Cases(2, 6, 100)
	for round := range rounds {
		cmd, s := startServer(t, store, "serve", "--listen", "127.0.0.1:0", "--token-file", token)
		var answers atomic.Int64
		var reading sync.WaitGroup
		for i := range readers {
			reading.Go(func() {
				for n := 0; ; n++ {
					purpose := strings.Join([]string{strconv.Itoa(round), strconv.Itoa(i), strconv.Itoa(n)}, "/")
					q, err := http.NewRequestWithContext(t.Context(), "GET", s.URL+"/values/main/a", nil)
					if err != nil {
						t.Error(err)
						return
					}
					q.Header.Set("Authorization", "Bearer 0123456789abcdef")
					q.Header.Set("Range", "bytes=0-99")
					q.Header.Set("Graven-Purpose", purpose)
					asked := time.Now()
					a, err := http.DefaultClient.Do(q)
					if err != nil {
						return // it is dead
					}
					b, _ := io.ReadAll(a.Body) // what has come has come
					_ = a.Body.Close()
					if len(b) == 0 {
						return
					}
					mu.Lock()
					seq, err := strconv.ParseUint(a.Header.Get("Graven-Read"), 10, 64)
					if err == nil {
						got[seq] = purpose
					} else {
						ahead[purpose] = span{asked, time.Now()}
					}
					mu.Unlock()
					answers.Add(1)
				}
			})
		}
		awaitCount(t, &answers, 50*readers)
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // killed, as was asked for
		reading.Wait()
	}
	tally.Add(t, tally.Kills, rounds)
	kept := map[uint64]string{}
	has := map[string]bool{}
	var gaps []gapLine
	for line := range strings.Lines(mustRun(t, store, "reads", "-o", "json")) {
		var r struct {
			Seq     uint64
			Purpose string
			Gap     *gapLine
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		if r.Gap != nil {
			gaps = append(gaps, *r.Gap)
			continue
		}
		kept[r.Seq], has[r.Purpose] = r.Purpose, true
	}
	for seq, purpose := range got {
		if kept[seq] != purpose {
			t.Errorf("read %s got its answer, and record %d of the ledger is %q", purpose, seq, kept[seq])
		}
	}
	lost := 0
	for purpose, read := range ahead {
		if has[purpose] {
			continue
		}
		lost++
		i := slices.IndexFunc(gaps, func(g gapLine) bool { return !read.came.Before(g.From) && read.asked.Before(g.To.Add(time.Second)) })
		if i < 0 || gaps[i].Answers == 0 {
			t.Errorf("read %s got its answer at %v, and has no record and no gap: %v", purpose, read.came, gaps)
			continue
		}
		gaps[i].Answers--
	}
	if len(got)+len(ahead) < rounds*readers || how == "strict" && len(ahead) > 0 {
		t.Errorf("%d reads with a receipt and %d without in %d rounds", len(got), len(ahead), rounds)
	}
	if want := map[string]int{"strict": 0, "bounded": rounds}[how]; len(gaps) != want {
		t.Errorf("%d gaps, wanted %d: %v", len(gaps), want, gaps)
	}
	mustRun(t, store, "check")
	t.Logf("%d reads were answered, %d are recorded, and %d lost", len(got)+len(ahead), len(kept), lost)
}

type gapLine struct {
	Answers  int
	From, To time.Time
}

// TestSQLReads: rows leave when it is durable that they do, with the statement that asked for them.
func TestSQLReads(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	mustRun(t, store, "sql", "CREATE TABLE a (id int PRIMARY KEY, name text); INSERT INTO a VALUES (1, 'ada'), (2, 'alan')")
	mustRun(t, store, "policy", "set", "--reads", "strict", "--purpose", "wanted")
	address, kill := serveSQL(t, store)
	defer kill()
	c, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	var name string
	if err := c.QueryRow(t.Context(), "SELECT name FROM a WHERE id = $1", 1).Scan(&name); err == nil || name != "" || !strings.Contains(err.Error(), "SET graven.purpose") {
		t.Errorf("without a purpose: %q, %v", name, err)
	}
	if _, err := c.Exec(t.Context(), "UPDATE a SET name = 'x'"); err == nil {
		t.Error("an UPDATE without a purpose, whose tag tells how many rows there are")
	}
	if _, err := c.Exec(t.Context(), "SET graven.purpose = 'care'; SET graven.case = '7'"); err != nil {
		t.Fatal(err)
	}
	if err := c.QueryRow(t.Context(), "SELECT name FROM a WHERE id = $1", 2).Scan(&name); err != nil || name != "alan" {
		t.Errorf("%q, %v", name, err)
	}
	if err := c.QueryRow(t.Context(), "SELECT name::int FROM a WHERE id = 1").Scan(new(int)); err == nil || !strings.Contains(err.Error(), "ada") {
		t.Errorf("an error that has a value in it: %v", err)
	}
	if copied, err := c.PgConn().CopyTo(t.Context(), io.Discard, "COPY a TO STDOUT"); err != nil || copied.RowsAffected() != 2 {
		t.Errorf("COPY: %v, %v", copied, err)
	}
	kill()
	told := mustRun(t, store, "reads", "--purpose", "care", "-o", "json")
	for _, want := range []string{"SELECT name FROM a WHERE id = $1\\n$1 = '2'", "COPY a TO STDOUT", `"count":2`, `"case":"7"`, `"outcome":"22P02","purpose":"care","query":"SELECT name::int FROM a WHERE id = 1"`} {
		if !strings.Contains(told, want) {
			t.Errorf("%s is missing in\n%s", want, told)
		}
	}
}
