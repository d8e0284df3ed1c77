package graven

import (
	"context"
	"io"

	"graven/internal/delta"
	"graven/internal/scrub"
	"graven/internal/store"
	"graven/merkle"
)

// Source is where a mirror's data comes from: a [*Vault], or a stand-in for one on another machine. Package
// [graven/transport] has stand-ins for HTTP and for files that are carried.
type Source interface {
	// WriteDelta writes what a mirror at a position lacks. It ends when w fails or ctx ends.
	WriteDelta(ctx context.Context, w io.Writer, at Position) error
}

// Target is where the data goes: a [*Mirror], or a stand-in for one on another machine.
type Target interface {
	// Position returns what the mirror has.
	Position(ctx context.Context) (Position, error)
	// ReadDelta applies a delta. It ends when r fails, or after a read once ctx has ended. It returns a report also
	// with an error.
	ReadDelta(ctx context.Context, r io.Reader) (SyncReport, error)
}

// SyncReport says what a sync has copied.
type SyncReport struct {
	Vault     string `json:"vault"`     // the mirror's name
	Created   bool   `json:"created"`   // the mirror is new
	From      uint64 `json:"from"`      // the records that it had; 0 for a new one
	Size      uint64 `json:"size"`      // the records that it has now
	Records   uint64 `json:"records"`   // copied
	Artifacts uint64 `json:"artifacts"` // copied
	Bytes     int64  `json:"bytes"`     // of both
	VKey      string `json:"vkey"`      // the log's present public key
}

// Sync brings a mirror up to the published checkpoint of its source. The source may be in use, and may itself be a
// mirror. Sync tries once; after any error, the next call resumes at the byte where this one ended.
//
// Its errors are those of [Mirror.ReadDelta] and [Vault.WriteDelta]. The report says what was copied before them.
func Sync(ctx context.Context, from Source, to Target) (SyncReport, error) {
	r, err := delta.Sync(ctx, source{from}, target{to})
	return SyncReport(r), public(err)
}

type source struct{ Source }

func (s source) WriteDelta(ctx context.Context, w io.Writer, at delta.Position) error {
	return s.Source.WriteDelta(ctx, w, positionOf(at))
}

type target struct{ Target }

func (t target) Position(ctx context.Context) (delta.Position, error) {
	p, err := t.Target.Position(ctx)
	return p.engine(), err
}

func (t target) ReadDelta(ctx context.Context, r io.Reader) (delta.Report, error) {
	report, err := t.Target.ReadDelta(ctx, r)
	return delta.Report(report), err
}

// WriteDelta writes what a mirror at a position lacks of the vault's published checkpoint: log lines, values and proofs.
// A vault that is being written publishes first. Everything is hashed again before it is sent. It needs a few times the
// memory of a megabyte or of the largest commit, and does not block other work.
//
// If the mirror is not a prefix of this log, it gets only the checkpoint, as evidence. The error is then [ErrFork],
// [ErrLost] if the mirror has more records, or [ErrConflict] if it is of another vault.
func (v *Vault) WriteDelta(ctx context.Context, w io.Writer, at Position) error {
	return public(delta.Write(ctx, v.engine(), w, at.engine()))
}

// Position tells a source what a mirror has. The zero value is that of a mirror that does not exist yet. It is not
// signed: a false position gets a delta that the mirror refuses. docs/format.md §22 specifies its text.
type Position struct {
	Size uint64      // records that are durable in the mirror
	Root merkle.Hash // of their tree
	Kept uint64      // bytes of the next delta that have already arrived

	rest delta.Position
}

// MaxPosition is the longest text of a position: 256 KiB.
const MaxPosition = delta.MaxPosition

func positionOf(p delta.Position) Position {
	rest := p
	rest.Size, rest.Root, rest.Kept = 0, merkle.Hash{}, 0
	return Position{p.Size, p.Root, p.Kept, rest}
}

func (p Position) engine() delta.Position {
	p.rest.Size, p.rest.Root, p.rest.Kept = p.Size, p.Root, p.Kept
	return p.rest
}

// String returns the position as one line, without a line feed.
func (p Position) String() string { return p.engine().String() }

// ParsePosition reads what [Position.String] writes. Anything else is [ErrInvalid], or [ErrUnsupported] if it has
// another version.
func ParsePosition(text string) (p Position, err error) {
	parsed, err := delta.ParsePosition(text)
	return positionOf(parsed), public(err)
}

// OpenForSync opens a store to keep mirrors in. An empty directory becomes a store without vaults.
func OpenForSync(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.OpenForSync(ctx, host.engine(), *o.engine(), scrub.New))
}

// SyncOptions say what a [Mirror] accepts. The zero value is useful.
type SyncOptions struct {
	// VKey is the public key that the log must have. Without it, a new mirror trusts the key in the source's first
	// record, and an existing one keeps its own.
	VKey string
	// Where describes the source for people. It is stored in the mirror.
	Where string
	// Progress receives the bytes that a delta has copied, and an estimate of the total. It must return quickly.
	Progress func(done, total int64)
}

// Mirror is a name in a store under which a read-only copy of another vault is kept. It is a [Target], and safe for
// concurrent use; calls for one name take turns.
//
// Read it through [Store.Vault], also during a sync. It stays open for the next delta until [Store.Release].
type Mirror delta.Mirror

// Mirror returns the mirror of a name, which need not exist yet. The name may differ from that of the source.
func (s *Store) Mirror(name string, o SyncOptions) *Mirror {
	return (*Mirror)(delta.NewMirror(s.engine(), name, delta.Options(o)))
}

// Position returns what the mirror has. The error is [ErrVaultExists] if the vault of that name is not a mirror.
func (m *Mirror) Position(ctx context.Context) (p Position, err error) {
	at, err := (*delta.Mirror)(m).Position(ctx)
	return positionOf(at), err
}

// ReadDelta applies a delta that was made for the mirror's position or an earlier one, and creates the mirror if
// necessary. It accepts only what a checkpoint signed by the log's key covers. Readers see the old checkpoint until the
// new one is complete. ctx does not interrupt a read of r that blocks, and [Store.Close] waits for that read.
//
// The errors are:
//
//   - [ErrInterrupted]: the delta broke off, or the mirror has moved.
//   - [*ForkError]: neither history extends the other.
//   - [ErrLost]: the source has fewer records than the mirror.
//   - [ErrConflict]: the delta is of another vault.
//   - [ErrOtherKey]: the log does not have the expected key.
//   - [ErrInvalid]: the input is not a delta.
//   - [ErrDamaged]: the delta or the mirror is damaged.
func (m *Mirror) ReadDelta(ctx context.Context, r io.Reader) (SyncReport, error) {
	report, err := (*delta.Mirror)(m).ReadDelta(ctx, r)
	return SyncReport(report), public(err)
}
