package vault_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// toyLock encrypts nothing, but hides a key from who looks for its text: the passphrase stands
// before it.
type toyLock string

func (p toyLock) seal(text []byte) ([]byte, error) {
	return fmt.Appendf(nil, "%s\n%s %s\n", base.SealedKey, p, hex.EncodeToString(text)), nil
}

func (p toyLock) open(_ string, file []byte) ([]byte, error) {
	text, ok := strings.CutPrefix(string(file), base.SealedKey+"\n"+string(p)+" ")
	if !ok {
		return nil, errors.New("the passphrase is wrong")
	}
	return hex.DecodeString(strings.TrimSuffix(text, "\n"))
}

func (p toyLock) options() base.Options {
	o := vaulttest.ScriptOptions()
	o.OpenKey, o.SealKey = p.open, p.seal
	return o
}

// plainKeys lists the files of a disk that hold a signing key as text.
func plainKeys(t *testing.T, d fsx.Disk) (names []string) {
	for _, name := range vaulttest.FilesUnder(t, d, ".") {
		if bytes.Contains(vaulttest.ReadAll(d, name), []byte("PRIVATE+KEY")) {
			names = append(names, name)
		}
	}
	return names
}

// putOnce opens a store and writes a key.
func putOnce(d fsx.Disk, o base.Options) error {
	ctx := context.Background()
	s, err := vaulttest.Open(ctx, vaulttest.ScriptHost(d, 9), o)
	if err != nil {
		return err
	}
	v, err := s.Vault(ctx, "main")
	if err == nil && v.Writable() != nil {
		err = v.Writable()
	}
	return errors.Join(err, s.Close())
}

// TestSealedFromTheFirstByte: no disk that a power cut leaves ever had the key as text.
func TestSealedFromTheFirstByte(t *testing.T) {
	mem := fsx.NewMem()
	mem.Record()
	s, err := vaulttest.Create(context.Background(), vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, toyLock("pass").options())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	states := 0
	for c := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 4}) {
		states++
		if names := plainKeys(t, c.Disk); len(names) > 0 {
			t.Fatalf("%s: %v hold a key as text", c.Desc, names)
		}
	}
	if states < 50 {
		t.Fatalf("%d states", states)
	}
	for _, tc := range []struct {
		o    base.Options
		want string
	}{
		{vaulttest.ScriptOptions(), "log.skey is encrypted, and no passphrase was given"},
		{toyLock("other").options(), "log.skey: the passphrase is wrong"},
	} {
		if err := putOnce(mem, tc.o); !errors.Is(err, base.ErrPassphrase) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%v, wanted %q", err, tc.want)
		}
		tc.o.ReadOnly = true
		r, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 2), tc.o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Vault(context.Background(), "main"); err != nil {
			t.Errorf("reading wants no passphrase: %v", err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := putOnce(mem, toyLock("pass").options()); err != nil {
		t.Error(err)
	}
}

// TestRewriteKeysCrash: whenever the power fails, one of the two passphrases opens each key.
func TestRewriteKeysCrash(t *testing.T) {
	mem := fsx.NewMem()
	before, after := toyLock("before"), toyLock("after")
	s, err := vaulttest.Create(context.Background(), vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, before.options())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	either := after.options()
	either.OpenKey = func(name string, file []byte) ([]byte, error) {
		if text, err := after.open(name, file); err == nil {
			return text, nil
		}
		return before.open(name, file)
	}
	rewrite := func(d fsx.Disk, o base.Options) error {
		s, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 3), o)
		if err != nil {
			return err
		}
		files, err := s.RewriteKeys(context.Background(), "main")
		if err == nil && len(files) != 2 {
			err = fmt.Errorf("rewritten were %q", files)
		}
		return errors.Join(err, s.Close())
	}
	if err := rewrite(mem, toyLock("wrong").options()); !errors.Is(err, base.ErrPassphrase) {
		t.Errorf("with a wrong passphrase: %v", err)
	}
	mem.Record()
	if err := rewrite(mem, either); err != nil {
		t.Fatal(err)
	}
	mixed := 0
	for c := range mem.CrashStates(fsx.CrashOptions{}) {
		if putOnce(c.Disk, before.options()) != nil && putOnce(c.Disk, after.options()) != nil {
			mixed++
		}
		if err := errors.Join(rewrite(c.Disk, either), putOnce(c.Disk, after.options())); err != nil {
			t.Fatalf("%s: %v", c.Desc, err)
		}
	}
	if mixed == 0 {
		t.Error("no crash came between the two files")
	}
	plain := either
	plain.SealKey = nil
	if err := errors.Join(rewrite(mem, plain), putOnce(mem, vaulttest.ScriptOptions())); err != nil {
		t.Error(err)
	}
	if names := plainKeys(t, mem); len(names) != 2 {
		t.Errorf("plain are %q", names)
	}
}
