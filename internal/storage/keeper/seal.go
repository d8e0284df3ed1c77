//go:build linux

package keeper

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// become takes the rights of a folder's owner, for this thread alone, if they are another one's.
// What it makes is his, and what he may not do it cannot.
func become(owner *syscall.Stat_t) error {
	if os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	// Not those of package syscall: they change all threads.
	if _, _, err := unix.RawSyscall(unix.SYS_SETGROUPS, 0, 0, 0); err != 0 {
		return os.NewSyscallError("setgroups", err)
	}
	for _, call := range [][2]uintptr{{unix.SYS_SETFSGID, uintptr(owner.Gid)}, {unix.SYS_SETFSUID, uintptr(owner.Uid)}} {
		_, _, _ = unix.RawSyscall(call[0], call[1], 0, 0)                             // it returns what was before,
		if now, _, _ := unix.RawSyscall(call[0], ^uintptr(0), 0, 0); now != call[1] { // and who asks for nobody changes nothing
			return os.NewSyscallError("setfsuid", syscall.EPERM)
		}
	}
	return nil
}

// setImmutable makes an open file immutable or undoes that, with the rights that this process has and the thread of
// the caller may have given away.
func setImmutable(f *os.File, on bool) error {
	done := make(chan error)
	go func() {
		flags, err := unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
		if err == nil && (flags&unix.STATX_ATTR_IMMUTABLE != 0) != on { // the same bit, FS_IMMUTABLE_FL
			err = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags^unix.STATX_ATTR_IMMUTABLE)
		}
		done <- err
	}()
	return <-done
}

// canSeal tries it with a file that has no name and goes when it is closed.
func canSeal(folder string) bool {
	f, err := os.OpenFile(folder, unix.O_TMPFILE|os.O_RDWR, 0o600)
	if err != nil {
		return false
	}
	defer f.Close()
	if err := setImmutable(f, true); err != nil {
		return false
	}
	_, err = f.Write([]byte{0})
	return err != nil
}

// serve begins when the store is open: what an open mends needs no more mending. It returns EPERM
// if sealed files cannot be made immutable here.
func (k *Keeper) serve(unopened []string) error {
	k.serving = true
	if k.seal == nil {
		return syscall.EPERM
	}
	vaults, err := fs.ReadDir(k.root.FS(), vaultsName)
	for _, v := range vaults {
		if !vaultName.MatchString(v.Name()) {
			continue // an unfinished copy must stay removable
		}
		folder := path.Join(vaultsName, v.Name())
		if !slices.Contains(unopened, v.Name()) {
			logs, _ := k.logs(folder + "/log") // none in what is no vault
			k.sealLogs(folder+"/log", logs[:max(0, len(logs)-1)])
		}
		k.sealBlocks(folder)
	}
	return err
}

// sealBlocks makes the sealed blocks in a vault's folder immutable.
func (k *Keeper) sealBlocks(folder string) {
	for _, sealed := range []string{"/blocks/sealed", "/blocks/healed"} {
		_ = fs.WalkDir(k.root.FS(), folder+sealed, func(name string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				k.sealNamed(name)
			}
			return nil
		})
	}
}

// sealLogs makes log files immutable.
func (k *Keeper) sealLogs(folder string, names []string) {
	for _, name := range names {
		k.sealNamed(path.Join(folder, name))
	}
}

// published follows a checkpoint of the vault to which a folder of log files belongs. What the
// checkpoint before it covered the write-ahead log has let go, but for its last file, which holds
// less than two log files do; a recovery writes nothing older again.
func (k *Keeper) published(folder string) {
	k.sealLogs(folder, k.full[folder])
	delete(k.full, folder)
	if k.begun[folder] {
		delete(k.begun, folder)
		logs, _ := k.logs(folder) // what cannot be listed comes again at the next start
		k.full[folder] = logs[:max(0, len(logs)-2)]
	}
}

// read opens a file for reading, and waits for nobody: the owner may have put a pipe there.
func (k *Keeper) read(name string) (*os.File, error) {
	return k.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// sealNamed is sealFile of a file by its name.
func (k *Keeper) sealNamed(name string) {
	if f, err := k.read(name); err == nil { // else it is gone, or comes again at the next start
		defer f.Close()
		k.sealFile(f)
	}
}

// sealFile makes a file immutable. One with a second name, which somebody is about to remove, waits for that.
func (k *Keeper) sealFile(f *os.File) {
	info, err := f.Stat()
	if k.seal == nil || err != nil {
		return
	}
	st := info.Sys().(*syscall.Stat_t)
	if st.Nlink == 1 {
		_ = k.seal(f) // what fails comes again at the next start
		return
	}
	k.twice[st.Ino] = true
}
