package admin

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven"
	"graven/cmd/graven/internal/cli"
)

func TestDrillsKeepEachOthersFolders(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	first, removeFirst, err := makeDrillStore(parent)
	cli.Must(err)
	cli.Must(os.Mkdir(first, 0o755))
	_, removeSecond, err := makeDrillStore(parent)
	cli.Must(err)
	if info, err := os.Stat(filepath.Dir(first)); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the folder of a running drill: %v, %v", info, err)
	}
	cli.Must(errors.Join(removeFirst(), removeSecond()))
	if left, _ := os.ReadDir(parent); len(left) > 0 {
		t.Errorf("%v remain", left)
	}
}

func TestOnlyOneDrillOpensItsKeys(t *testing.T) {
	t.Parallel()
	o := graven.Options{OpenKey: func(string, []byte) ([]byte, error) { return nil, graven.ErrPassphrase }}
	own, err := withEphemeralSeal(o)
	cli.Must(err)
	other, err := withEphemeralSeal(o)
	cli.Must(err)
	secret := []byte("a secret key")
	file, err := own.SealKey(secret)
	cli.Must(err)
	if text, err := own.OpenKey("", file); !bytes.Equal(text, secret) || bytes.Contains(file, secret) {
		t.Errorf("the file %q opens as %q, %v", file, text, err)
	}
	if _, err := other.OpenKey("", file); !errors.Is(err, graven.ErrPassphrase) {
		t.Errorf("another drill gets %v", err)
	}
}
