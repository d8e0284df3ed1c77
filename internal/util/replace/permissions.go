package replace

import (
	"fmt"
	"io/fs"
	"os"

	"graven/internal/util/platform"
	"graven/internal/util/private"
)

// Narrow returns the permission bits for a file that should have want and replaces one that has old.
// It never adds a read or write bit. It adds execute bits only if no other bit had to be withheld,
// and only for those who may read the file, since they could already run a copy of it.
func Narrow(want, old fs.FileMode) fs.FileMode {
	want, old = want.Perm(), old.Perm()
	if runnable := (old & 0o444) >> 2; want&^(old|runnable) == 0 {
		return want
	}
	return want & old
}

// setPermissions gives f its final permissions and returns them. old is the file at oldPath that f
// will replace, or nil.
func setPermissions(f *os.File, old fs.FileInfo, oldPath string, want *fs.FileMode) (fs.FileMode, error) {
	var mode fs.FileMode
	// A disk without permissions, such as FAT, refuses or ignores these calls. What counts is the
	// mode that the file has afterwards.
	switch {
	case old != nil:
		mode = old.Mode().Perm()
		if want != nil {
			mode = Narrow(*want, mode)
		}
		mode &= inherit(f, old, oldPath)
		_ = f.Chmod(mode)
	case want != nil:
		_ = f.Chmod(want.Perm())
	}
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	got := info.Mode().Perm()
	if old != nil && got&^(mode|old.Mode().Perm()) != 0 {
		return 0, fmt.Errorf("%s has the mode %04o, and the disk would give its replacement %04o; remove the file first if that is acceptable", oldPath, old.Mode().Perm(), got)
	}
	return got, nil
}

// inherit gives f the owner, group and access control list of old. It returns the permission bits
// that are safe to set, given what it could carry over.
func inherit(f *os.File, old fs.FileInfo, oldPath string) fs.FileMode {
	const ownerOnly = 0o700
	if private.CopyAccessList(f, oldPath) == nil { // Windows, where the list is all that counts
		return fs.ModePerm
	}
	uid, gid, ok := platform.Owner(old)
	if !ok {
		return ownerOnly
	}
	if f.Chown(uid, gid) != nil {
		_ = f.Chown(-1, gid) // the result is checked below
	}
	info, err := f.Stat()
	if err != nil {
		return ownerOnly
	}
	_, group, _ := platform.Owner(info)
	sameGroup := group == gid
	acl, err := readACL(oldPath)
	if err != nil || acl != nil && !sameGroup || writeACL(f, acl) != nil {
		return ownerOnly
	}
	if sameGroup {
		return fs.ModePerm
	}
	return withoutGroup(old.Mode())
}

// withoutGroup returns the bits of mode that are safe under another group. Users move between the
// classes "group" and "others", so each class gets only what both had.
func withoutGroup(mode fs.FileMode) fs.FileMode {
	both := mode & (mode >> 3) & 0o7
	return 0o700 | both<<3 | both
}
