package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/server/reads"
)

// servedReads is a read ledger with generated events, behind a server.
type servedReads struct {
	*testing.T
	ledger *vault.Vault
	flags  []string
}

func serveReads(t *testing.T, random *rand.Rand, events int) servedReads {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(t.TempDir(), "store")
	mustRun(t, dir, "init")
	mustRun(t, dir, "policy", "set", "--reads", "strict")
	store, err := local.Open(t.Context(), dir, base.Options{})
	check(err)
	t.Cleanup(func() { _ = store.Close() })
	find := func(name string) (*vault.Vault, error) { return store.Vault(t.Context(), name) }
	create := func(name string) (*vault.Vault, error) {
		return store.CreateVault(t.Context(), base.CreateOptions{Vault: name})
	}
	of, err := find("main")
	check(err)
	recorder, err := reads.Open(t.Context(), of, time.Now, find, create)
	check(err)
	for range events {
		e := &reads.Event{How: "GET", Auth: "token", Case: fmt.Sprint(random.IntN(3)), Self: random.IntN(4) == 0, Count: random.Uint64N(2)}
		e.Key = [][]byte{nil, []byte("a/"), []byte("a/1"), []byte("b")}[random.IntN(4)]
		e.Range = string(e.Key) == "a/"
		e.Outcome = []string{"", "", "Forbidden"}[random.IntN(3)]
		_, err := recorder.Record(t.Context(), []string{"ada", "bob"}[random.IntN(2)], e)
		check(err)
	}
	const token = "a-token-of-the-tests"
	tokenFile := filepath.Join(t.TempDir(), "token")
	check(os.WriteFile(tokenFile, []byte(token), 0o600))
	handler, err := server.New(store, server.Options{Token: token})
	check(err)
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	ledger, err := find("main.reads")
	check(err)
	return servedReads{t, ledger, []string{"--server", s.URL, "--token-file", tokenFile, "--vkey", ledger.VKeys()[0], "-o", "json"}}
}

// events returns all that the ledger has, the newest first.
func (s servedReads) events() (list []reads.Read) {
	for r, err := range reads.All(reads.View(s.ledger.View())) {
		if err != nil {
			s.Fatal(err)
		}
		list = append(list, r)
	}
	return list
}

// report returns the records that the command lists.
func (s servedReads) report(words ...string) (seqs []uint64) {
	s.Helper()
	var out, talked strings.Builder
	if code := runFor(s.Context(), s.T, slices.Concat(s.flags, []string{"reads"}, words), nil, &out, &talked); code != 0 {
		s.Fatalf("reads %v: exit code %d: %s", words, code, &talked)
	}
	for line := range strings.Lines(out.String()) {
		var read struct{ Seq uint64 }
		if err := json.Unmarshal([]byte(line), &read); err != nil {
			s.Fatal(err)
		}
		seqs = append(seqs, read.Seq)
	}
	return seqs
}

func TestReportsThroughAServerAddFewEvents(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	s := serveReads(t, random, 80)
	showsKey := func(r reads.Read) bool { return r.Touches([]byte("a/1")) }
	for _, c := range []struct {
		words   []string
		matches func(reads.Read) bool
	}{
		{nil, func(reads.Read) bool { return true }},
		{[]string{"--case", "1"}, func(r reads.Read) bool { return r.Case == "1" }},
		{[]string{"--by", "ada"}, func(r reads.Read) bool { return r.Actor == "ada" }},
		{[]string{"--refused"}, func(r reads.Read) bool { return r.Outcome != "" }},
		{[]string{"--prefix", "a/1"}, showsKey},
		{[]string{"a/1"}, showsKey},
	} {
		for round := range 3 {
			before, words := s.events(), c.words
			since, until := time.Time{}, before[0].Time
			if round > 0 {
				newest := random.IntN(len(before))
				until = before[newest].Time
				since = before[newest+random.IntN(len(before)-newest)].Time
				words = slices.Concat(words, []string{"--since", since.Format(time.RFC3339Nano), "--until", until.Format(time.RFC3339Nano)})
			}
			var expected []uint64
			for _, r := range before {
				if c.matches(r) && !r.Time.Before(since) && !r.Time.After(until) {
					expected = append(expected, r.Seq)
				}
			}
			if actual := s.report(words...); !slices.Equal(actual, expected) {
				t.Errorf("reads %v lists %v, expected %v", words, actual, expected)
			}
			if added := len(s.events()) - len(before); added > 10 {
				t.Errorf("reads %v added %d events to %d", words, added, len(before))
			}
		}
	}
	if seqs := s.report("--until", "2001-01-01"); seqs != nil {
		t.Errorf("reads before the ledger began: %v", seqs)
	}
}
