//go:build linux

package keeper

import (
	"io/fs"
	"path"
	"syscall"
)

// moveReplica retires a vault's folder to aside/NAME-N, or puts one back under its own name. Its
// sealed files stay out of the worker's reach in both places. They would not in a temporary folder,
// which can be emptied, so no published folder ever gets a temporary name.
func (k *Keeper) moveReplica(old, new string, from, to place) error {
	live, retired := from, to
	if from.top == asideName {
		live, retired = to, from
	}
	if live.top != vaultsName || retired.top != asideName || live.rest != "" || retired.rest != "" || asideVault().FindStringSubmatch(retired.vault)[1] != live.vault {
		return syscall.EPERM
	}
	if _, err := k.root.Lstat(new); err == nil {
		return &fs.PathError{Op: "rename", Path: new, Err: syscall.EEXIST}
	}
	if err := k.root.Rename(old, new); err != nil {
		return err
	}
	logs := path.Join(vaultsName, live.vault, "log")
	delete(k.full, logs) // the names would be those of the next replica's files
	delete(k.begun, logs)
	if k.serving && to.top == vaultsName {
		k.planted(new)
	}
	return nil
}

// planted seals what a vault has brought with it, when its folder appears while requests are served.
// Its full log files follow with its next checkpoints, as in any vault.
func (k *Keeper) planted(folder string) {
	if k.seal != nil {
		k.sealBlocks(folder)
		k.begun[path.Join(folder, "log")] = true
	}
}
