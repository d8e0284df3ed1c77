package restoring

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/engine/base"
)

func TestDrillsKeepEachOthersFolders(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	first, removeFirst, err := TempStore(parent)
	must(t, err)
	must(t, os.Mkdir(first, 0o755))
	_, removeSecond, err := TempStore(parent)
	must(t, err)
	if info, err := os.Stat(filepath.Dir(first)); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the folder of a running drill: %v, %v", info, err)
	}
	must(t, errors.Join(removeFirst(), removeSecond()))
	if left, _ := os.ReadDir(parent); len(left) > 0 {
		t.Errorf("%v remain", left)
	}
}

func TestOnlyOneDrillOpensItsKeys(t *testing.T) {
	t.Parallel()
	o := base.Options{OpenKey: func(string, []byte) ([]byte, error) { return nil, base.ErrPassphrase }}
	own, err := WithEphemeralSeal(o)
	must(t, err)
	other, err := WithEphemeralSeal(o)
	must(t, err)
	secret := []byte("a secret key")
	file, err := own.SealKey(secret)
	must(t, err)
	if text, err := own.OpenKey("", file); !bytes.Equal(text, secret) || bytes.Contains(file, secret) {
		t.Errorf("the file %q opens as %q, %v", file, text, err)
	}
	if _, err := other.OpenKey("", file); !errors.Is(err, base.ErrPassphrase) {
		t.Errorf("another drill gets %v", err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
