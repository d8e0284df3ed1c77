package audit_test

import (
	"fmt"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/testkit/tally"
)

// A disposal excuses the values that it covers, and no others.
func TestDisposalsCoverOnlyTheirValues(t *testing.T) {
	tally.FromCI(t)
	l, ctx := newLedger(t), t.Context()
	admin := disposal.RetentionOf(l.vault)
	brief := retention.Class{Name: "brief", Keep: retention.Period{Seconds: 1}, Mode: retention.Compliance}
	must(admin.SetClass(retain.DecliningFreeing(ctx), brief, officer))
	later := brief
	later.Name = "later"
	must(admin.SetClass(retain.DecliningFreeing(ctx), later, officer))
	l.setClass("people", "none")
	l.putIn("brief", "", "a")
	l.putIn("main", "", "a") // the same bytes in a class that stays do not keep the first version
	l.putIn("brief", "", "b")
	l.putIn("later", "", "b")
	large := &vault.Tx{Class: "brief"}
	large.Put([]byte("held"), must(l.vault.StageBytes(ctx, make([]byte, record.DefaultGenesis().ValueLimit+1), "brief")), vault.PutOptions{})
	stays := must(l.vault.Commit(ctx, large)).Seq // it has a block of its own
	must(admin.PlaceHold(ctx, "case-17", retention.Scope{Kind: retention.OfKey, Value: "held"}, officer))
	s := newSite(t, l)
	o := s.options(t, l.vkey, audit.Replay)
	o.Values = audit.NewValues
	passes(t, o)
	l.putIn("brief", "", "b") // it is in the block because of a record that the next round does not read
	expired := time.Now().Add(time.Second)
	l.putIn("people", "dave", "c")
	brief.Closed = true
	override := retention.Change{Actor: officer.Actor, Reason: "it may have expired", Override: true}
	must(admin.SetClass(retain.DecliningFreeing(ctx), brief, override))
	must(admin.Shred(ctx, retention.ShredRequest{DataSubject: "dave", Change: officer}))

	time.Sleep(time.Until(expired))
	disposal := must(admin.Dispose(ctx, retention.DisposeRequest{Change: officer})).Disposed[0].Seq
	later.Closed = true // so another record disposes of the same bytes in another class
	must(admin.SetClass(retain.DecliningFreeing(ctx), later, override))
	must(admin.Dispose(ctx, retention.DisposeRequest{Change: officer}))
	if r := passes(t, o); r.Disposed != 2 || r.Withheld != 0 {
		t.Errorf("%d values are disposed of and %d withheld, expected 2 and none", r.Disposed, r.Withheld)
	}
	probe := s.options(t, l.vkey, audit.Probe)
	probe.Values = audit.AllValues
	if r := passes(t, probe); r.Disposed != 0 || r.Withheld != 5 {
		t.Errorf("a probe counts %d values as disposed of and %d as withheld, expected none and 5", r.Disposed, r.Withheld)
	}

	o.Values = audit.AllValues
	path := fmt.Sprintf("/records/main/%d/0", stays)
	s.show(except(l, path, erasedBy(retention.ErasedError{Seq: disposal})))
	for _, o := range []audit.Options{copyOf(t, o), probe} {
		finds(t, o, audit.Lost, "no disposal in the log covers this value")
	}
	s.show(except(l, path, erasedBy(retention.ErasedError{Seq: stays})))
	finds(t, o, audit.Altered, "no such erasure")
}
