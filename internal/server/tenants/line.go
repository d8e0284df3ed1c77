//go:build linux

package tenants

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// line joins the supervisor and a process that it has started. Each message is JSON, and may have
// open files beside it.
type line struct{ conn *net.UnixConn }

// lineFile is the number of the line's file in the process that was started.
const lineFile = 3

// maxFiles is how many files a message may have.
const maxFiles = 4

// socketpair makes two joined sockets on which messages stay whole.
func socketpair() (a, b *os.File, err error) { return socketpairOf(unix.SOCK_SEQPACKET) }

func socketpairOf(kind int) (a, b *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	return os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket"), nil
}

// connection turns a socket's file, which it closes, into a connection.
func connection(f *os.File) (*net.UnixConn, error) {
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	u, ok := c.(*net.UnixConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("%s is not a Unix socket", f.Name()), c.Close())
	}
	return u, nil
}

// sendWithin bounds how long somebody may take to read a message.
const sendWithin = 10 * time.Second

func (l line) send(message any, files ...*os.File) error {
	b, err := json.Marshal(message)
	if err != nil {
		return err
	}
	var fds []int
	for _, f := range files {
		fds = append(fds, int(f.Fd()))
	}
	if err := l.conn.SetWriteDeadline(time.Now().Add(sendWithin)); err != nil {
		return err
	}
	if len(files) == 0 { // a confined process can do only this
		_, err = l.conn.Write(b)
		return err
	}
	_, _, err = l.conn.WriteMsgUnix(b, unix.UnixRights(fds...), nil)
	return err
}

// receive waits for a message. [io.EOF]: the other end has gone.
func (l line) receive(message any) ([]*os.File, error) { return l.receiveUpTo(64<<10, message) }

// receiveUpTo is receive for messages of at most size bytes.
func (l line) receiveUpTo(size int, message any) ([]*os.File, error) {
	b, rights := make([]byte, size), make([]byte, unix.CmsgSpace(4*maxFiles))
	n, m, _, _, err := l.conn.ReadMsgUnix(b, rights)
	if err == nil && n == 0 {
		err = io.EOF
	}
	if err != nil {
		return nil, err
	}
	lists, err := unix.ParseSocketControlMessage(rights[:m])
	var files []*os.File
	for i := range lists {
		fds, err := unix.ParseUnixRights(&lists[i])
		if err != nil {
			return nil, err
		}
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "received"))
		}
	}
	return files, errors.Join(err, json.Unmarshal(b[:n], message))
}
