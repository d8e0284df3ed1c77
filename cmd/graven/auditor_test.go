package main

import (
	"context"
	"crypto/rand"
	"encoding/csv"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/sql"
)

// auditedStore is a store with a server, for questions that must get the same answer from both. Its
// clock stands at noon on 2026-03-01 until a test moves it.
type auditedStore struct {
	t     *testing.T
	dir   string
	vault *vault.Vault
	http  *httptest.Server
	now   chan time.Time // holds the current time
}

func newAuditedStore(t *testing.T) *auditedStore {
	t.Helper()
	s := &auditedStore{t: t, dir: filepath.Join(t.TempDir(), "store"), now: make(chan time.Time, 1)}
	s.now <- time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	host, err := local.Host(s.dir)
	s.check(err)
	host.Now = func() time.Time {
		now := <-s.now
		s.now <- now
		return now
	}
	store, err := store.Create(t.Context(), host, base.CreateOptions{}, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1}, scrub.New)
	s.check(err)
	t.Cleanup(func() { s.check(store.Close()) })
	s.vault, err = store.Vault(t.Context(), "main")
	s.check(err)
	token := server.NewToken()
	setEnv(t, "GRAVEN_TOKEN", token)
	handler, err := server.New(store, server.Options{Token: token})
	s.check(err)
	s.http = httptest.NewServer(handler)
	t.Cleanup(func() {
		s.http.Close()
		handler.Close()
	})
	return s
}

func (s *auditedStore) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *auditedStore) nextDay() { s.now <- (<-s.now).AddDate(0, 0, 1) }

// put writes pairs of key and value in one transaction. The value "-" deletes the key.
func (s *auditedStore) put(actor string, pairs ...string) {
	s.t.Helper()
	tx := &vault.Tx{Actor: actor}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] == "-" {
			tx.Delete([]byte(pair[0]), vault.DeleteOptions{})
			continue
		}
		value, err := s.vault.Stage(s.t.Context(), strings.NewReader(pair[1]))
		s.check(err)
		tx.Put([]byte(pair[0]), value, vault.PutOptions{})
	}
	_, err := s.vault.Commit(s.t.Context(), tx)
	s.check(err)
	s.check(s.vault.Publish())
}

// sql runs statements as ann and returns the seq of the newest transaction.
func (s *auditedStore) sql(text string) string {
	s.t.Helper()
	db, err := sql.Open(sql.Vault{Vault: s.vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
	s.check(err)
	session, err := db.Session("ann")
	s.check(err)
	statements, err := sql.Parse(text)
	s.check(err)
	for _, st := range statements {
		p, err := session.Prepare(st, nil)
		s.check(err)
		_, err = p.Run(context.Background(), nil, func([]any) error { return nil })
		s.check(err)
		s.check(p.Close())
	}
	s.check(session.Close())
	s.check(s.vault.Publish())
	for seq := s.vault.View().Seq(); ; seq-- {
		line, err := s.vault.View().Record(seq)
		s.check(err)
		if f, _ := record.ParseFrame(line); f.Kind == record.KindTx {
			return fmt.Sprint(seq)
		}
	}
}

// places returns the flags that select the store, and those that select its server.
func (s *auditedStore) places() [][]string {
	return [][]string{{"--store", s.dir}, {"--server", s.http.URL, "--vkey", s.vault.VKeys()[0]}}
}

// ask runs a command on the store and on the server, and returns the output that both must have.
func (s *auditedStore) ask(words ...string) string {
	s.t.Helper()
	var answers []string
	for _, place := range s.places() {
		code, stdout, stderr := runWords(s.t, slices.Concat(words, place)...)
		if code != cli.ExitOK || strings.Contains(stderr, "warning") {
			s.t.Fatalf("graven %q %s: exit code %d\n%s", words, place[0], code, stderr)
		}
		answers = append(answers, stdout)
	}
	if answers[0] != answers[1] {
		s.t.Fatalf("graven %q:\nthe store says\n%s\nthe server says\n%s", words, answers[0], answers[1])
	}
	return answers[0]
}

// column returns one column of a command's CSV output, without the header.
func (s *auditedStore) column(name string, words ...string) []string {
	s.t.Helper()
	rows, err := csv.NewReader(strings.NewReader(s.ask(append(words, "-o", "csv")...))).ReadAll()
	s.check(err)
	cells := []string{}
	for _, row := range rows[1:] {
		cells = append(cells, row[slices.Index(rows[0], name)])
	}
	return cells
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got\n%s\nexpected\n%s", got, want)
	}
}

func wantParts(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("expected %q in\n%s", part, got)
		}
	}
}
