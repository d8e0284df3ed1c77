// Package guest is the program that runs inside the envelope: it serves the requests of package
// wire from one vault. Package guest/wasm connects it to the imports of a WebAssembly module.
//
// Reads are answered at once, and see every commit that was answered before. Commits are collected
// into groups, which share a sync and a signature; see groups.go.
//
// The guest has one thread, and an ordinary call to the host stops all its goroutines. So it waits for
// requests only when no goroutine can run, and then only briefly, so that timers fire. Syncs and
// signatures run in the background if there is other work; see [Calls].
//
// Invariants:
//   - All that the guest can reach is in its [Host]. It never has a signing key.
//   - Every request gets exactly one reply, unless [Serve] returns an error.
package guest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/envelope/wire"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// Host is what the guest is given.
type Host struct {
	Disk   fsx.Disk
	Now    func() time.Time
	After  func(time.Duration) <-chan time.Time
	Rand   io.Reader
	Logger *slog.Logger

	// Receive returns the next batch of requests, or nothing if none arrives in time.
	Receive func(wait time.Duration) []byte
	// Send passes on whole frames of replies. It does not keep them.
	Send func(replies []byte)
	// Sign answers the frame of a [wire.Sign].
	Sign func(request []byte) (reply []byte)
	// Calls is what Disk and Sign use for slow calls. It is nil where calls do not stop other goroutines.
	Calls *Calls
	// Busy reports whether other goroutines are ready to run.
	Busy func() bool
	// Limit is told how much memory the guest has, in bytes.
	Limit func(memory int64)
}

const (
	// idleWait is the longest that a timer of the vault fires late.
	idleWait = 100 * time.Millisecond
	// sendBytes is how many bytes of replies are collected before they are sent.
	sendBytes = 256 << 10
)

type server struct {
	Host
	groups
	store *store.Store
	vault *vault.Vault
	out   []byte  // replies that were not sent yet
	stop  *uint32 // the id of the request to stop, once it has come
}

// Serve answers requests until a [wire.Stop]. It fails if a batch is malformed.
func Serve(h Host) error {
	s := &server{Host: h}
	s.work, s.events = make(chan *group), make(chan struct{}, 1)
	defer s.workers.Wait()
	defer close(s.work)
	h.Calls.start(s.callBegan)
	for s.stop == nil || len(s.running)+len(s.backlog) > 0 {
		if err := s.step(); err != nil {
			return errors.Join(err, s.close())
		}
	}
	s.reply(*s.stop, orFailure(&wire.Data{}, s.close()))
	s.flush()
	return nil
}

// step does the next thing that is due, or lets other goroutines run, or waits.
func (s *server) step() error {
	s.Calls.allow(len(s.running) == 0 || !s.running[0].alone)
	if ended, err := s.finish(); ended {
		return err
	}
	s.flush()
	wait := s.admit()
	switch s.Calls.resume(); {
	case wait == 0:
		return nil
	case len(s.running) > 0 && !s.Calls.pending():
		<-s.events
		return nil
	case s.Busy():
		wait = 0
	}
	had := len(s.backlog) + len(s.out)
	err := s.receive(wait)
	if had == len(s.backlog)+len(s.out) {
		runtime.Gosched()
	}
	return err
}

// receive takes a batch, if one arrives in time. It answers all but commits and a stop.
func (s *server) receive(wait time.Duration) error {
	for batch := s.Receive(wait); len(batch) > 0; {
		if s.stop != nil {
			return fmt.Errorf("%w: requests follow a stop", wire.ErrMalformed)
		}
		id, m, rest, err := wire.Cut(batch)
		switch batch = rest; m := m.(type) {
		case nil:
			return err
		case *wire.Stop:
			s.stop = new(id)
		case *wire.Commit:
			s.backlog = append(s.backlog, &commit{id: id, request: m})
		default:
			s.Calls.allow(false)
			s.reply(id, orFailure(s.answer(m)))
		}
	}
	return nil
}

func (s *server) reply(id uint32, m wire.Message) {
	if s.out = wire.Append(s.out, id, m); len(s.out) >= sendBytes {
		s.flush()
	}
}

func (s *server) flush() {
	if len(s.out) > 0 {
		s.Send(s.out)
		s.out = s.out[:0]
	}
}

func orFailure(m wire.Message, err error) wire.Message {
	if err != nil {
		return wire.Fail(err)
	}
	return m
}

// open opens the vault, and recovers it if the last guest did not stop cleanly.
func (s *server) open(m *wire.Start) error {
	if s.store != nil {
		return fmt.Errorf("%w: the guest has already started", base.ErrInvalid)
	}
	s.Limit(int64(m.Memory))
	host := base.Host{Disk: s.Disk, Now: s.now, After: s.After, Rand: s.Rand, Owner: "graven-envelope"}
	if m.Manual {
		host.After = nil
	}
	keys := &hostSigner{call: s.Sign, vkeys: m.VKeys, signed: m.Signed, numbers: map[uint32]uint8{}}
	store, err := store.Open(context.Background(), host, base.Options{Signer: keys, Logger: s.Logger, CacheBytes: int64(m.Memory / 8)}, scrub.New)
	if err != nil {
		return err
	}
	if s.vault, err = store.Vault(context.Background(), m.Vault); err != nil {
		return errors.Join(err, store.Close())
	}
	s.store = store
	return nil
}

func (s *server) close() error {
	if s.Calls.allow(false); s.store == nil {
		return nil
	}
	return s.store.Close()
}
