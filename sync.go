package graven

import (
	"context"
	"io"

	"graven/internal/copy/delta"
	"graven/internal/engine/embedded"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
)

// Source is where a mirror's data comes from: a [*Vault], or your stand-in for one on another machine. It has the method
// [Vault.WriteDelta].
type Source = delta.Source

// Target is where the data goes: a [*Mirror], or your stand-in for one on another machine. It has a mirror's methods.
type Target = delta.Target

// SyncReport says what a sync has copied, such as the mirror's new Size and the number of Records.
type SyncReport = delta.Report

// Position tells a source what a mirror has. The zero value is that of a mirror that does not exist yet. It is not
// signed: a false position gets a delta that the mirror refuses. Its method String returns it as one line.
type Position = delta.Position

// ParsePosition reads the text of a position. Anything else is [ErrInvalid], or [ErrUnsupported] if it has another version.
func ParsePosition(text string) (Position, error) { return delta.ParsePosition(text) }

// Sync brings a mirror up to the published checkpoint of its source. The source may be in use, and may itself be a
// mirror. Sync tries once; after any error, the next call resumes at the byte where this one ended.
//
// Its errors are those of [Mirror.ReadDelta] and [Vault.WriteDelta]. The report says what was copied before them.
func Sync(ctx context.Context, from Source, to Target) (SyncReport, error) {
	return delta.Sync(ctx, from, to)
}

// WriteDelta writes what a mirror at a position lacks of the vault's published checkpoint: log lines, values and proofs.
// A vault that is being written publishes first. Everything is hashed again before it is sent. It needs a few times the
// memory of a megabyte or of the largest commit, and does not block other work.
//
// If the mirror is not a prefix of this log, it gets only the checkpoint, as evidence. The error is then [ErrFork],
// [ErrLost] if the mirror has more records, or [ErrConflict] if it is of another vault.
func (v *Vault) WriteDelta(ctx context.Context, w io.Writer, at Position) error {
	return delta.Write(ctx, v.engine(), w, at)
}

// OpenForSync opens a store to keep mirrors in. An empty directory becomes a store without vaults.
func OpenForSync(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.OpenForSync(ctx, host.engine(), embedded.Options(o).Engine(), scrub.New))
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
	// OtherOrigins limits VKey to the log whose origin it names. Another log is mirrored as if there were no VKey.
	OtherOrigins bool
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
func (m *Mirror) Position(ctx context.Context) (Position, error) {
	return (*delta.Mirror)(m).Position(ctx)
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
	return (*delta.Mirror)(m).ReadDelta(ctx, r)
}
