package wire

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql/sqlstate"
)

// A message is a letter that says what it is, its length in four bytes that count themselves, and what it has to say.
// The first one of a client has no letter.

// A message may have so many bytes; before it is known who sends it, so few.
const (
	maxMessage  = 64 << 20
	maxGreeting = 48 << 10 // an ID token of 32 KiB, which a gateway forwards among the startup parameters
)

// errGone: the client has hung up, or can be understood no more.
var errGone = io.ErrUnexpectedEOF

// malformed is about a message whose length is known, so that the next one can be read.
func malformed(kind byte, err error) error {
	return sqlstate.New(sqlstate.ProtocolViolation, "a malformed message of type %q: %v", string(rune(kind)), err)
}

// body reads what stands behind a length of size bytes. There is only memory for what has come.
func (c *conn) body(size uint32, most int) ([]byte, error) {
	n := int64(size) - 4
	if n < 0 || n > int64(most) {
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "invalid message length %d; the maximum is %d", int32(size), most+4)
	}
	if n <= maxGreeting {
		b := make([]byte, n)
		_, err := io.ReadFull(c.in, b)
		return b, err
	}
	var b bytes.Buffer
	for int64(b.Len()) < n {
		if _, err := io.CopyN(&b, c.in, min(n-int64(b.Len()), 1<<20)); err != nil {
			return nil, err
		}
		if err := c.count(c.kept + b.Len()); err != nil { // until the next message is read
			return nil, err
		}
	}
	return b.Bytes(), nil
}

// first reads the message that a client begins with.
func (c *conn) first() (pgproto3.FrontendMessage, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return nil, errGone
	}
	b, err := c.body(binary.BigEndian.Uint32(head[:]), maxGreeting)
	if err != nil {
		return nil, err
	}
	if len(b) < 4 {
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "invalid startup message length: %d bytes", len(b))
	}
	var m pgproto3.FrontendMessage
	switch code := binary.BigEndian.Uint32(b); code {
	case pgproto3.ProtocolVersion30, pgproto3.ProtocolVersion32:
		m = &pgproto3.StartupMessage{}
	case 1234<<16 | 5678:
		m = &pgproto3.CancelRequest{}
	case 1234<<16 | 5679:
		m = &pgproto3.SSLRequest{}
	case 1234<<16 | 5680:
		m = &pgproto3.GSSEncRequest{}
	default:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "unsupported frontend protocol %d.%d: server supports 3.0 and 3.2", code>>16, code&0xffff)
	}
	if err := m.Decode(b); err != nil {
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "malformed startup message: %v", err)
	}
	return m, nil
}

// answer reads what a client says to show who he is.
func (c *conn) answer(m pgproto3.FrontendMessage) error {
	kind, b, err := c.read(maxGreeting)
	if err != nil {
		return err
	}
	if kind != 'p' {
		return sqlstate.New(sqlstate.ProtocolViolation, "expected a password response, got message type %q", string(rune(kind)))
	}
	if err := m.Decode(b); err != nil {
		return malformed(kind, err)
	}
	return nil
}

func (c *conn) read(most int) (kind byte, b []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return 0, nil, errGone
	}
	b, err = c.body(binary.BigEndian.Uint32(head[1:]), most)
	return head[0], b, err
}

// bad stands for a message that says nothing. There is an error for it, and the connection goes on.
type bad struct {
	pgproto3.FrontendMessage
	kind byte
	err  error
}

// receive reads the next message of a client who is known.
func (c *conn) receive() (pgproto3.FrontendMessage, error) {
	if err := c.expiry(); err != nil {
		c.lost = true
		return nil, err
	}
	if m := c.next; m != nil {
		c.next = nil
		return m, nil
	}
	if err := c.count(c.kept); err != nil { // mostly less than before
		return nil, err
	}
	kind, b, err := c.read(maxMessage)
	if err != nil {
		c.lost = true
		return nil, cmp.Or(c.expiry(), err)
	}
	var m pgproto3.FrontendMessage
	switch kind {
	case 'B':
		m = &pgproto3.Bind{}
	case 'C':
		m = &pgproto3.Close{}
	case 'c':
		m = &pgproto3.CopyDone{}
	case 'D':
		m = &pgproto3.Describe{}
	case 'd':
		m = &pgproto3.CopyData{}
	case 'E':
		m = &pgproto3.Execute{}
	case 'F':
		m = &pgproto3.FunctionCall{}
	case 'f':
		m = &pgproto3.CopyFail{}
	case 'H':
		m = &pgproto3.Flush{}
	case 'P':
		m = &pgproto3.Parse{}
	case 'Q':
		m = &pgproto3.Query{}
	case 'S':
		m = &pgproto3.Sync{}
	case 'X':
		m = &pgproto3.Terminate{}
	default:
		c.lost = true
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "invalid frontend message type %d", kind)
	}
	if err := m.Decode(b); err != nil {
		return &bad{kind: kind, err: malformed(kind, err)}, nil
	}
	return m, nil
}

// watchAfter is how long a statement runs before anybody looks whether its client is still there.
const watchAfter = time.Second

// early is what a client has sent while a statement ran: that it is read is the only way to see that he has gone.
type early struct {
	c    *conn
	text bytes.Buffer
}

// Read implements [io.Reader].
func (e *early) Read(p []byte) (int, error) {
	if e.text.Len() == 0 {
		return e.c.raw.Read(p)
	}
	n, err := e.text.Read(p)
	if e.text.Len() == 0 {
		e.text = bytes.Buffer{} // its memory goes too
	}
	return n, errors.Join(err, e.c.server.hold(e.c, -n))
}

// listen reads until the client goes, or the deadline for reading has come: then the error is nil. It stops reading
// when it holds limit bytes, or all the memory that the user may have, so that the client has to wait. From then on
// it probes the connection, until ended is closed.
func (e *early) listen(limit int, ended <-chan struct{}) error {
	b := make([]byte, 16<<10)
	for e.text.Len() < limit && e.c.server.hold(e.c, len(b)) == nil {
		n, err := e.c.raw.Read(b)
		e.text.Write(b[:n])
		_ = e.c.server.hold(e.c, n-len(b)) // giving back never fails
		var late net.Error
		if errors.As(err, &late) && late.Timeout() {
			return nil
		}
		if err != nil {
			return err
		}
	}
	for {
		if err := probe(e.c.raw); err != nil {
			return err
		}
		select {
		case <-ended:
			return nil
		case <-time.After(watchAfter):
		}
	}
}

// probe returns an error if the operating system knows that a connection is broken. A write of no bytes sends
// nothing, but fails after a reset, and after TCP's keepalive has got no answer.
func probe(c net.Conn) error {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	switch c.LocalAddr().(type) {
	case *net.TCPAddr, *net.UnixAddr:
		_, err := c.Write(nil)
		return err
	}
	return nil // on other connections, an empty write may wait for a reader
}

// hear begins to read from the connection as it is now.
func (c *conn) hear() {
	c.early = &early{c: c}
	c.in = bufio.NewReaderSize(c.early, 8<<10)
}

// watched calls stop if the client hangs up, until end is called. Nothing may be read meanwhile.
// At most about limit bytes are read ahead.
func (c *conn) watched(stop func(), limit int) (end func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	watch := time.AfterFunc(watchAfter, func() {
		defer close(done)
		if err := c.early.listen(limit, ended); err != nil {
			stop()
		}
	})
	return func() {
		if !watch.Stop() {
			close(ended)
			_ = c.raw.SetReadDeadline(time.Unix(1, 0))
			<-done
			_ = c.raw.SetReadDeadline(time.Time{})
		}
	}
}
