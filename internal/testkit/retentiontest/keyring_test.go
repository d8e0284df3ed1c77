package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

const keyringFolder = "vaults/main/meta/keys/data"

// withPeople returns a vault with the values "a" of ann and "b" of bob.
func withPeople(t *testing.T, o base.Options) *Fixture {
	f := New(t, o)
	f.Class("people", "none", retention.Governance, true)
	f.Put("a", []byte("of ann"), "people", "ann")
	f.Put("b", []byte("of bob"), "people", "bob")
	return f
}

func (f *Fixture) backUpKeyring(to fsx.Disk, name string) {
	f.T.Helper()
	_, err := CopyKeyring(f.T.Context(), f.Vault, to, name)
	f.Must(err)
}

// changeKeyring rewrites the files of the keyring, and removes those for which change returns nil. Then it reopens the store.
func (f *Fixture) changeKeyring(change func(name string, text []byte) []byte) {
	f.T.Helper()
	dir := fsx.NewDir(fsx.Under(f.Disk, keyringFolder), fsx.Rules{{Pattern: "**", Verbs: fsx.Replace | fsx.Discard}})
	for name, text := range Files(f.T, fsx.Under(f.Disk, keyringFolder)) {
		if text = change(name, text); text == nil {
			f.Must(dir.Discard(name))
		} else {
			f.Must(dir.Replace(name, text))
		}
	}
	f.Reopen()
}

func TestTheReportSaysWhatIsPending(t *testing.T) {
	t.Parallel()
	f, safe, drawer := withPeople(t, base.Options{}), fsx.NewMem(), fsx.NewMem()
	if !warnsOf(f.Vault, "no backup") {
		t.Errorf("the warnings are %q", check.Warnings(f.Vault))
	}
	f.backUpKeyring(safe, "safe")
	f.backUpKeyring(drawer, "drawer")
	if warnings := check.Warnings(f.Vault); len(warnings) > 0 {
		t.Errorf("after a backup the warnings are %q", warnings)
	}
	id := f.dataKeyOf("a").ID.String()
	pending := func(want ...string) {
		t.Helper()
		r, err := f.shred("ann")
		f.Must(err)
		if !slices.EqualFunc(notice.Texts(r.Pending), want, strings.Contains) {
			t.Fatalf("pending: %q, expected %q", r.Pending, want)
		}
		if all := strings.Join(notice.Texts(append(r.Pending, r.Warnings...)), "\n"); strings.Count(all, "disk sectors") != 1 {
			t.Errorf("the report must name freed sectors once, also after a rotation:\n%s", all)
		}
	}
	pending("backup safe", "backup drawer", "disk sectors")
	f.backUpKeyring(safe, "safe")
	if name := fileWithKey(t, safe, id); name != "" || fileWithKey(t, drawer, id) == "" {
		t.Errorf("the shredded key must be in the old backup only, but is in %q of the new one", name)
	}
	pending("backup drawer", "disk sectors")
	f.Must(errors.Join(f.Vault.Keyring().ForgetBackup("drawer"), f.Vault.Keyring().Rotate(nil)))
	pending()
	if !warnsOf(f.Vault, "2 of 2 files") {
		t.Errorf("after a rotation the warnings are %q", check.Warnings(f.Vault))
	}
	f.backUpKeyring(safe, "safe")

	f.Reopen()
	f.Put("c", []byte("of cy"), "people", "cy")
	if !warnsOf(f.Vault, "1 of 3 files") {
		t.Errorf("after a new key the warnings are %q", check.Warnings(f.Vault))
	}
}

func TestRestoringTheKeyring(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(string, []byte) []byte{
		"all lost": func(string, []byte) []byte { return nil },
		"the master lost": func(name string, text []byte) []byte {
			return map[bool][]byte{false: text}[name == "master"]
		},
		"one file lost": func(name string, text []byte) []byte {
			return map[bool][]byte{false: text}[strings.HasSuffix(name, ".keys") && bytes.Count(text, []byte("\n")) > 2]
		},
		"all cut off": func(_ string, text []byte) []byte { return text[:len(text)/2] },
		"digits wrong": func(name string, text []byte) []byte {
			if lines := bytes.Split(text, []byte("\n")); strings.HasSuffix(name, ".keys") {
				for _, line := range lines[1 : len(lines)-1] {
					if len(line) > 100 {
						copy(line[40:], "00000000")
					}
				}
			}
			return text
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, backup := withPeople(t, base.Options{}), fsx.NewMem()
			f.backUpKeyring(backup, "safe")
			id := f.dataKeyOf("a").ID.String()
			seq := f.shreds("ann", 1)
			f.changeKeyring(damage)
			if _, err := Get(f.Vault.View(), "b"); !errors.Is(err, retention.ErrNoKey) {
				t.Errorf("a read gives %v", err)
			}
			r, err := check.Run(t.Context(), f.Store, "main", check.Options{})
			f.Must(err)
			if name == "all lost" && (!strings.Contains(fmt.Sprint(r.Findings), "no keyring") || !warnsOf(f.Vault, "no keyring")) || !r.Damaged() {
				t.Errorf("check finds %v and notes %q; the warnings are %q", r.Findings, r.Notes, check.Warnings(f.Vault))
			}
			if _, err := CopyKeyring(t.Context(), f.Vault, backup, "safe"); err == nil {
				t.Error("the damaged keyring was copied over its backup")
			}
			if _, err := CopyKeyring(t.Context(), f.Vault, fsx.NewMem(), "new"); err == nil {
				t.Error("a new backup of the damaged keyring succeeds")
			}
			_, err = f.Vault.Keyring().Restore(t.Context(), backup, "safe")
			f.Must(err)
			f.check()
			f.reads("b", []byte("of bob"))
			f.erased("a", seq)
			if name := fileWithKey(t, f.Disk, id); name != "" {
				t.Errorf("the older backup brought the shredded key back into %s", name)
			}
		})
	}
}

func TestAKeyringThatWasSavedOnWindows(t *testing.T) {
	t.Parallel()
	f := withPeople(t, base.Options{})
	f.changeKeyring(func(_ string, text []byte) []byte {
		return append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...)
	})
	f.reads("a", []byte("of ann"))
}

func external(fill byte) func(record.VaultID) ([32]byte, error) {
	return func(record.VaultID) ([32]byte, error) { return [32]byte(bytes.Repeat([]byte{fill}, 32)), nil }
}

func TestAnExternalMasterKey(t *testing.T) {
	t.Parallel()
	f := withPeople(t, base.Options{})
	f.Must(f.Vault.Keyring().Rotate(external(1)))
	for _, wrong := range []func(record.VaultID) ([32]byte, error){nil, external(2)} {
		f.Options.MasterKey = wrong
		f.Reopen()
		if _, err := Get(f.Vault.View(), "a"); !errors.Is(err, retention.ErrNoKey) {
			t.Errorf("a read without the right key gives %v", err)
		}
		if _, err := f.TryPut("c", nil, "people", ""); !errors.Is(err, retention.ErrNoKey) {
			t.Errorf("a write without the right key gives %v", err)
		}
		f.Put("plain", []byte("other classes still work"), "", "")
	}
	f.Options.MasterKey = external(1)
	f.Reopen()
	f.reads("a", []byte("of ann"))
	if k, err := f.Vault.Keyring().Describe(); err != nil || k.Master != "external" {
		t.Errorf("the keyring is %+v, %v", k, err)
	}
}
