//go:build sel4

package qemu

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"graven/internal/envelope/link"
	"graven/internal/envelope/wire"
	"graven/internal/testkit/proctest"
)

// channel is the test's own connection to the appliance, in place of a server.
type channel struct {
	*link.Run
	conn *net.UnixConn
}

func (m *machine) startEngine(t *testing.T) channel {
	t.Helper()
	conn := m.dial(t, "channel.sock")
	started, err := link.Start(conn, rand.Text())
	must(t, err)
	return channel{started, conn}
}

// openVault starts the engine, and waits until it has opened the vault.
func (m *machine) openVault(t *testing.T) channel {
	t.Helper()
	c := m.startEngine(t)
	_, reply, err := wire.Read(c)
	must(t, err)
	if _, ok := reply.(*wire.Data); !ok {
		t.Fatalf("the vault did not open: %v", reply)
	}
	return c
}

func send(t *testing.T, to io.Writer, bytes []byte) {
	t.Helper()
	_, err := to.Write(bytes)
	must(t, err)
}

// checkEnded requires the notice that the engine was stopped, with no answer before it.
func (c channel) checkEnded(t *testing.T, reason string) {
	t.Helper()
	answer := make([]byte, 64)
	n, err := c.Read(answer)
	if !errors.Is(err, link.ErrEnded) {
		t.Fatalf("got %q and the error %v, expected the end of the engine with %q", answer[:n], err, reason)
	}
	mentions(t, err.Error(), reason)
}

// awaitBacklog waits until unread bytes have arrived, and the socket takes no more.
func (c channel) awaitBacklog(t *testing.T) {
	raw, err := c.conn.SyscallConn()
	must(t, err)
	buffer, unread := make([]byte, wire.MaxPiece), 0
	proctest.Eventually(t, func() (err error) {
		before := unread
		time.Sleep(time.Second)
		must(t, raw.Control(func(fd uintptr) { unread, _, err = syscall.Recvfrom(int(fd), buffer, syscall.MSG_PEEK) }))
		if err == nil && unread != before {
			return fmt.Errorf("the backlog has grown to %d bytes", unread)
		}
		return err
	})
}

func TestBadClients(t *testing.T) {
	m := newMachine(t, productImage, "128M")
	m.boot(t)
	s := m.serve(t)
	must(t, s.put("large", escapes()))
	s.Kill()

	// After each client, the next server must get through. It is killed, so that its write depends on recovery.
	try := func(name string, misbehave func(*testing.T, channel)) {
		t.Run(name, func(t *testing.T) {
			c := m.openVault(t)
			misbehave(t, c)
			must(t, c.conn.Close())
			next := m.serve(t)
			next.checkAbsent(t, "unfinished")
			must(t, next.put(t.Name(), name))
		})
	}
	for _, row := range []struct{ name, bytes, reason string }{
		{"another protocol", "GET / HTTP/1.1\r\n\r\n", "more than 72 MiB"},
		{"unknown notice", "\xfehello\n", "an unknown notice"},
		{"unfinished notice", "\xfesta\xfe", "an unfinished notice"},
		{"empty frame", "\x00\x00\x00\x00", "malformed message"},
		{"unknown version", "\x00\x00\x00\x06\x09\x05\x00\x00\x00\x01", "unknown message version"},
		{"missing fields", "\x00\x00\x00\x06\x01\x02\x00\x00\x00\x01", "malformed message"},
	} {
		try(row.name, func(t *testing.T, c channel) {
			send(t, c.conn, []byte(row.bytes))
			c.checkEnded(t, row.reason)
		})
	}

	frame := wire.Append(nil, 1, &wire.Commit{Ops: []wire.Op{{Key: []byte("unfinished"), Value: make([]byte, 1<<20)}}})
	try("leaves within a frame", func(t *testing.T, c channel) { send(t, c, frame[:len(frame)-1]) })
	try("leaves within an escape", func(t *testing.T, c channel) {
		send(t, c, frame[:len(frame)-1])
		send(t, c.conn, []byte{0xfe})
	})
	try("leaves a reply unread", func(t *testing.T, c channel) {
		send(t, c, wire.Append(nil, 1, &wire.Get{Key: []byte("large"), At: wire.Newest, Length: wire.MaxPiece}))
		c.awaitBacklog(t)
	})
	m.audit(t, m.serve(t))
}
