package vaultdir

import (
	"bytes"
	"path"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// The open that comes before a check makes derived files again, as every open does. It
// says so of those that it misses. Of index, state and tiles it does not know what there
// was: so the check looks before, and says what has become of them.

// MaxSetAside bounds what is read of a derived file, and kept if it is replaced.
const MaxSetAside = 16 << 20

// ReplaceDerived makes a derived file again. What stood in its place and could be
// read is set aside: how it came there may be worth knowing.
func ReplaceDerived(dir fsx.Dir, name string, old, text []byte) error {
	if err := SetAside(dir, path.Base(name), old); err != nil {
		return err
	}
	return dir.Replace(name, text)
}

// CutFolder has what was taken out of a vault, and may be the last copy.
const CutFolder = "meta/host/cut"

// SetAside keeps bytes that a recovery removed, for a person to look at. The
// name is their hash: cutting the same twice keeps them once.
func SetAside(dir fsx.Dir, what string, b []byte) error {
	if len(bytes.Trim(b, "\x00")) == 0 {
		return nil
	}
	name := CutFolder + "/" + what + "-" + record.IDOf(b).Hex()[:16]
	if exists, err := dir.Exists(name); err != nil || exists {
		return err
	}
	return dir.PublishBytes(name, b)
}
