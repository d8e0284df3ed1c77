package retentiontest

import (
	"errors"
	"testing"
	"time"

	"graven/internal/copy/indir"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// counsel makes changes without [retention.Change.Future].
var counsel = retention.Change{Actor: "counsel", Reason: "a test"}

// refuses requires that a change fails with a cause, and writes nothing.
func (f *Fixture) refuses(what string, cause error, change func() error) {
	f.T.Helper()
	size := f.Vault.View().Size()
	err := change()
	matches := errors.Is(err, cause)
	if cause == errMistake {
		matches = errors.As(err, new(keyprefix.Mistake)) && errors.Is(err, base.ErrInvalid)
	}
	if !matches || f.Vault.View().Size() != size {
		f.T.Errorf("%s gives %v and %d records, expected %v and %d", what, err, f.Vault.View().Size(), cause, size)
	}
}

var errMistake = errors.New("a mistake in a prefix")

func errOf[T any](_ T, err error) error { return err }

func TestAnAdoptedVaultDestroysNothingUntilItsHoldsAreConfirmed(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dispose := func(r retention.DisposeRequest) func(*vault.Vault) error {
		r.Change = counsel
		return func(v *vault.Vault) error { return errOf(disposal.RetentionOf(v).Dispose(ctx, r)) }
	}
	shred := func(r retention.ShredRequest) func(*vault.Vault) error {
		r.Change = counsel
		return func(v *vault.Vault) error { return errOf(retentionadmin.New(v).Shred(ctx, r)) }
	}
	for name, c := range map[string]struct {
		class   retention.Class
		destroy func(*vault.Vault) error
	}{
		"expiry":   {retention.Class{Name: "c", Encrypt: true, Keep: retention.Period{Seconds: 60}}, shred(retention.ShredRequest{Expired: true})},
		"erasure":  {retention.Class{Name: "c", Encrypt: true}, shred(retention.ShredRequest{DataSubject: "ann"})},
		"disposal": {retention.Class{Name: "c", Keep: retention.Period{Seconds: 60}}, dispose(retention.DisposeRequest{})},
		// The lost hold may have been the vault's first rule.
		"one version": {retention.Class{}, dispose(retention.DisposeRequest{Versions: []retention.KeyVersion{{Key: []byte("k"), N: 1}}})},
		"S3 version": {retention.Class{}, func(v *vault.Vault) error {
			tx := &vault.Tx{}
			tx.In(record.SpaceHidden)
			tx.Put(retain.HiddenKey([]byte("k"), 1), vault.Bytes(nil), vault.PutOptions{})
			return errOf(v.Commit(ctx, tx))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f, subject := New(t, base.Options{}), ""
			if c.class.Mode = retention.Governance; c.class.Name != "" {
				f.recorded(retentionadmin.New(f.Vault).SetClass(ctx, c.class, counsel))
			}
			if c.class.Encrypt {
				subject = "ann"
			}
			f.Put("k", []byte("evidence"), c.class.Name, subject)
			keys := t.TempDir()
			if c.class.Encrypt {
				f.Must(errOf(CopyKeyringTo(ctx, f.Vault, keys)))
			}
			if f = f.Restored(f.Backup()); c.class.Encrypt {
				f.Must(errOf(indir.RestoreKeyring(ctx, f.Vault, keys)))
			}
			f.Adopt()
			f.Clock.Pass(time.Hour)
			f.refuses(name, errreason.HoldsUnconfirmed, func() error { return c.destroy(f.Vault) })
			f.recorded(retentionadmin.New(f.Vault).ConfirmHolds(ctx, counsel))
			f.Must(c.destroy(f.Vault))
			if _, err := Get(f.Vault.View(), "k"); name != "S3 version" && !errors.Is(err, retention.ErrErased) {
				t.Errorf("after the confirmation, the value gives %v", err)
			}
		})
	}
}

func TestEveryKindOfRuleRefusesAMistakenPrefix(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	r := disposal.RetentionOf(f.Vault)
	f.SetClass(retention.Class{Name: "papers", Mode: retention.Governance, FromEvent: true})
	for _, key := range []string{"mail/1", "stars/*/1"} {
		f.Put(key, nil, "papers", "")
	}
	once := func(set func(record.Policy, uint64) error) func(string) error {
		return func(prefix string) error {
			policy, number := f.Vault.Policy()
			policy.AddOnce(prefix)
			return set(policy, number)
		}
	}
	for _, rule := range []struct {
		name string
		set  func(prefix string) error
	}{
		{"hold", func(p string) error { return errOf(r.PlaceHold(ctx, "m", underPrefix(p), counsel)) }},
		{"extension", func(p string) error {
			return errOf(r.Extend(ctx, underPrefix(p), f.Clock.Now().Add(time.Hour), counsel))
		}},
		{"event", func(p string) error { return errOf(r.Event(ctx, underPrefix(p), counsel)) }},
		{"binding", func(p string) error {
			return errOf(r.Bind(ctx, retention.Binding{Class: "papers", Scope: underPrefix(p)}, counsel))
		}},
		{"proposal", once(func(p record.Policy, n uint64) error { return errOf(f.Vault.ProposePolicy(p, n)) })},
		{"write-once", once(func(p record.Policy, n uint64) error { return errOf(f.Vault.SetPolicy(ctx, p, n)) })},
	} {
		for _, prefix := range []string{"mail/*", "Mail/", "/mail/"} {
			f.refuses(rule.name+" on "+prefix, errMistake, func() error { return rule.set(prefix) })
		}
		f.Must(rule.set("stars/*"))
		f.Must(rule.set("mail/"))
		if rule.name == "binding" || rule.name == "write-once" {
			f.Must(rule.set("Mail/"))
			f.Must(rule.set("later/"))
		}
	}
	f.refuses("an empty write-once prefix", errMistake, func() error {
		return once(func(p record.Policy, n uint64) error { return errOf(f.Vault.SetPolicy(ctx, p, n)) })("")
	})
	f.refuses("a binding to another class", errMistake, func() error {
		return errOf(r.Bind(ctx, retention.Binding{Class: "main", Scope: underPrefix("MAIL/")}, counsel))
	})
}

func TestAHoldMustSelectSomething(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	r := disposal.RetentionOf(f.Vault)
	f.Class("people", "none", retention.Governance, true)
	f.Put("mail/10", nil, "people", "ann")
	f.Put(mac+"/1", nil, "", "")
	f.Put("gone", nil, "", "")
	tx := &vault.Tx{}
	tx.Delete([]byte("gone"), vault.DeleteOptions{})
	f.mustCommit(tx)
	versions, err := r.Show(ctx, []byte("mail/10"))
	f.Must(err)
	for s, selects := range map[retention.Scope]bool{
		underPrefix("mail/1"): true, underPrefix("mail/2"): false, underPrefix(typed + "/"): true, underPrefix(""): true,
		{Kind: retention.OfKey, Value: "mail/10"}: true, {Kind: retention.OfKey, Value: "mail/1"}: false, {Kind: retention.OfKey, Value: "gone"}: true,
		{Kind: retention.OfDataSubject, Value: "ann"}: true, {Kind: retention.OfDataSubject, Value: "Ann"}: false,
		{Kind: retention.OfPseudonym, Value: versions[0].Pseudonym}: true, {Kind: retention.OfPseudonym, Value: "0123456789abcdef0123456789abcdef"}: false,
		{Kind: retention.OfTable, Value: "orders"}:                                 false,
		underPrefix("fax/").During(retention.Dates{From: time.Unix(1e9, 0).UTC()}): false,
	} {
		by, until := counsel, f.Clock.Now().Add(time.Hour)
		_, dates := s.Dates()
		if !selects {
			f.refuses("a hold on "+s.String(), base.ErrNotFound, func() error { return errOf(r.PlaceHold(ctx, "m", s, by)) })
			f.refuses("an extension of "+s.String(), base.ErrNotFound, func() error { return errOf(r.Extend(ctx, s, until, by)) })
		}
		by.Future = !selects
		if f.recorded(r.PlaceHold(ctx, string(s.Kind), s, by)); dates.IsZero() {
			f.recorded(r.Extend(ctx, s, until, by))
		}
	}
	f.refuses("a pattern for later values", errMistake, func() error { return errOf(r.PlaceHold(ctx, "m", underPrefix("fax/*"), By)) })
}

func TestAValueWaitsForAnEventThatFollowsIt(t *testing.T) {
	t.Parallel()
	for _, s := range []retention.Scope{underPrefix("a/1/"), {Kind: retention.OfDataSubject, Value: "ann"}} {
		f, ctx := New(t, base.Options{}), t.Context()
		r := disposal.RetentionOf(f.Vault)
		for _, class := range []string{"first", "second"} { // each has a data key of its own
			f.SetClass(retention.Class{Name: class, Keep: retention.Period{Seconds: 60}, Mode: retention.Compliance, Encrypt: true, FromEvent: true})
		}
		f.Class("plain", "none", retention.Governance, true)
		f.Put("a/1/old", nil, "first", "ann")
		f.recorded(r.Event(ctx, s, counsel))
		f.Put("a/17/other", nil, "first", "bob")
		f.Put("a/1/waits for nothing", nil, "plain", "ann")
		f.refuses("a repeated event", errreason.PeriodFixed, func() error { return errOf(r.Event(ctx, s, counsel)) })
		f.refuses("a prefix inside a segment", errMistake, func() error { return errOf(r.Event(ctx, underPrefix("a/1"), counsel)) })
		f.Put("a/1/new", nil, "second", "ann")
		f.Clock.Pass(time.Hour)
		f.expiryLeaves(map[string]bool{"a/1/old": false, "a/1/new": true})
		f.recorded(r.Event(ctx, s, retention.Change{ID: "second closing"}))
		f.expiryLeaves(map[string]bool{"a/1/new": true})
		f.Clock.Pass(time.Hour)
		f.expiryLeaves(map[string]bool{"a/1/new": false, "a/17/other": true})
		f.expectCleanCheck()
	}
}

// A log may have the shred of a value that was written after its event, and whose period began with that write.
func TestAVerifierLetsALaterValueExpire(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.SetClass(retention.Class{Name: "papers", Keep: retention.Period{Seconds: 60}, Mode: retention.Compliance, Encrypt: true, FromEvent: true})
	f.recorded(retentionadmin.New(f.Vault).Event(ctx, underPrefix("a/"), By))
	f.putAlone("a/1")
	f.Clock.Pass(time.Hour)
	log := f.Vault.View().Facts().(retain.VaultLog)
	classes, err := retain.ReadClasses(log)
	f.Must(err)
	tx := f.shredOf("a/1", log)
	if _, err := classes.Judge(log, &tx); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("a new shred gives %v", err)
	}
	tx.New = false
	f.Must(errOf(classes.Judge(log, &tx)))
}

