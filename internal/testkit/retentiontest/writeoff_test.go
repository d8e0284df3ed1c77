package retentiontest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

func (f *Fixture) lost(key string, by uint64) {
	f.T.Helper()
	_, err := Get(f.Vault.View(), key)
	if e, _ := errors.AsType[*retention.ErasedError](err); !errors.Is(err, retention.ErrWrittenOff) || e.Seq != by || strings.Contains(err.Error(), "erased") {
		f.T.Fatalf("key %q: %v; expected it to be written off by record %d", key, err, by)
	}
}

func TestWriteOffKeepsRulesAndKeys(t *testing.T) {
	t.Parallel()
	f := withPeople(t, base.Options{})
	restore := f.Lose(func() {
		f.Put("c", []byte("of cy"), "people", "cy")
		f.Put("d", []byte("of di"), "people", "di")
	})
	f.hold("m", retention.OfKey, "c")
	r := f.WriteOff()
	if got := fmt.Sprint(r.Lost.DataKeys, r.Lost.Values, r.Lost.Keys, len(r.Rules), r.PseudonymKey); got != "2 2 [c d] 1 false" {
		t.Fatalf("the report is %+v", r)
	}
	f.lost("c", r.Records[0])
	if size := f.Vault.View().Size(); len(f.WriteOff().Records) != 0 || f.Vault.View().Size() != size {
		t.Error("a second write-off has written")
	}
	f.refusesShred("cy", `legal hold "m"`)
	f.Put("e", []byte("again"), "people", "di")
	f.reads("e", []byte("again"))
	by := f.shreds("di", 2)
	f.erased("d", by)
	f.backUpKeyring(fsx.NewMem(), "usb")
	f.expectCleanCheck()

	restore()
	f.reads("c", []byte("of cy"))
	f.erased("d", by)
	if f.Put("f", nil, "people", "cy"); f.dataKeyOf("f").ID == f.dataKeyOf("c").ID {
		t.Error("a new value has a key that is written off")
	}
}

func TestWriteOffOfTheWholeKeyring(t *testing.T) {
	t.Parallel()
	f, usb := withPeople(t, base.Options{}), fsx.NewMem()
	f.backUpKeyring(usb, "usb")
	f.changeKeyring(func(string, []byte) []byte { return nil })
	f.lost("a", f.WriteOff().Records[0])
	f.Put("a2", []byte("new"), "people", "ann")
	f.Put("b2", []byte("new"), "people", "bob")
	if _, err := f.shred("ann"); !errors.Is(err, errreason.StaysReadable) {
		t.Errorf("without the old pseudonyms, a whole shred gives %v", err)
	}
	if r, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Partial: true, Change: By}); err != nil || len(r.Shredded) != 1 || !strings.Contains(fmt.Sprint(r.Warnings), "cannot be found") {
		t.Errorf("without the old pseudonyms, the shred gives %+v, %v", r, err)
	}
	_, err := f.Vault.Keyring().Restore(t.Context(), usb, "usb")
	f.Must(err)
	f.reads("b", []byte("of bob"))
	f.erased("a", f.shreds("ann", 1))
	f.hold("m", retention.OfDataSubject, "bob")
	if r, _ := f.shred("bob"); len(r.Blocked) != 2 {
		t.Errorf("a hold on the subject blocks %+v, expected both keys", r.Blocked)
	}
	_, err = retentionadmin.New(f.Vault).ReleaseHold(t.Context(), "m", &retention.Scope{Kind: retention.OfDataSubject, Value: "bob"}, By)
	f.Must(err)
	f.shreds("bob", 2)
	f.expectCleanCheck()
}

func TestWriteOffRefusesKeysThatMayExist(t *testing.T) {
	t.Parallel()
	f := withPeople(t, base.Options{MasterKey: external(1)})
	f.Lose(func() {
		f.Put("c", nil, "people", "cy")
		f.backUpKeyring(fsx.NewMem(), "usb")
	})
	size := f.Vault.View().Size()
	refuses := func(why string, exists func(string) bool) {
		t.Helper()
		_, err := retentionadmin.New(f.Vault).WriteOff(t.Context(), retention.WriteOffRequest{Change: By, Exists: exists})
		if err == nil || !strings.Contains(err.Error(), why) || f.Vault.View().Size() != size {
			t.Errorf("the write-off gives %v, expected a refusal with %q", err, why)
		}
	}
	refuses("backup usb has it", func(path string) bool { return strings.HasPrefix(path, "usb/") })
	f.Options.MasterKey = nil
	f.Reopen()
	refuses("locked", nil)
	f.Options.MasterKey = external(1)
	f.changeKeyring(func(_ string, text []byte) []byte { return text[1:] })
	refuses("move it out", nil)
}

func TestWriteOffOfManyKeys(t *testing.T) {
	t.Parallel()
	f, keys, records := withPeople(t, base.Options{}), 20_001, 2
	if testing.Short() {
		keys, records = 300, 1
	}
	f.Lose(func() {
		tx := &vault.Tx{Class: "people"}
		for i := range keys {
			tx.Put(fmt.Append(nil, i), vault.Bytes([]byte("v")).Encrypted("", fmt.Sprint(i)), vault.PutOptions{})
		}
		f.mustCommit(tx)
	})
	if r := f.WriteOff(); len(r.Records) != records || r.Lost.Values != uint64(keys) || !r.Lost.More || f.WriteOff().Lost.DataKeys != 0 {
		t.Errorf("the report is %+v", r)
	}
}
