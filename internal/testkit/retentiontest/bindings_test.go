package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

func underPrefix(prefix string) retention.Scope {
	return retention.Scope{Kind: retention.OfPrefix, Value: prefix}
}

func withBindings(t *testing.T) *Fixture {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	f.Class("books", "10d", retention.Compliance, false)
	for _, b := range []retention.Binding{
		{Class: "people", Scope: underPrefix("p/"), RequireSubject: true},
		{Class: "people", Scope: underPrefix("c/"), SubjectSegment: 2},
		{Class: "books", Scope: underPrefix("b/")},
	} {
		_, err := retentionadmin.New(f.Vault).Bind(t.Context(), b, By)
		f.Must(err)
	}
	return f
}

func (f *Fixture) expectValue(key string, value []byte, class string) {
	f.T.Helper()
	got, err := Get(f.Vault.View(), key)
	f.Must(err)
	versions, err := retentionadmin.New(f.Vault).Show(f.T.Context(), []byte(key))
	if f.Must(err); !bytes.Equal(got, value) || versions[0].Class != class {
		f.T.Errorf("%s is %.30q in class %s, expected class %s", key, got, versions[0].Class, class)
	}
}

func (f *Fixture) expectNowhere(secret string) {
	f.T.Helper()
	for name, text := range Files(f.T, f.Disk) {
		if bytes.Contains(text, []byte(secret)) {
			f.T.Errorf("%s has %q", name, secret)
		}
	}
}

func (f *Fixture) expectCleanCheck() {
	f.T.Helper()
	_, err := check.Live(f.T.Context(), f.Vault, check.Options{}, func(found base.Finding) { f.T.Error(found) })
	f.Must(err)
}

func TestEveryStagingGetsTheBoundClass(t *testing.T) {
	f := withBindings(t)
	classes := map[string]string{"c/ada/": "people", "b/": "books", "x/": "main"}
	for i := range 16 {
		large, known, fixed, mixed := i&1 != 0, i&2 != 0, i&4 != 0, i&8 != 0
		for prefix, class := range classes {
			key, value := fmt.Sprint(prefix, i), fmt.Appendf(nil, "<%s value %d>", class, i)
			if large {
				value = bytes.Repeat(value, 20_000)
			}
			stage := func() (vault.Content, error) { return f.Vault.StageBytes(t.Context(), value, "") }
			if known {
				stage = func() (vault.Content, error) {
					return f.Vault.StageKey(t.Context(), bytes.NewReader(value), "", []byte(key))
				}
			}
			c, err := stage()
			if f.Must(err); c.ID() != record.IDOf(value) || c.Key() != nil {
				t.Errorf("%s does not look like a value in clear text", key)
			}
			tx := &vault.Tx{ID: key, FixedClass: fixed, Reason: "because of <" + class}
			if tx.Put([]byte(key), c, vault.PutOptions{}); mixed {
				tx.Append(vault.Bytes([]byte("unbound")), "")
			}
			f.Must(f.Vault.Admits(tx))
			first, err := f.Vault.Commit(t.Context(), tx)
			f.Must(err)
			if again, err := f.Vault.Commit(t.Context(), tx); err != nil || again.Seq != first.Seq {
				t.Fatalf("the retry of %s: %v", key, err)
			}
			f.expectValue(key, value, class)
		}
	}
	f.expectNowhere("<people")
	for name := range Files(t, f.Disk) {
		if strings.Contains(name, "/up-") {
			t.Errorf("%s is left", name)
		}
	}
	f.Reopen()
	f.expectValue("b/4", []byte("<books value 4>"), "books")
	_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ada", Change: By})
	f.Must(err)
	for i := range 16 {
		if _, err := Get(f.Vault.View(), fmt.Sprint("c/ada/", i)); !errors.Is(err, retention.ErrErased) {
			t.Errorf("value %d after the erasure: %v", i, err)
		}
	}
	f.expectCleanCheck()
}

