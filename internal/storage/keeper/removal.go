//go:build linux

package keeper

// A worker holds its vaults' signing keys, so no record can show that a removal is genuine. The operator allows each one
// with a file next to the store's folder, where the worker cannot write. Without that file the worker cannot write a
// tombstone either, which would make whoever opens the store later delete the vault.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"graven/internal/util/lazy"
)

// The folders of a store for the removal of vaults (docs/format.md §51.3).
const (
	removingName = "removing"
	removedName  = "removed"
)

// RemovalFile returns the file whose existence lets a worker delete a vault of the store in a folder.
func RemovalFile(folder, vault string) string {
	if absolute, err := filepath.Abs(folder); err == nil {
		folder = absolute
	}
	return filepath.Join(filepath.Dir(folder), ".remove-"+filepath.Base(folder)+"@"+vault)
}

func (k *Keeper) permits(vault string) bool {
	_, err := os.Lstat(RemovalFile(k.root.Name(), vault))
	return err == nil
}

// removalName matches the folder of a removal, the prefix of a temporary name, the vault, and a file in its tombstone.
var removalName = lazy.Regexp(`^(removing|removed)/(\.new-[0-9]+-)?([a-z0-9][a-z0-9._-]{0,62})(/[^/]+)?$`)

func isOfRemoval(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return top == removingName || top == removedName
}

// doRemoval changes a name under removing/ or removed/. A tombstone cannot change once it has its name.
func (k *Keeper) doRemoval(op byte, name, other string, flag int, perm fs.FileMode) (*os.File, error) {
	if op == opMkdir && (name == removingName || name == removedName) {
		return nil, k.root.Mkdir(name, perm)
	}
	m := removalName().FindStringSubmatch(name)
	if m == nil || !fs.ValidPath(name) {
		return nil, syscall.EPERM
	}
	top, temporary, vault, inside := m[1], m[2] != "", m[3], m[4] != ""
	switch {
	case op == opRemove && (temporary || top == removingName):
		return nil, k.root.Remove(name)
	case !temporary || !k.permits(vault):
	case op == opMkdir && !inside:
		return nil, k.root.Mkdir(name, perm)
	case op == opOpen && flag&os.O_CREATE != 0:
		return k.root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, perm)
	case op == opLink && inside && becomes(name, other):
		return nil, k.root.Link(name, other)
	case op == opRename && becomes(name, other):
		return nil, k.root.Rename(name, other)
	}
	return nil, syscall.EPERM
}

// removePermitted takes away any name in the folder of a vault whose removal the operator has allowed, and which has its
// tombstone.
func (k *Keeper) removePermitted(name string) error {
	p, ok := k.placeOf(name)
	if !ok || p.top != vaultsName || !vaultName.MatchString(p.vault) || !k.permits(p.vault) {
		return syscall.EPERM
	}
	if _, err := k.root.Lstat(removedName + "/" + p.vault); err != nil {
		return syscall.EPERM
	}
	info, err := k.root.Lstat(name)
	if err != nil {
		return err
	}
	if info.Mode().IsRegular() && k.seal != nil {
		f, err := k.read(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := setImmutable(f, false); err != nil {
			return err
		}
	}
	delete(k.twice, info.Sys().(*syscall.Stat_t).Ino)
	return k.root.Remove(name)
}

// explainRefusal adds to the refusal of a removal's first step what the operator must do.
func (n *Names) explainRefusal(name string, err error) error {
	if m := removalName().FindStringSubmatch(name); m != nil && number(err) == syscall.EPERM && n.Folder != "" {
		return fmt.Errorf("%w: a tenant's vault can be removed only after the operator has created the file %s on the server's machine", err, RemovalFile(n.Folder, m[3]))
	}
	return err
}
