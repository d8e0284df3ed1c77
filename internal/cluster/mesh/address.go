package mesh

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// headStart is how long a peer's address is tried alone, before its former address is tried too.
const headStart = 250 * time.Millisecond

// connect connects to the peer at its address, or else at its former one. So a mistyped address
// does not cut off a peer that still runs where it was.
func (p *peer) connect() (*link, error) {
	if p.former == "" || p.former == p.address {
		return p.connectTo(p.ctx, p.address)
	}
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	failed, spare := make(chan struct{}), make(chan *link, 1)
	go func() {
		wait := time.NewTimer(headStart)
		defer wait.Stop()
		select {
		case <-wait.C:
		case <-failed:
		case <-ctx.Done():
		}
		l, err := p.connectTo(ctx, p.former)
		if err == nil {
			cancel()
		}
		spare <- l
	}()
	l, err := p.connectTo(ctx, p.address)
	if err == nil {
		cancel()
	}
	close(failed)
	switch other := <-spare; {
	case other == nil:
	case err != nil:
		return other, nil
	default:
		other.close()
	}
	return l, err
}

// ErrWrongPeer says that something other than the expected node listens at an address.
var ErrWrongPeer = errors.New("another node or program listens there")

// Probe reports whether a node, which may be this one, shows its certificate at to.Address. It
// returns ErrWrongPeer if something else answers, and another error if nothing does.
func (m *Mesh) Probe(ctx context.Context, to Peer) error {
	raw, err := m.o.Dial(ctx, "tcp", to.Address)
	if err != nil {
		return err
	}
	defer raw.Close()
	config, other := m.credentials().client(to), false
	verify := config.VerifyConnection
	config.VerifyConnection = func(s tls.ConnectionState) error {
		err := verify(s)
		other = err != nil
		return err
	}
	err = tls.Client(raw, config).HandshakeContext(ctx)
	if other || errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError)) {
		return fmt.Errorf("%w: %w", ErrWrongPeer, err)
	}
	return err
}
