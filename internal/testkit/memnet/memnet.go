// Package memnet connects servers and clients in memory, so that they can run in a testing/synctest bubble. A goroutine
// that waits on a real socket stops the bubble's clock. With these connections, time advances exactly when both sides are
// idle, so a test of timeouts gives the same result on a busy machine.
//
//	network := new(memnet.Network)
//	go server.Serve(network.Listen())
//	client := &http.Client{Transport: &http.Transport{DialContext: network.Dial}}
package memnet

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
)

// Network is a set of listeners. The zero value is ready, and is safe for concurrent use.
type Network struct {
	ports     atomic.Int32
	listeners sync.Map // address → *listener
}

type listener struct {
	address net.Addr
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Listen returns a listener with a new address, which only this network's Dial reaches.
func (n *Network) Listen() net.Listener {
	return n.ListenAt(fmt.Sprint("memnet.invalid:", n.ports.Add(1)))
}

// ListenAt returns a listener that replaces any other at its address.
func (n *Network) ListenAt(at string) net.Listener {
	l := &listener{address: address(at), conns: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners.Store(at, l)
	return l
}

type address string

func (address) Network() string  { return "memory" }
func (a address) String() string { return string(a) }

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Dial connects to a listener. The connection supports deadlines. Its goroutines end when both sides have closed it.
func (n *Network) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	found, ok := n.listeners.Load(address)
	if !ok {
		return nil, fmt.Errorf("memnet: no listener at %s", address)
	}
	l := found.(*listener)
	client, near := net.Pipe()
	server, far := net.Pipe()
	select {
	case l.conns <- server:
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	go carry(far, near)
	go carry(near, far)
	return client, nil
}

// carry copies one direction through a buffer of at most 1 MiB, as a socket does. Without a buffer, two sides that
// write at once would block each other.
func carry(to, from net.Conn) {
	queue := make(chan []byte, 64)
	go func() {
		defer to.Close()
		for b := range queue {
			_, _ = to.Write(b) // after an error, the queue must still be drained
		}
	}()
	defer close(queue)
	for b := make([]byte, 16<<10); ; {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		queue <- bytes.Clone(b[:n])
	}
}
