//go:build linux

package keeper

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"graven/internal/storage/fsx"
)

// What can be asked for.
const (
	opOpen = iota + 1
	opLink
	opRename
	opRemove
	opMkdir
	opServing    // from now on requests are answered
	opEvict      // remove a sealed block; the second name is its permit
	opDispose    // remove a file of a disposed block
	opMayDispose // whether the operator allows that
)

// maxMessage is more than two names of a store have.
const maxMessage = 16 << 10

// Keeper looks after the folder of one store.
type Keeper struct {
	root    *os.Root
	seal    func(*os.File) error // makes a file immutable; nil: nobody can
	node    bool                 // the store is that of a cluster's node
	serving bool                 // requests are answered
	twice   map[uint64]bool      // inodes of sealed files that have a second name for a while
	begun   map[string]bool      // folders of log files in which one has begun since the last checkpoint
	full    map[string][]string  // log files that the next checkpoint makes immutable, of each such folder

	permitKey []byte // see [Permit]; empty: no block is evicted
	hearings  hearings
}

// Serve does what comes over a connection, until that ends. It works with the rights of the
// folder's owner if this process may take them; then the caller must have locked the goroutine to
// its thread, and never unlock it.
func Serve(conn *net.UnixConn, folder string) error { return ServeWith(conn, folder, Options{}) }

// ServeNode is [Serve] for the store of a cluster's node. It also lets the worker change the files
// in cluster/, and move a replica to aside/ and back.
func ServeNode(conn *net.UnixConn, folder string) error {
	return ServeWith(conn, folder, Options{Node: true})
}

// Options say what a keeper allows besides the rules of a store.
type Options struct {
	Node      bool   // see [ServeNode]
	PermitKey []byte // see [Permit]; empty: no block is evicted
	Judge     Judge  // nil: no block is disposed of
}

// ServeWith is [Serve] with options.
func ServeWith(conn *net.UnixConn, folder string, o Options) error {
	defer conn.Close()
	info, err := os.Stat(folder)
	if err != nil {
		return err
	}
	if err := become(info.Sys().(*syscall.Stat_t)); err != nil {
		return err
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer root.Close()
	k := &Keeper{root: root, node: o.Node, permitKey: o.PermitKey, twice: map[uint64]bool{}, begun: map[string]bool{}, full: map[string][]string{}}
	k.hearings = hearings{judge: o.Judge, verdicts: map[string]verdict{}}
	defer k.hearings.close()
	if canSeal(folder) {
		k.seal = func(f *os.File) error { return setImmutable(f, true) }
	}
	buf := make([]byte, maxMessage)
	for {
		n, err := conn.Read(buf)
		if err != nil || n == 0 {
			if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) { // the latter if an answer was not read
				err = nil
			}
			return err
		}
		f, err := k.do(buf[:n])
		if answer(conn, f, err) != nil {
			return nil // who has asked has gone
		}
	}
}

// answer sends the outcome, and the file, which it closes.
func answer(conn *net.UnixConn, f *os.File, err error) error {
	var rights []byte
	if f != nil {
		defer f.Close()
		rights = unix.UnixRights(int(f.Fd()))
	}
	_, _, err = conn.WriteMsgUnix(binary.BigEndian.AppendUint32(nil, uint32(number(err))), rights, nil)
	return err
}

// number is what the system calls an error.
func number(err error) syscall.Errno {
	var n syscall.Errno
	switch {
	case err == nil:
		return 0
	case errors.As(err, &n):
		return n
	case errors.Is(err, fs.ErrInvalid):
		return syscall.EINVAL
	}
	return syscall.EACCES // a name that leads out of the folder
}

func (k *Keeper) do(message []byte) (*os.File, error) {
	if len(message) < 9 {
		return nil, syscall.EINVAL
	}
	flag, perm := int(binary.BigEndian.Uint32(message[1:])), fs.FileMode(binary.BigEndian.Uint32(message[5:]))&0o777
	name, other, _ := strings.Cut(string(message[9:]), "\x00")
	if message[0] != opServing && isOfRemoval(name) {
		return k.doRemoval(message[0], name, other, flag, perm)
	}
	switch message[0] {
	case opOpen:
		return k.open(name, flag, perm)
	case opLink:
		return nil, k.link(name, other)
	case opRename:
		return nil, k.rename(name, other)
	case opRemove:
		if err := k.remove(name); !errors.Is(err, syscall.EPERM) {
			return nil, err
		}
		return nil, k.removePermitted(name)
	case opMkdir:
		return nil, k.mkdir(name, perm)
	case opEvict:
		return nil, k.evict(name, other)
	case opDispose:
		return nil, k.dispose(name)
	case opMayDispose:
		return nil, k.mayDispose()
	case opServing:
		return nil, k.serve(strings.Split(name, "/"))
	}
	return nil, syscall.ENOSYS
}