func TestARefusedValueNeverReachesTheDisk(t *testing.T) {
	f := withBindings(t)
	for _, c := range [][4]string{
		{"p/1", "", "", "requires a data subject"},
		{"p/1", "books", "", `cannot have class "books"`},
		{"c/", "", "ada", "no such segment"},
		{"c/ada/1", "", "bob", "another data subject"},
		{"b/1", "", "ada", "is not encrypted"},
		{"x", "", "ada", "is not encrypted"},
	} {
		value, err := f.Vault.StageBytes(t.Context(), bytes.Repeat([]byte("<secret>"), 40_000), c[1])
		f.Must(err)
		tx := &vault.Tx{Class: c[1], DataSubject: c[2]}
		tx.Put([]byte(c[0]), value, vault.PutOptions{})
		_, err = f.Vault.Commit(t.Context(), tx)
		if early := f.Vault.Admits(tx); !strings.Contains(fmt.Sprint(err), c[3]) || !strings.Contains(fmt.Sprint(early), c[3]) {
			t.Errorf("%q: %v; in advance: %v", c, err, early)
		}
	}
	f.expectNowhere("<secret>")
}

func TestABindingThatOvertakesAWriteApplies(t *testing.T) {
	f := withBindings(t)
	key, binding := []byte("late/ada/1"), retention.Binding{Class: "people", Scope: underPrefix("late/"), SubjectSegment: 2}
	large, err := f.Vault.StageBytes(t.Context(), bytes.Repeat([]byte("<secret>"), 40_000), "")
	f.Must(err)
	_, err = retentionadmin.New(f.Vault).Bind(t.Context(), binding, By)
	f.Must(err)
	tx := &vault.Tx{}
	tx.Put(key, large, vault.PutOptions{})
	_, err = f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	f.expectNowhere("<secret>")
}

func TestStoredValuesKeepTheirBoundClass(t *testing.T) {
	f := withBindings(t)
	f.Put("b/own blocks", []byte("one"), "", "")
	f.Put("b/default blocks", []byte("two"), "main", "")
	admin, override := disposal.RetentionOf(f.Vault), By
	if _, err := admin.Unbind(t.Context(), underPrefix("b/"), By); !errors.Is(err, base.ErrDenied) {
		t.Errorf("without an override: %v", err)
	}
	override.Override = true
	_, err := admin.Unbind(t.Context(), underPrefix("b/"), override)
	f.Must(err)
	f.Put("b/later", []byte("three"), "", "")
	f.Reopen()
	admin = disposal.RetentionOf(f.Vault)
	f.expectValue("b/own blocks", []byte("one"), "books")
	f.expectValue("b/default blocks", []byte("two"), "books")
	f.expectValue("b/later", []byte("three"), "main")
	_, err = admin.SetClass(t.Context(), retention.Class{Name: "books", Keep: retention.Period{Seconds: 10 * 86400}, Mode: retention.Compliance, Closed: true}, By)
	f.Must(err)
	f.Clock.Pass(11 * 24 * time.Hour)
	_, err = admin.Dispose(t.Context(), retention.DisposeRequest{Change: By})
	f.Must(err)
	if _, err := Get(f.Vault.View(), "b/own blocks"); !errors.Is(err, retention.ErrErased) {
		t.Errorf("after the disposal: %v", err)
	}
	f.expectValue("b/later", []byte("three"), "main")
	f.expectCleanCheck()
}

func TestAReasonIsErasedWithItsValue(t *testing.T) {
	f := withBindings(t)
	for _, class := range []string{"", "main", "people"} {
		tx := &vault.Tx{Class: class, Reason: "she has moved"}
		tx.Put([]byte("c/ada/address"), vault.Bytes(nil), vault.PutOptions{})
		r, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
		_, err = retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ada", Change: By})
		f.Must(err)
		ops, err := f.Vault.View().Ops(r.Seq)
		f.Must(err)
		if _, err := f.Vault.View().ValueOf(&ops[1]); !errors.Is(err, retention.ErrErased) {
			t.Errorf("class %q: %v", class, err)
		}
	}
}
