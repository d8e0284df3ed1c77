package retentiontest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
)

func TestWhoCanShortenAClass(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), New(t, base.Options{})
	set := func(name string, months int64, mode retention.Mode, by retention.Change) error {
		_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: name, Keep: retention.Period{Months: months}, Mode: mode, Officers: []string{"officer"}}, by)
		return err
	}
	override := retention.Change{Actor: "officer", Reason: "the law has changed", Override: true}
	f.Must(errors.Join(set("strict", 12, retention.Compliance, By), set("mild", 12, retention.Governance, By), set("strict", 24, retention.Compliance, By)))
	for what, err := range map[string]error{
		"shortening compliance":     set("strict", 23, retention.Compliance, override),
		"leaving compliance":        set("strict", 24, retention.Governance, override),
		"shortening governance":     set("mild", 6, retention.Governance, By),
		"an override by a stranger": set("mild", 6, retention.Governance, retention.Change{Actor: "clerk", Reason: "why not", Override: true}),
	} {
		if !errors.Is(err, base.ErrDenied) {
			t.Errorf("%s gives %v", what, err)
		}
	}
	f.Must(set("mild", 6, retention.Governance, override))
	note, err := Get(f.Vault.View().In(record.SpaceSystem), "retention/override")
	if err != nil || !strings.Contains(string(note), override.Reason) {
		t.Errorf("the override is recorded as %q, %v", note, err)
	}
	f.check()
}

func TestHoldsCanBeProven(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Put("t/1", []byte("a trade"), "", "")
	before := f.Vault.View().Seq()
	placed := f.hold("case-17", retention.OfPrefix, "t/")
	during := f.Vault.View().Seq()
	f.release("case-17")
	f.Put("t/2", []byte("another"), "", "")
	verifier, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	for at, want := range map[uint64]int{before: 0, during: 1, f.Vault.View().Seq(): 0} {
		w, err := f.Vault.View().At(at)
		f.Must(err)
		file, err := prove.List(w.In(record.SpaceSystem), ledger.Query{Prefix: []byte(retention.HoldPrefix)})
		f.Must(err)
		r, err := verifier.Verify(file)
		f.Must(err)
		holds, err := retentionadmin.New(f.Vault).Holds(t.Context(), at)
		f.Must(err)
		if proven := r.Claim().(proof.Listed).Entries; len(proven) != want || len(holds) != want {
			t.Fatalf("after record %d, %d holds are proven and %d listed; expected %d", at, len(proven), len(holds), want)
		}
		if want == 1 && (holds[0].Actor != By.Actor || holds[0].Reason != By.Reason || holds[0].Seq != placed) {
			t.Errorf("the hold is %+v", holds[0])
		}
	}
}

// One value among many, far from its key's first and last marker, must be found for a hold on its key.
func TestAHoldFindsEveryValue(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	const values = 50
	for i := range values {
		f.Put(fmt.Sprint("k/", i), []byte("v"), "people", "ann")
		for range i % 3 * i % 7 {
			f.Put("filler", []byte("v"), "", "")
		}
	}
	wide := &vault.Tx{Class: "people", DataSubject: "ann"}
	for i := range 60 {
		wide.Put(fmt.Append(nil, "k/", values+i), vault.Bytes(nil), vault.PutOptions{})
	}
	_, err := f.Vault.Commit(t.Context(), wide)
	f.Must(err)
	for i := range values + 2 {
		f.hold("case", retention.OfKey, fmt.Sprint("k/", i))
		f.refusesShred("ann", `"case"`)
		f.release("case")
	}
	f.hold("case", retention.OfKey, "filler")
	r, err := f.shred("ann")
	if err != nil || len(r.Shredded) != 1 || r.Shredded[0].Values != values+60 {
		t.Fatalf("%+v, %v", r, err)
	}
	f.check()
}

