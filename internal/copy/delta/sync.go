package delta

import (
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
)

// A sync is a question and its answer, whatever carries them: a pipe, HTTP, two files
// (docs/decisions/0031).
//
//	Mirror ── Position ──▶ Vault.WriteDelta ── delta ──▶ spool ──▶ Mirror.ReadDelta ──▶ follower
//	       format.go          send.go                 spool.go        receive.go    vault/follow.go

// Options say what a [Mirror] takes. The zero value is useful.
type Options struct {
	// VKey is the verifier key that the log must have. Empty: a new mirror takes the
	// key that the source's genesis names, on trust; one that is there has a genesis,
	// and so a key, already.
	VKey string
	// Where says for people where the source is; it is kept in the mirror.
	Where string
	// Progress is told how many bytes a delta has moved so far and, about, will in all. It must be quick.
	Progress func(done, total int64)
	// OtherOrigins limits VKey to the log whose origin it names.
	OtherOrigins bool
}

// keyFor returns the verifier key that a log with this origin must have, or "".
func (o Options) keyFor(origin string) string { return base.KeyFor(origin, o.VKey, o.OtherOrigins) }

// Report says what a sync moved.
type Report struct {
	Vault     string `json:"vault"`     // the mirror's name
	Created   bool   `json:"created"`   // it was made
	From      uint64 `json:"from"`      // records that it had; of a new one 0
	Size      uint64 `json:"size"`      // and has now
	Records   uint64 `json:"records"`   // moved
	Artifacts uint64 `json:"artifacts"` // moved
	Bytes     int64  `json:"bytes"`     // of both
	VKey      string `json:"vkey"`      // the log's verifier key now
}

// Source is where deltas of a vault come from: a [vault.Vault], or something that stands for one elsewhere.
type Source interface {
	// WriteDelta writes what a mirror at a position lacks. It ends when w fails or ctx ends.
	WriteDelta(ctx context.Context, w io.Writer, at Position) error
}

// Target is where they go: a [*Mirror], or something that stands for one elsewhere.
type Target interface {
	// Position says what it has.
	Position(ctx context.Context) (Position, error)
	// ReadDelta takes a delta. It ends when r fails, or behind a read when ctx has ended.
	// There is a report also with an error.
	ReadDelta(ctx context.Context, r io.Reader) (Report, error)
}

// Sync brings a mirror up to the published checkpoint of its source, which may be in use
// meanwhile, and may be a mirror itself. It tries once; after [base.ErrInterrupted], or any other end,
// the next call goes on at the byte where this one ended. Errors are those of [Mirror.ReadDelta] and
// [vault.Vault.WriteDelta]. The report says what was moved before them.
func Sync(ctx context.Context, from Source, to Target) (Report, error) {
	at, err := to.Position(ctx)
	if err != nil {
		return Report{}, err
	}
	sending, stop := context.WithCancel(ctx)
	defer stop()
	r, w := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		sent <- from.WriteDelta(sending, w, at)
		w.Close()
	}()
	report, err := to.ReadDelta(ctx, r)
	stop()
	r.CloseWithError(context.Canceled)
	// Why a delta broke off the source knows better, and all else the mirror.
	if why := <-sent; why != nil && !errors.Is(why, context.Canceled) && (err == nil || errors.Is(err, base.ErrInterrupted)) {
		err = fmt.Errorf("the source: %w", why)
	}
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	return report, err
}
