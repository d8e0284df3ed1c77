package vaulttest

import (
	"context"
	"errors"
	"testing"

	"graven/internal/backup"
	"graven/internal/base"
	"graven/internal/fsx"
)

// OtherVault is a vault with another id.
func OtherVault(t *testing.T) *Script {
	s := &Script{T: t, Host: ScriptHost(fsx.NewMem(), 9)}
	var err error
	if s.Store, err = Create(context.Background(), s.Host, base.CreateOptions{Genesis: Small}, ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	s.Grow(1)
	return s
}

func RewriteFile(t *testing.T, d fsx.Disk, name string, b []byte) {
	t.Helper()
	f, err := d.Open(name, fsx.ReadWrite)
	if err == nil {
		_, err = f.WriteAt(b, 0)
		err = errors.Join(err, f.Truncate(int64(len(b))), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func MustRestore(t *testing.T, from fsx.Disk) *fsx.Mem {
	t.Helper()
	d, err := Restored(backup.In(from), false)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
