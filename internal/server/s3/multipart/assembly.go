package multipart

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/server/s3/sigv4"
	"graven/internal/util/syncx"
)

const (
	// maxEarly bounds the assemblies that run before their completion. Each takes the memory of a chunk.
	maxEarly = 4
	// patience is how long such an assembly waits for its next part.
	patience = time.Minute
)

var errImpatient = errors.New("the next part did not arrive in time")

// Plan is how an upload's value is to be staged. What was staged by another plan is not used.
type Plan struct {
	// Filing names the class and the encryption that the value gets now.
	Filing string
	// Digest is the algorithm of a checksum over the whole value, or empty.
	Digest sigv4.Algorithm
}

// Assembled is a staged value with the checksum that its plan asked for.
type Assembled struct {
	vault.Content
	Sum []byte
}

// assembly stages the parts of an upload as one value. It takes them in the order of their numbers as they arrive, until
// it is told the final list. So most of a completion's work is done before the client asks for it.
type assembly struct {
	plan   Plan
	cancel context.CancelFunc
	wake   chan struct{} // buffered 1: a part or the final list has arrived
	done   chan struct{} // closed when result and err are set
	result Assembled
	err    error

	// These are guarded by the mutex of the [Uploads].
	taken, final []*Part
}

// Anticipate begins to stage an upload once it has its first part, unless too many others are being staged.
func (s *Uploads) Anticipate(u *Upload, plan Plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !u.anticipated && u.parts[1] != nil && s.early < maxEarly && !s.closed {
		s.early++
		u.anticipated, u.assembly = true, s.assemble(u, plan, nil)
	}
}

// assemble starts an assembly. final is nil for an early one. The caller holds s.mu.
func (s *Uploads) assemble(u *Upload, plan Plan, final []*Part) *assembly {
	ctx, cancel := context.WithCancel(context.Background())
	a := &assembly{plan: plan, cancel: cancel, wake: make(chan struct{}, 1), done: make(chan struct{}), final: final}
	go func() {
		defer close(a.done)
		parts := &joined{next: func() (*Part, error) { return s.nextPart(ctx, u, a) }}
		defer parts.Close()
		source, digest := io.Reader(parts), plan.Digest.New()
		if digest != nil {
			source = io.TeeReader(source, digest)
		}
		if a.result.Content, a.err = u.draft.Stage(ctx, source, u.Object.Key); digest != nil {
			a.result.Sum = digest.Sum(nil)
		}
		if final == nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.early--
		}
	}()
	return a
}

// nextPart waits for the next part of an assembly. The error is [io.EOF] after the last one of the final list.
func (s *Uploads) nextPart(ctx context.Context, u *Upload, a *assembly) (*Part, error) {
	for timeout := time.After(patience); ; {
		s.mu.Lock()
		p, ended := u.parts[len(a.taken)+1], a.final != nil && len(a.taken) == len(a.final)
		if a.final != nil && !ended {
			p = a.final[len(a.taken)]
		}
		if p != nil && !ended {
			a.taken = append(a.taken, p)
		}
		s.mu.Unlock()
		if ended {
			return nil, io.EOF
		}
		if p != nil {
			return p, nil
		}
		select {
		case <-a.wake:
		case <-timeout:
			return nil, errImpatient
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (a *assembly) notify() {
	if a == nil {
		return
	}
	syncx.Signal(a.wake)
}

// stop ends an assembly, waits for it, and discards what it has staged. a may be nil.
func (a *assembly) stop() {
	if a != nil {
		a.cancel()
		<-a.done
		a.result.Discard()
	}
}

// wait returns the result, and calls tick every second meanwhile.
func (a *assembly) wait(ctx context.Context, tick func()) (Assembled, error) {
	defer a.cancel()
	for ticks := time.Tick(time.Second); ; {
		select {
		case <-a.done:
			return a.result, a.err
		case <-ticks:
			tick()
		case <-ctx.Done():
			a.stop()
			return Assembled{}, ctx.Err()
		}
	}
}

// Assemble stages some parts of an upload as one value, which the caller discards afterwards. It continues what
// [Uploads.Anticipate] has begun if that fits, and calls tick every second while it waits.
func (s *Uploads) Assemble(ctx context.Context, u *Upload, parts []*Part, plan Plan, tick func()) (Assembled, error) {
	s.mu.Lock()
	a := u.assembly
	u.anticipated, u.assembly = true, nil
	fits := a != nil && a.plan == plan && len(a.taken) <= len(parts) && slices.Equal(a.taken, parts[:len(a.taken)])
	if fits {
		a.final = parts
		a.notify()
	}
	s.mu.Unlock()
	if !fits {
		a.stop()
	} else if result, err := a.wait(ctx, tick); err == nil || ctx.Err() != nil { // what failed early may work now
		return result, err
	}
	s.mu.Lock()
	a = s.assemble(u, plan, parts)
	s.mu.Unlock()
	return a.wait(ctx, tick)
}