func TestOnlyExpiredValuesGo(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("logs", "32d", retention.Compliance, true)
	f.Class("people", "none", retention.Governance, true)
	f.Put("person", []byte("v"), "people", "ann")
	f.Put("old", []byte("v"), "logs", "")
	f.Put("held", []byte("v"), "logs", "bob")
	f.hold("case", retention.OfKey, "held")
	f.Clock.Pass(2 * day)
	f.Put("new", []byte("v"), "logs", "")
	f.Clock.Pass(30*day - time.Second)
	f.shreds("", 0)
	f.Clock.Pass(time.Second)
	size := f.Vault.View().Size()
	r, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{Expired: true, DryRun: true})
	if err != nil || len(r.Shredded) != 1 || !slices.Equal(r.Shredded[0].Keys, []string{"old"}) || len(r.Blocked) != 1 || f.Vault.View().Size() != size {
		t.Fatalf("the dry run gives %+v, %v", r, err)
	}
	f.erased("old", f.shreds("", 1))
	for _, key := range []string{"person", "held", "new"} {
		f.reads(key, []byte("v"))
	}
}

func warnsOf(v *vault.Vault, text string) bool {
	return slices.ContainsFunc(notice.Texts(check.Warnings(v)), func(w string) bool { return strings.Contains(w, text) })
}

func TestALeapOfTheClockDoesNotStick(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		f := New(t, base.Options{})
		f.Class("trades", "6y", retention.Compliance, true)
		f.Put("t/1", []byte("a trade"), "trades", "ann")
		f.Clock.SetWrong(50 * year)
		if restart {
			f.Clock.Reboot()
			f.Reopen()
		}
		if _, err := f.TryPut("t/2", nil, "", ""); !errors.Is(err, retention.ErrClock) || !warnsOf(f.Vault, "refuses writes") {
			t.Fatalf("a write 50 years ahead gives %v, with the warnings %q", err, check.Warnings(f.Vault))
		}
		f.shreds("", 0)
		_, err := f.Vault.Snapshot(t.Context()) // the vault's own records must not take that time either
		f.Must(err)
		f.Clock.SetWrong(0)
		r, err := f.TryPut("t/2", nil, "", "")
		if err != nil || !r.Time.Equal(f.Clock.Real()) || warnsOf(f.Vault, "clock") {
			t.Errorf("with the clock corrected, a write gives %+v, %v, with the warnings %q", r, err, check.Warnings(f.Vault))
		}
	}
}

func TestALongPauseNeedsAConfirmation(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("logs", "1d", retention.Compliance, true)
	f.Put("l/1", []byte("v"), "logs", "")
	f.Clock.Pass(2 * day)
	f.Clock.Reboot()
	f.Reopen()
	f.Put("other", []byte("writes go on"), "", "")
	f.shreds("", 0)
	if !warnsOf(f.Vault, "confirm-clock") {
		t.Errorf("the warnings are %q", check.Warnings(f.Vault))
	}
	_, err := retentionadmin.New(f.Vault).ConfirmClock(t.Context(), By)
	f.Must(err)
	f.erased("l/1", f.shreds("", 1))
	f.check()
}

// A vault without retention takes any time, as in release 0.1.0. It must say so, and must not expire anything by it later.
func TestATimeThatStuckIsNoticed(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Clock.SetWrong(50 * year)
	f.Put("k", []byte("v"), "", "")
	f.Clock.SetWrong(0)
	if !warnsOf(f.Vault, "the newest record is dated 2080") {
		t.Errorf("the warnings are %q", check.Warnings(f.Vault))
	}
	f.Class("logs", "1d", retention.Compliance, true)
	f.Put("l/1", []byte("v"), "logs", "")
	f.Clock.Reboot()
	f.Reopen()
	f.Clock.SetWrong(50*year + 2*day)
	f.Put("other", nil, "", "")
	f.shreds("", 0)
	f.check()
}

func TestSpellingsOfOneSubject(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	for written, held := range map[string]string{"b0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11": "B0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "Jos\u00e9": "Jose\u0301"} {
		f.Put(written, []byte("v"), "people", written)
		f.hold("case", retention.OfDataSubject, held)
		f.refusesShred(written, `"case"`)
		f.release("case")
		f.erased(written, f.shreds(held, 1))
	}
	f.Put("k", []byte("v"), "people", "ann")
	if _, err := f.shred("Ann"); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("a name in other case gives %v", err)
	}
}
