//go:build linux

package tenants

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Each process has a second socket to the supervisor, its control line. The process sends heartbeats
// on it. A worker also uses it to ask for connections, which come back as open files.
//
// A worker cannot point such a socket anywhere else, because its seccomp filter refuses connect,
// sendto, sendmsg, setsockopt and bind.

// controlFile is the descriptor of the control line in a started process.
const controlFile = 4

// control is a message on a control line.
type control struct {
	ID      uint64 `json:",omitempty"` // pairs a request with its answer; 0 in a heartbeat
	Network string `json:",omitempty"`
	Address string `json:",omitempty"`
	Error   string `json:",omitempty"` // in an answer that has no file
}

const (
	maxControl  = 8 << 10          // the length of a message, in bytes
	maxAddress  = 300              // longer than any host name with its port
	maxDials    = 64               // connections that are being made for one worker at a time
	dialTimeout = 10 * time.Second // for one of them
)

// dialFunc makes a connection for a worker, or refuses it.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// serveControl reads a process's control line until it closes or carries something malformed. The
// heartbeats end then, so a process that is still running is replaced. dial may be nil.
func serveControl(l line, heard *atomic.Bool, dial dialFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	var dials sync.WaitGroup
	defer dials.Wait()
	defer cancel()
	slots := make(chan struct{}, maxDials)
	for {
		var m control
		files, err := l.receiveUpTo(maxControl, &m)
		closeAll(files)
		if err != nil {
			return
		}
		if m.ID == 0 {
			heard.Store(true)
			continue
		}
		select {
		case slots <- struct{}{}:
			dials.Go(func() {
				answer := control{ID: m.ID}
				f, err := dialFile(ctx, dial, m)
				<-slots
				if err != nil {
					answer.Error = err.Error()
				}
				if l.send(answer, given(f)...) != nil {
					_ = l.conn.Close() // the process does not read its answers
				}
				closeAll(given(f))
			})
		default:
			if l.send(control{ID: m.ID, Error: "too many connections are being made for this tenant; try again"}) != nil {
				return
			}
		}
	}
}

// dialFile makes the connection that a message asks for.
func dialFile(ctx context.Context, dial dialFunc, m control) (*os.File, error) {
	if dial == nil || len(m.Address) > maxAddress {
		return nil, errors.New("the supervisor does not make this connection")
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := dial(ctx, m.Network, m.Address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(interface{ File() (*os.File, error) }).File()
}

// controller is a started process's end of its control line.
type controller struct {
	line  line
	check atomic.Pointer[func()] // see [Part.Watch]
	gone  chan struct{}          // closed when the line has ended

	mu      sync.Mutex
	last    uint64                 // guarded by mu: the newest request
	waiting map[uint64]chan dialed // guarded by mu
}

// dialed is the answer to a request for a connection.
type dialed struct {
	file *os.File
	err  error
}

// newController serves a control line until it ends, which it does with the supervisor.
func newController(l line, beat time.Duration) *controller {
	c := &controller{line: l, gone: make(chan struct{}), waiting: map[uint64]chan dialed{}}
	go c.read()
	go c.beat(beat)
	return c
}

func (c *controller) beat(every time.Duration) {
	for {
		if check := c.check.Load(); check != nil {
			(*check)()
		}
		_ = c.line.send(control{}) // the next one may get through
		select {
		case <-c.gone:
			return
		case <-time.After(every):
		}
	}
}

func (c *controller) read() {
	defer close(c.gone)
	for {
		var m control
		files, err := c.line.receiveUpTo(maxControl, &m)
		if err != nil {
			return
		}
		answer := dialed{err: errors.New("the connection was lost on its way to the worker, which may have too many open files")}
		if m.Error != "" {
			answer.err = errors.New(m.Error)
		} else if len(files) == 1 {
			answer = dialed{file: files[0]}
		}
		c.mu.Lock()
		if to := c.waiting[m.ID]; to != nil {
			delete(c.waiting, m.ID)
			to <- answer
		} else {
			closeAll(files) // the caller has given up
		}
		c.mu.Unlock()
	}
}

func (c *controller) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if network == "unix" {
		address = "" // the supervisor knows the path
	}
	if len(address) > maxAddress {
		return nil, errors.New("the address is too long")
	}
	answers := make(chan dialed, 1)
	c.mu.Lock()
	c.last++
	id := c.last
	c.waiting[id] = answers
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.waiting, id)
		if len(answers) > 0 {
			closeAll(given((<-answers).file))
		}
	}()
	if err := c.line.send(control{ID: id, Network: network, Address: address}); err != nil {
		return nil, err
	}
	select {
	case answer := <-answers:
		if answer.err != nil {
			return nil, answer.err
		}
		defer answer.file.Close()
		return net.FileConn(answer.file)
	case <-c.gone:
		return nil, errors.New("the supervisor has exited")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// DialContext asks the supervisor for a connection, which a worker cannot make itself. The network
// "tcp" reaches the destinations that the operator allows, and "unix" reaches the tenant's signer.
// It is safe for concurrent use.
func (p *Part) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return p.control.dial(ctx, network, address)
}

// Watch runs check before each heartbeat from now on. If check blocks, as it does on a deadlocked
// mutex, the heartbeats stop and the supervisor replaces the process.
func (p *Part) Watch(check func()) { p.control.check.Store(&check) }
