package retentiontest

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

// markShredded gives a value's data key the mark that a shred in another copy of the vault would.
func (f *Fixture) markShredded(key string, seq uint64) {
	line := regexp.MustCompile("(" + f.dataKeyOf(key).ID.String() + ") .*")
	f.changeKeyring(func(_ string, text []byte) []byte {
		return line.ReplaceAll(text, fmt.Appendf(nil, "$1 shredded %d", seq))
	})
}

func TestAllReportsAgreeOnAVersion(t *testing.T) {
	t.Parallel()
	restored := func(f *Fixture) *Fixture {
		keys := fsx.NewMem()
		f.backUpKeyring(keys, "safe")
		r := f.Restored(f.Backup())
		_, err := r.Vault.Keyring().Restore(f.T.Context(), keys, "safe")
		f.Must(err)
		return r
	}
	held := func(f *Fixture) *Fixture {
		_, err := retentionadmin.New(f.Vault).PlaceHold(f.T.Context(), "case", retention.Scope{Kind: retention.OfKey, Value: "a"}, By)
		f.Must(err)
		return f
	}
	inPlace := func(change func(*Fixture)) func(*Fixture) *Fixture {
		return func(f *Fixture) *Fixture {
			change(f)
			return f
		}
	}
	type steps []func(*Fixture) *Fixture
	var (
		keyless    = func(f *Fixture) *Fixture { return f.Restored(f.Backup()) }
		adopted    = inPlace((*Fixture).Adopt)
		shredded   = inPlace(func(f *Fixture) { f.shreds("ann", 1) })
		laterMark  = inPlace(func(f *Fixture) { f.markShredded("a", 1000) })
		forkedMark = inPlace(func(f *Fixture) { f.markShredded("a", 3) })
		lost       = inPlace(func(f *Fixture) { f.changeKeyring(func(string, []byte) []byte { return nil }) })
		writtenOff = inPlace(func(f *Fixture) { f.WriteOff() })
		used       = inPlace(func(f *Fixture) { f.Put("c", []byte("of cy"), "people", "cy") })
	)
	for name, c := range map[string]struct {
		steps
		want retention.State
	}{
		"intact":                      {nil, retention.Readable},
		"shredded":                    {steps{shredded}, retention.Erased},
		"foreign mark":                {steps{laterMark}, retention.Missing},
		"foreign mark, written off":   {steps{held, laterMark, writtenOff}, retention.WrittenOff},
		"shred after the backup":      {steps{restored, laterMark}, retention.Erased},
		"mark on a held value":        {steps{held, restored, laterMark}, retention.Missing},
		"mark of another history":     {steps{restored, forkedMark}, retention.Missing},
		"keyring lost":                {steps{lost}, retention.Missing},
		"keyring lost after adoption": {steps{restored, adopted, used, lost}, retention.Missing},
		"keyring written off":         {steps{lost, writtenOff}, retention.WrittenOff},
		"never had a keyring":         {steps{keyless}, retention.Unchecked},
		"adopted without a keyring":   {steps{keyless, adopted}, retention.Unchecked},
	} {
		t.Run(name, func(t *testing.T) {
			f := withPeople(t, base.Options{})
			for _, step := range c.steps {
				f = step(f)
			}
			f.expectState("a", c.want)
			f.Options.ReadOnly = true
			f.Reopen()
			f.expectState("a", c.want)
		})
	}
}

func (f *Fixture) expectState(key string, want retention.State) {
	f.T.Helper()
	ctx, w := f.T.Context(), f.Vault.View()
	e, err := w.Get([]byte(key))
	f.Must(err)
	where, err := w.LocateEntry(e)
	f.Must(err)
	shown, err := retentionadmin.New(f.Vault).Show(ctx, e.Key)
	f.Must(err)
	if where.State != want || shown[0].State != want {
		f.T.Errorf("the version is %+v, and shown as %s; expected %s", where, shown[0].State, want)
	}
	lacksKey, erased := want == retention.Missing || want == retention.Unchecked, want == retention.Erased || want == retention.WrittenOff
	if _, err := w.Value(e); errors.Is(err, retention.ErrNoKey) != lacksKey || errors.Is(err, retention.ErrErased) != erased {
		f.T.Errorf("a read gives %v", err)
	}
	if inventory, err := retentionadmin.New(f.Vault).DecryptAll(ctx); err != nil || inventory.Incomplete() != lacksKey {
		f.T.Errorf("the inventory is %+v, %v", inventory, err)
	}
	if report, err := check.Run(ctx, f.Store, "main", check.Options{}); err != nil || report.Damaged() != (want == retention.Missing) {
		f.T.Errorf("the check gives %+v, %v", report, err)
	}
	if lacksKey && !warnsOf(f.Vault, "keyring status") {
		f.T.Errorf("the warnings are %q", check.Warnings(f.Vault))
	}
}

func TestFirstDataKeyAfterAListing(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	f.Put("clear", make([]byte, 100), "", "")
	f.expectState("clear", retention.Readable)
	f.Put("a", []byte("of ann"), "people", "ann")
	f.shreds("ann", 1)
	f.expectState("a", retention.Erased)
	f.expectState("clear", retention.Readable)
}