func (k *Keeper) placeOf(name string) (place, bool) {
	p, ok := placeOf(name, k.node)
	p.evicts = len(k.permitKey) > 0
	return p, ok
}

// mkdir makes a folder in a vault, or one of the store's own.
func (k *Keeper) mkdir(name string, perm fs.FileMode) error {
	p, ok := k.placeOf(name)
	if (!ok || p.top == spoolsName) && name != vaultsName && name != spoolsName && !(k.node && (name == clusterName || name == asideName)) {
		return syscall.EPERM
	}
	return k.root.Mkdir(name, perm)
}

// open opens a file that grows, or makes one.
func (k *Keeper) open(name string, flag int, perm fs.FileMode) (*os.File, error) {
	p, ok := k.placeOf(name)
	create := flag&os.O_CREATE != 0
	switch {
	case name == lockName:
	case !ok, !p.may(fsx.Append) && !(create && p.creatable()):
		return nil, syscall.EPERM
	case !create:
		if err := k.grows(name, p); err != nil {
			return nil, err
		}
	}
	flag = os.O_RDWR | syscall.O_NONBLOCK
	if create {
		flag |= os.O_CREATE | os.O_EXCL
	}
	f, err := k.root.OpenFile(name, flag, perm)
	if err == nil && create && isLog(p) {
		k.begun[path.Dir(name)] = true
	}
	return f, err
}

// grows refuses to open a file for writing that has another name, which may be a sealed one, and a
// log file behind which another one has begun.
func (k *Keeper) grows(name string, p place) error {
	info, err := k.root.Lstat(name)
	if err != nil {
		return err
	}
	if st := info.Sys().(*syscall.Stat_t); !info.Mode().IsRegular() || st.Nlink != 1 {
		return syscall.EPERM
	}
	if !isLog(p) || !k.serving { // a recovery may write again what the disk may lack
		return nil
	}
	logs, err := k.logs(path.Dir(name))
	if err == nil && len(logs) > 0 && logs[len(logs)-1] != path.Base(name) { // none: the owner has just taken it away
		return syscall.EPERM
	}
	return err
}

func isLog(p place) bool { return p.inVault() && strings.HasPrefix(p.rest, "log/log-") }

// logs are the names of the log files in a folder, the oldest first.
func (k *Keeper) logs(folder string) ([]string, error) {
	f, err := k.read(folder)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "log-") })
	slices.Sort(names)
	return names, err
}

// link gives a file that is finished its published name.
func (k *Keeper) link(old, new string) error {
	from, ok1 := k.placeOf(old)
	to, ok2 := k.placeOf(new)
	if !ok1 || !ok2 || !linkable(old, new, from, to) {
		return syscall.EPERM
	}
	if err := k.root.Link(old, new); err != nil || !to.sealed() {
		return err
	}
	k.sealNamed(new)
	return nil
}

// rename puts a finished file in the place of an older one, or gives a finished folder its name.
func (k *Keeper) rename(old, new string) error {
	from, ok1 := k.placeOf(old)
	to, ok2 := k.placeOf(new)
	switch {
	case !ok1 || !ok2:
		return syscall.EPERM
	case from.top != to.top:
		return k.moveReplica(old, new, from, to)
	case from.making && to.making && from.vault == to.vault, from.top == clusterName:
	case !from.temporary() || !becomes(old, new):
		return syscall.EPERM
	case !to.may(fsx.Replace) || k.serving && strings.HasPrefix(to.rest, privateKeys) && !k.mayReplaceKey(to):
		// Only a folder: it takes the place of nothing. And only where one may appear.
		info, err := k.root.Lstat(old)
		if err != nil {
			return err
		}
		if !info.IsDir() || to.rest != "" && !to.may(fsx.Publish) {
			return syscall.EPERM
		}
	}
	if err := k.root.Rename(old, new); err != nil || !k.serving || !to.inVault() {
		return err
	}
	switch to.rest {
	case "":
		k.planted(new)
	case "checkpoint":
		k.published(path.Join(vaultsName, to.vault, "log"))
	}
	return nil
}

// remove takes away what can be made again.
func (k *Keeper) remove(name string) error {
	p, ok := k.placeOf(name)
	if !ok || !p.removable() {
		return syscall.EPERM
	}
	info, err := k.root.Lstat(name)
	if err != nil {
		return err
	}
	if k.serving && p.inVault() && !p.temporary() && (strings.HasPrefix(p.rest, "tile/") || strings.HasPrefix(p.rest, "meta/keys/") && !k.mayRemoveKey(p)) {
		return syscall.EPERM
	}
	inode := info.Sys().(*syscall.Stat_t).Ino
	if !k.twice[inode] {
		return k.root.Remove(name)
	}
	f, err := k.read(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := k.root.Remove(name); err != nil {
		return err
	}
	delete(k.twice, inode)
	k.sealFile(f)
	return nil
}
