package disposal_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// aged is a vault that counts the reads of its log.
type aged struct {
	*fixture
	reads atomic.Int64
}

// age returns a vault with a hold and a partly shredded block, and some days on each of which a value was disposed of.
func age(t *testing.T, days int) *aged {
	a := &aged{}
	disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if c.Op == "read" && strings.Contains(c.Name, "/log/log-") {
			a.reads.Add(1)
		}
		return nil
	})
	a.fixture = &fixture{&retentiontest.Fixture{T: t, Disk: disk, Clock: retentiontest.NewClock()}, map[string][]byte{}, 64 << 10}
	s, err := store.Create(ctx, a.host(), base.CreateOptions{Genesis: func(g *record.Genesis) { g.RunRecords = 32 }}, a.options(), scrub.New)
	a.Must(err)
	a.use(s)
	a.Class("people", "none", retention.Governance, true)
	a.Class("brief", "1d", retention.Governance, true)
	a.Class("long", "6y", retention.Governance, true)
	a.Put("case/ann", text("ann", 100), "people", "ann")
	a.Put("case/bob", text("bob", 100), "people", "bob")
	a.shred("ann")
	a.hold(retention.OfPrefix, "case/")
	for i := range days {
		for j := range 10 {
			a.Put(fmt.Sprint("meter/", i, "/", j), text(fmt.Sprint(i, j), 20), []string{"", "long"}[j%2], "")
		}
		a.writeDueValue()
		a.dispose(false)
	}
	return a
}

func (a *aged) writeDueValue() {
	a.Put("visitor", text("visitor", 100), "brief", "")
	a.Clock.Pass(2 * day)
}

// readsOf returns how often a job reads the log after a restart.
func (a *aged) readsOf(job func(*aged, *disposal.Retention) error) int64 {
	a.Reopen()
	a.reads.Store(0)
	a.Must(job(a, disposal.RetentionOf(a.Vault)))
	return a.reads.Load()
}

func errorOf[T any](_ T, err error) error { return err }

func TestJobsReadNoMoreInAnOlderVault(t *testing.T) {
	young, old := age(t, 3), age(t, 30)
	for _, job := range []struct {
		name string
		run  func(*aged, *disposal.Retention) error
	}{
		{"a new class", func(_ *aged, r *disposal.Retention) error {
			c := retention.Class{Name: "new", Keep: oneDay, Encrypt: true, Mode: retention.Governance}
			return errorOf(r.Effect(ctx, retain.OverrideAction(retain.ClassPrefix+c.Name, &retain.Note{Class: &c})))
		}},
		{"coverage", func(_ *aged, r *disposal.Retention) error { return errorOf(r.Coverage(ctx, "case/")) }},
		{"expiry", func(_ *aged, r *disposal.Retention) error { return errorOf(r.Expiry(ctx, "", 30*day)) }},
		{"held keys", func(a *aged, r *disposal.Retention) error {
			keys, _, err := r.HeldKeys(ctx, a.Vault.View())
			if fmt.Sprint(keys) != "[case/bob]" {
				t.Errorf("the held keys are %v", keys)
			}
			return err
		}},
		{"an idle shred", func(_ *aged, r *disposal.Retention) error {
			return errorOf(r.Shred(ctx, retention.ShredRequest{Expired: true, DryRun: true}))
		}},
		{"an idle disposal", func(_ *aged, r *disposal.Retention) error {
			return errorOf(r.Dispose(ctx, retention.DisposeRequest{DryRun: true}))
		}},
		{"a disposal", func(a *aged, r *disposal.Retention) error {
			a.writeDueValue()
			if report := a.dispose(true); len(report.Disposed) != 1 || len(report.Kept) != 1 {
				t.Errorf("the disposal reports %+v", report)
			}
			return nil
		}},
	} {
		// A search by halves takes a few more steps for each class.
		const slack = 16
		few, many := young.readsOf(job.run), old.readsOf(job.run)
		t.Logf("%s: %d and %d reads", job.name, few, many)
		if many > 2*few+slack {
			t.Errorf("%s reads the log %d times at %d records, and %d times at %d", job.name, few, young.Vault.View().Size(), many, old.Vault.View().Size())
		}
	}
}
