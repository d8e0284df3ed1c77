//go:build linux

package keeper

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Names asks a keeper to change what a store's folder holds. It is safe for concurrent use; one
// request is under way at a time. Errors are like those of an [os.Root]: [syscall.EPERM] is what
// the keeper's rules refuse.
type Names struct {
	// Folder is that of the store, for advice in errors. It may be set before the first request.
	Folder string

	mu   sync.Mutex
	conn *net.UnixConn
	buf  []byte
	err  error // the connection's; nothing goes any more

	permit func(hash string) (string, error) // see UsePermits
}

// Ask returns names behind a connection to a keeper, which it takes over.
func Ask(conn *net.UnixConn) *Names { return &Names{conn: conn, buf: make([]byte, 4)} }

// Close lets the keeper go.
func (n *Names) Close() error { return n.conn.Close() }

// OpenFile opens a file for reading and writing.
func (n *Names) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := n.ask(opOpen, uint32(flag), perm, name, "")
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: n.explainRefusal(name, err)}
	}
	return f, nil
}

// Link gives a file a second name.
func (n *Names) Link(old, new string) error {
	if _, err := n.ask(opLink, 0, 0, old, new); err != nil {
		return &os.LinkError{Op: "link", Old: old, New: new, Err: err}
	}
	return nil
}

// Rename moves a file or folder.
func (n *Names) Rename(old, new string) error {
	if _, err := n.ask(opRename, 0, 0, old, new); err != nil {
		return &os.LinkError{Op: "rename", Old: old, New: new, Err: err}
	}
	return nil
}

// Remove takes away a name.
func (n *Names) Remove(name string) error {
	_, err := n.ask(opRemove, 0, 0, name, "")
	if err = n.removeRefused(name, err); err != nil {
		return &fs.PathError{Op: "remove", Path: name, Err: err}
	}
	return nil
}

// Mkdir makes a folder.
func (n *Names) Mkdir(name string, perm fs.FileMode) error {
	if _, err := n.ask(opMkdir, 0, perm, name, ""); err != nil {
		return &fs.PathError{Op: "mkdir", Path: name, Err: err}
	}
	return nil
}

// Serving tells the keeper that the store is open, and that requests are answered from now on. It
// allows less then. sealed: files that are sealed become immutable. The log files of
// the unopened vaults do not yet, because their recovery may have to complete them.
func (n *Names) Serving(unopened ...string) (sealed bool, err error) {
	_, err = n.ask(opServing, 0, 0, strings.Join(unopened, "/"), "")
	if errors.Is(err, syscall.EPERM) {
		return false, nil
	}
	return err == nil, err
}

// ask sends a request and reads the answer.
func (n *Names) ask(op byte, flag uint32, perm fs.FileMode, name, other string) (*os.File, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	message := binary.BigEndian.AppendUint32([]byte{op}, flag)
	message = binary.BigEndian.AppendUint32(message, uint32(perm))
	message = append(append(append(message, name...), 0), other...)
	rights := make([]byte, unix.CmsgSpace(4))
	if _, err := n.conn.Write(message); err != nil {
		n.err = err
		return nil, err
	}
	size, m, _, _, err := n.conn.ReadMsgUnix(n.buf, rights)
	if err == nil && size != len(n.buf) {
		err = errors.New("the keeper process of this store has exited")
	}
	if err != nil {
		n.err = err
		return nil, err
	}
	if no := syscall.Errno(binary.BigEndian.Uint32(n.buf)); no != 0 {
		return nil, no
	}
	if m == 0 {
		return nil, nil
	}
	list, err := unix.ParseSocketControlMessage(rights[:m])
	if err != nil {
		return nil, err
	}
	fds, err := unix.ParseUnixRights(&list[0])
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fds[0]), name), nil
}