func TestANewClassFreesWhatExpires(t *testing.T) {
	t.Parallel()
	minute := retention.Period{Seconds: 60}
	for _, old := range []bool{false, true} {
		f, ctx := New(t, base.Options{}), t.Context()
		r, c := disposal.RetentionOf(f.Vault), retention.Class{Name: "logs", Keep: minute, Mode: retention.Governance}
		if old {
			f.SetClass(c)
		}
		for range 2 { // a program may set its classes at each start
			f.recorded(r.SetClass(ctx, c, counsel))
		}
		f.Put("k", []byte("a line"), "logs", "")
		f.Clock.Pass(time.Hour)
		isFreed := func() bool {
			f.Must(errOf(r.Dispose(ctx, retention.DisposeRequest{Change: counsel})))
			return errors.Is(errOf(Get(f.Vault.View(), "k")), retention.ErrErased)
		}
		if isFreed() == old {
			t.Errorf("a class from before the upgrade: %v; its value is freed: %[1]v", old)
		}
		if c.FreeExpired = true; old {
			f.refuses("the conversion", errreason.NeedsOverride, func() error { return errOf(r.SetClass(ctx, c, counsel)) })
			if f.recorded(r.SetClass(ctx, c, retention.Change{Reason: "a test", Override: true})); !isFreed() {
				t.Error("the converted class keeps its value")
			}
		}
	}
}

func TestAFirstPeriodThatHasEndedNeedsAnOverride(t *testing.T) {
	t.Parallel()
	for _, encrypt := range []bool{false, true} {
		f, ctx := New(t, base.Options{}), t.Context()
		f.Put("k", []byte("stored"), "", "")
		f.Clock.Pass(time.Hour)
		keep := func(seconds int64) error {
			c := retention.Class{Name: "main", Keep: retention.Period{Seconds: seconds}, Mode: retention.Compliance, Encrypt: encrypt}
			return errOf(retentionadmin.New(f.Vault).SetClass(ctx, c, counsel))
		}
		f.refuses("a period that has just ended", errreason.NeedsOverride, func() error { return keep(3600) })
		f.Must(keep(3601))
	}
}
