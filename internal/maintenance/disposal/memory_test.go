package disposal_test

import (
	"testing"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func (f *fixture) shred(subject string) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: subject, Change: retentiontest.By})
	f.Must(err)
}

// withKeptBlocks returns a vault after a disposal that has left a partly shredded block, and a held one.
func withKeptBlocks(t *testing.T) *fixture {
	f := roomy(t, 16)
	f.Class("people", "none", retention.Governance, true)
	f.Class("brief", "1d", retention.Governance, true)
	f.Class("plain", "2d", retention.Governance, false)
	f.put("ann", text("ann", 100), "people", "ann")
	f.put("bob", text("bob", 100), "people", "bob")
	f.put("held", text("held", 100), "brief", "")
	f.put("first", text("first", 100), "plain", "")
	f.hold(retention.OfKey, "held")
	f.Clock.Pass(2 * day)
	f.put("second", text("second", 100), "plain", "")
	f.shred("ann")
	f.Must(f.Vault.SealBlocks(ctx, []string{"people", "brief", "plain"}))
	f.Clock.Pass(day)
	if r := f.dispose(false); len(r.Kept) != 3 || len(r.Disposed) > 0 {
		t.Fatalf("the disposal reports %+v", r)
	}
	return f
}

func TestAKeptBlockIsReadAgainOnlyForACause(t *testing.T) {
	for cause, c := range map[string]struct {
		happen func(*fixture)
		blocks int
	}{
		"nothing":         {func(*fixture) {}, 0},
		"other writes":    {func(f *fixture) { f.fill("later/", "people", "cy") }, 0},
		"a shred":         {func(f *fixture) { f.shred("bob") }, 1},
		"a date":          {func(f *fixture) { f.Clock.Pass(2 * day) }, 1},
		"repeated bytes":  {func(f *fixture) { f.put("again", text("first", 100), "plain", "") }, 1},
		"a restart":       {(*fixture).Reopen, 0},
		"a new class":     {func(f *fixture) { f.Class("new", "1d", retention.Governance, true) }, 0},
		"a longer period": {func(f *fixture) { f.Class("plain", "60h", retention.Governance, false) }, 3},
		"a hold":          {func(f *fixture) { f.hold(retention.OfKey, "bob") }, 1},
		"a month":         {func(f *fixture) { f.Clock.Pass(30 * day); f.put("other", nil, "", "") }, 3},
		"a release": {func(f *fixture) {
			_, err := retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, retentiontest.By)
			f.Must(err)
		}, 1},
	} {
		f := withKeptBlocks(t)
		c.happen(f)
		records, blocks, err := disposal.Reads(ctx, f.Vault)
		if err != nil || blocks != c.blocks || c.blocks == 0 && records > 0 {
			t.Errorf("after %s, a disposal reads %d records and %d blocks, expected %d blocks: %v", cause, records, blocks, c.blocks, err)
		}
		f.bothPlans(retention.DisposeRequest{})
	}
}

func TestQuietKeysAreNotSearchedAgain(t *testing.T) {
	f := roomy(t, 16).pruneDaily()
	f.putObject("old", text("old", 100), retention.Lock{})
	f.putObject("old", text("new", 100), retention.Lock{})
	f.putObject("later", text("first", 100), retention.Lock{})
	f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
	f.Clock.Pass(2 * day)
	for i, step := range []struct {
		happen func()
		blocks int
	}{
		{func() { f.dispose(false); f.dispose(false) }, 0},
		{func() { f.putObject("later", text("second", 100), retention.Lock{}) }, 1},
		{func() { f.Clock.Pass(day / 2) }, 0},
		{func() { f.Clock.Pass(day) }, 1},
	} {
		step.happen()
		if _, blocks, err := disposal.Reads(ctx, f.Vault); err != nil || blocks != step.blocks {
			t.Errorf("after step %d, a disposal reads %d blocks, expected %d: %v", i, blocks, step.blocks, err)
		}
		f.bothPlans(retention.DisposeRequest{})
	}
}

func TestADisposalSealsTheBlockOfADueValue(t *testing.T) {
	f := roomy(t, 16)
	f.Class("brief", "1d", retention.Governance, true)
	f.put("gone/", text("gone", 100), "brief", "")
	f.Clock.Pass(2 * day)
	dry, done := f.dispose(true), f.dispose(false)
	if len(dry.Disposed) != 1 || dry.Disposed[0].Block != "" || len(done.Disposed) != 1 || done.Disposed[0].Seq == 0 {
		t.Errorf("the dry run reports %+v, and the disposal %+v", dry, done)
	}
	f.sound()
}
