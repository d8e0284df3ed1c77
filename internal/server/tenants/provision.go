//go:build linux

package tenants

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// Provision is what one run of a worker gets with the supervisor's credentials.
type Provision struct {
	// Contents become [Part.Contents]. Together they may have 32 KiB.
	Contents map[Setting][]byte
	// Relay serves a connection from [Part.DialRelay], and closes it. ctx ends when the worker has exited, so the worker
	// can use the relay while it shuts down. Several goroutines call it. It may be nil.
	Relay func(ctx context.Context, conn io.ReadWriteCloser)
	// PermitKey goes to the keeper, and never to the worker. With it, the keeper lets the worker evict each sealed block for
	// which Relay has issued a permit. If it is empty, no block can be evicted.
	PermitKey []byte
}

// permitKey is the entry of a keeper's [Part.Contents] that has [Provision.PermitKey].
const permitKey Setting = "permit-key"

const (
	relayNetwork = "relay"
	maxRelayed   = 40 // connections of one worker
)

// DialRelay returns a stream to [Provision.Relay]. It is safe for concurrent use.
func (p *Part) DialRelay(ctx context.Context) (io.ReadWriteCloser, error) {
	return p.control.dial(ctx, relayNetwork, "")
}

// workerRun is the supervisor's state for one run of a worker.
type workerRun struct {
	Provision
	entries, versions map[Setting]string

	ctx     context.Context
	cancel  func()
	slots   chan struct{}
	relayed sync.WaitGroup
}

// provide prepares a run. It comes before the process starts, because it may take longer than a heartbeat.
func (s *Supervisor) provide(ctx context.Context, tenant string) (r *workerRun, err error) {
	r = &workerRun{versions: s.versions(tenant), slots: make(chan struct{}, maxRelayed)} // first, so that no change is missed
	if r.entries, err = s.entries(tenant); err == nil && s.Provide != nil {
		r.Provision, err = s.Provide(ctx, tenant, r.entries)
	}
	if err != nil {
		return nil, err
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r, nil
}

// end cancels what the worker has left, and waits for it.
func (r *workerRun) end() {
	r.cancel()
	r.relayed.Wait()
}

// relay returns the worker's end of a new connection to the relay.
func (r *workerRun) relay(ctx context.Context) (net.Conn, error) {
	if r.Relay == nil {
		return nil, errors.New("the server has no archive or key backup")
	}
	select {
	case r.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, errors.New("this tenant has too many requests to its archive and key backup")
	}
	ours, theirs, err := newStream()
	if err != nil {
		<-r.slots
		return nil, err
	}
	r.relayed.Go(func() {
		r.Relay(r.ctx, ours)
		<-r.slots
	})
	return theirs, nil
}

func newStream() (a, b *net.UnixConn, err error) {
	first, second, err := socketpairOf(unix.SOCK_STREAM)
	if err != nil {
		return nil, nil, err
	}
	if a, err = connection(first); err != nil {
		return nil, nil, errors.Join(err, second.Close())
	}
	if b, err = connection(second); err != nil {
		return nil, nil, errors.Join(err, a.Close())
	}
	return a, b, nil
}
