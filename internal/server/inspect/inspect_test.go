package inspect_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
)

// unopened has intact files, and fails to open them.
type unopened struct{ err error }

func (unopened) Check(_ context.Context, name string, _ check.Options) (*check.Report, error) {
	return &check.Report{Vault: name}, nil
}

func (s unopened) Vault(context.Context, string) (*vault.Vault, error) { return nil, s.err }

// Only a copy may skip the checks of its contents, and never because of damage.
func TestErrorsWhileCheckingContents(t *testing.T) {
	for name, c := range map[string]struct {
		writing, reading, want error
		notes                  int
	}{
		"a copy that lacks a file":  {base.ErrReadOnly, fs.ErrNotExist, nil, 2},
		"a damaged copy":            {base.ErrReadOnly, base.ErrDamaged, base.ErrDamaged, 0},
		"a vault that lacks a file": {fs.ErrNotExist, nil, fs.ErrNotExist, 0},
	} {
		o := inspect.Options{Begin: func(string) {}, Stamps: func(_, _ uint64) {}, ReadOnly: unopened{c.reading}.Vault}
		r := inspect.Run(t.Context(), unopened{c.writing}, "main", o)[0]
		if !errors.Is(r.Err, c.want) || len(r.Report.Notes) != c.notes {
			t.Errorf("%s gives %v and the notes %q", name, r.Err, r.Report.Notes)
		}
	}
}
