//go:build !windows

package private

import (
	"errors"
	"io/fs"
	"os"
)

func exposed(_ string, info fs.FileInfo) fs.FileMode {
	const group, everyone = 0o070, 0o007
	bits := info.Mode().Perm() & (group | everyone)
	if bits&group != 0 {
		if gid, ok, _ := TrustedGroup(); ok && belongsTo(info, gid) { // an invalid value trusts no group
			bits &^= group
		}
	}
	return bits
}

func create(dir Dir, name string) (*os.File, error) {
	return dir.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

func createTemp(dir, pattern string) (*os.File, error) { return os.CreateTemp(dir, pattern) }

func mkdir(dir Dir, name string) error { return dir.Mkdir(name, 0o700) }

func copyAccessList(*os.File, string) error { return errors.ErrUnsupported }
