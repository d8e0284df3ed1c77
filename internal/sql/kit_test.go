package sql

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/storage/fsx"
)

// kit is a database in memory with a session.
type kit struct {
	t     testing.TB
	db    *DB
	vault *vault.Vault
	*Session
}

func newKit(t testing.TB) *kit {
	t.Helper()
	host := base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}
	store, err := store.Create(t.Context(), host, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	db, err := Open(Vault{v}, Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	k := &kit{t: t, db: db, vault: v}
	k.Session = k.session("alice")
	return k
}

func (k *kit) session(actor string) *Session {
	k.t.Helper()
	s, err := k.db.Session(actor)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { _ = s.Close() })
	return s
}

// run runs statements, and returns the rows of the last one: columns separated by |, NULL as \N.
func run(s *Session, text string, args ...string) (rows []string, tag string, err error) {
	list, err := Parse(text)
	if err != nil {
		return nil, "", err
	}
	for _, st := range list {
		p, err := s.Prepare(st, nil)
		if err != nil {
			return nil, "", err
		}
		var in []any
		for i, a := range args {
			v, err := types.Parse(p.Params()[i], a)
			if err != nil {
				return nil, "", err
			}
			in = append(in, v)
		}
		rows = nil
		tag, err = p.Run(s.ctx, in, func(row []any) error {
			rows = append(rows, rowText(s, p, row))
			return nil
		})
		if err = errors.Join(err, p.Close()); err != nil {
			return rows, tag, err
		}
	}
	return rows, tag, nil
}

func rowText(s *Session, p *Prepared, row []any) string {
	var parts []string
	for i, v := range row {
		text := s.FormatValue(p.Columns()[i].Type, v)
		if v == nil {
			text = `\N`
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "|")
}

func (k *kit) must(text string, args ...string) []string {
	k.t.Helper()
	rows, _, err := run(k.Session, text, args...)
	if err != nil {
		k.t.Fatalf("%.300s\n%v", text, err)
	}
	return rows
}

func (k *kit) wants(want, text string, args ...string) {
	k.t.Helper()
	if got := strings.Join(k.must(text, args...), "\n"); got != want {
		k.t.Errorf("%s\ngives\n%s\nwanted\n%s", text, got, want)
	}
}

func (k *kit) fails(code, text string, args ...string) {
	k.t.Helper()
	if _, _, err := run(k.Session, text, args...); err == nil || sqlstate.Of(err) != code {
		k.t.Errorf("%s\nends with %v, wanted code %s", text, err, code)
	}
}
