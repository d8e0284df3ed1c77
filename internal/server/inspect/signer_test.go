package inspect_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
)

// unopenable is a store with intact files.
type unopenable struct{ why error }

func (unopenable) Check(_ context.Context, name string, _ check.Options) (*check.Report, error) {
	return &check.Report{Vault: name}, nil
}

func (s unopenable) Vault(context.Context, string) (*vault.Vault, error) { return nil, s.why }

func TestOnlyARefusalIsARollback(t *testing.T) {
	for why, want := range map[error]int{base.ErrRefused: 1, base.ErrReadOnly: 0} {
		result := inspect.Run(t.Context(), unopenable{why}, "main", inspect.Options{Begin: func(string) {}})[0]
		warnings := slices.DeleteFunc(result.Report.Notes, func(note notice.Notice) bool { return note.Kind != notice.Signer })
		if errors.Is(result.Err, base.ErrLost) != (want == 1) || len(warnings) != want {
			t.Errorf("%v: %d warnings, expected %d; error %v", why, len(warnings), want, result.Err)
		}
	}
}
