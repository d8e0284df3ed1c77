// Package evict frees a vault's disk of sealed blocks that an archive has (docs/operate/archive.md).
//
// # Model
//
// An [Evictor] follows the log of one open vault, and knows which sealed blocks of values are on the disk. While they
// take more than a limit, [Evictor.Run] replaces the oldest by a stub with its location in the archive. Package [block]
// then reads such a block through the host's port. [Recall] brings all blocks back. Eviction is local to one copy of the
// vault: the log does not record it, each replica of a cluster has its own evictor, and backups and mirrors get whole
// blocks.
//
// # Invariants
//
//   - A block goes only after the archive's copy was found locked, was read back whole, and had the block's hash.
//   - Its stub is durable before it goes, and a published checkpoint covers its record.
//   - Only users' values leave the disk. Blocks of the class log stay, and a stub keeps the values of all other key
//     spaces, such as retention facts, grants and SQL rows. So startup, writes and proofs never need the archive.
//   - No failure here poisons the vault.
package evict

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// Copy is a copy of a sealed block in an archive.
type Copy struct {
	Location    string    // for [base.Host.Archive]: at most 4,096 printable ASCII characters, without spaces
	LockedUntil time.Time // the archive refuses to delete it before then
	Held        bool      // the archive refuses to delete it while a legal hold lasts
}

// Options say what [Evictor.Run] evicts.
type Options struct {
	// Above is how many bytes of sealed blocks of values may stay on the disk.
	Above int64
	// Locate returns the archive's copy of a block, or an error that matches [io/fs.ErrNotExist] if there is none yet.
	Locate func(ctx context.Context, block record.ID) (Copy, error)
	// AllowUnlocked also evicts blocks whose copies are neither locked nor held.
	AllowUnlocked bool
}

// Report says what [Evictor.Run] did.
type Report struct {
	Evicted    int   // blocks
	Freed      int64 // bytes
	Local      int64 // bytes of the sealed blocks of values that are still on the disk
	Unarchived int   // blocks that would have gone if the archive had them
	Unlocked   int   // blocks that would have gone if their copies were locked or held; each is asked for once a minute
	Staying    int   // blocks that stay because their stubs would take more than half of their space
}

// Evictor evicts the blocks of one open vault. It is not safe for concurrent use.
type Evictor struct {
	vault  *vault.Vault
	ledger *ledger.Ledger
	dir    fsx.Dir

	local  []*candidate // oldest first
	listed uint64       // the block records before this one are in local, or their blocks have gone

	// What the log before the record scanned says about values that must stay. It is read only when a block must go.
	scanned uint64
	keep    map[place]map[int64]bool // their offsets in numbered blocks that are on the disk
	whole   map[record.ID]bool       // the lists of those that are chunked
	copies  map[record.ID]bool       // those that were written again after their blocks had gone

	swept       bool
	copiesFixed bool // this process may not remove second copies, as in a tenant
}

// candidate is a sealed block of values on the disk.
type candidate struct {
	record.Block
	gone     bool
	stays    bool
	unlocked time.Time // when its copy was last found without a lock
	damaged  error     // why its copy at the location at is not downloaded again
	at       string

	unavailable int // failed attempts; later runs try the other blocks first
}

type place struct {
	class  string
	number uint64
}

// maxOutages is how many unavailable blocks a run passes over.
const maxOutages = 2

// askAgain is how long a copy counts as unlocked before the archive is asked again.
const askAgain = time.Minute

// New returns the evictor of a vault. It refuses a vault that cannot evict.
func New(v *vault.Vault) (*Evictor, error) {
	l := v.Ledger()
	switch {
	case v.Mirror() != "":
		return nil, fmt.Errorf("vault %q: %w: a mirror cannot evict blocks", l.Name, base.ErrUnsupported)
	case l.Host.Archive == nil:
		return nil, fmt.Errorf("vault %q: %w: the store was opened without access to an archive", l.Name, base.ErrInvalid)
	}
	return &Evictor{
		vault: v, ledger: l, dir: l.Dir.WithRules(fsx.EvictionRules()), scanned: 1,
		keep: map[place]map[int64]bool{}, whole: map[record.ID]bool{}, copies: map[record.ID]bool{},
	}, nil
}

// Run evicts the oldest blocks until the others fit the limit. The report is valid also with an error.
func (e *Evictor) Run(ctx context.Context, o Options) (r Report, err error) {
	if o.Above < 0 || o.Locate == nil {
		return r, fmt.Errorf("%w: an eviction requires a limit of at least 0 bytes, and a way to locate blocks", base.ErrInvalid)
	}
	// A backup takes only what is published, and on a full disk even that needs the reserve. Other failures are the
	// publisher's to report.
	for errors.Is(e.vault.Publish(), base.ErrFull) {
		if !e.release(64 << 10) {
			break
		}
	}
	if err := errors.Join(e.vault.Writable(), e.list()); err != nil {
		return r, err
	}
	if !e.swept {
		if err := e.dir.Sweep(block.EvictedFolder); err != nil {
			return r, err
		}
		e.swept = true
	}
	for _, c := range e.local {
		r.Local += int64(c.Size)
	}
	defer func() {
		err = base.MarkFull(errors.Join(err, e.ledger.Blocks.WhileOpen(func() error { return e.reserve(o.Above) })))
	}()
	var damage error
	outages := 0
	for _, c := range slices.SortedStableFunc(slices.Values(e.local), func(a, b *candidate) int { return a.unavailable - b.unavailable }) {
		if r.Local <= o.Above {
			break
		}
		// One bad block must not let the disk fill up.
		if err := base.WrapDamage(e.evict(ctx, c, o, &r)); errors.Is(err, base.ErrDamaged) {
			damage = errors.Join(damage, fmt.Errorf("block %v is not evicted: %w", c.ID, err))
		} else if errors.Is(err, base.ErrUnavailable) && outages < maxOutages { // it may be one object, in cold storage
			damage, outages = errors.Join(damage, err), outages+1
			c.unavailable++
		} else if err != nil {
			c.unavailable++
			return r, errors.Join(damage, err)
		}
	}
	freed, err := e.dropSecondCopies(ctx)
	r.Freed += freed
	return r, errors.Join(damage, err)
}

// list brings local up to the published checkpoint.
func (e *Evictor) list() error {
	published := e.vault.Published() // before the view, which then covers it
	var newer []*candidate
	list := e.vault.View().BlockList()
	defer list.Close()
	for b, err := range list.From(e.listed) {
		if err != nil {
			return err
		}
		if b.Seq >= published {
			break
		}
		if b.Class != record.ClassLog {
			newer = append(newer, &candidate{Block: b.Block, gone: e.ledger.Blocks.Where(b.ID) == block.Evicted})
		}
	}
	e.listed = published
	e.local = slices.DeleteFunc(append(e.local, newer...), func(c *candidate) bool {
		gone := c.gone || e.ledger.Blocks.KnowsStub(c.ID)
		if c.gone && c.Number != nil { // the values of a disposed block may have copies
			delete(e.keep, place{c.Class, *c.Number})
		}
		return gone
	})
	return nil
}

// evict evicts one block, or counts why it cannot go yet.
func (e *Evictor) evict(ctx context.Context, c *candidate, o Options, r *Report) error {
	if c.stays {
		r.Staying++
		return nil
	}
	if !e.ledger.Blocks.Evictable(c.Block) {
		return nil // its seal is being finished
	}
	now := e.ledger.Host.Now()
	if !o.AllowUnlocked && now.Sub(c.unlocked).Abs() < askAgain {
		r.Unlocked++
		return nil
	}
	archived, err := o.Locate(ctx, c.ID)
	if o.AllowUnlocked && archived.Location != "" && errors.Is(err, base.ErrDenied) {
		err = nil // only its lock is unknown
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.Unarchived++
		return nil
	case err != nil:
		return err
	case !o.AllowUnlocked && !archived.Held && !archived.LockedUntil.After(now):
		c.unlocked = now
		r.Unlocked++
		return nil
	case c.damaged != nil && c.at == archived.Location:
		return c.damaged
	}
	keep, err := e.keeps(ctx, c)
	if err != nil {
		return err
	}
	freed, err := e.ledger.Blocks.Evict(c.Block, archived.Location, keep, e.release)
	switch {
	case errors.Is(err, block.ErrStays):
		c.stays = true
		r.Staying++
		return nil
	case errors.Is(err, block.ErrDamaged):
		c.damaged, c.at = err, archived.Location
	case err == nil:
		c.gone = true
		r.Evicted, r.Freed, r.Local = r.Evicted+1, r.Freed+freed, r.Local-int64(c.Size)
	}
	return err
}

// keeps returns which artifacts of a block must stay.
func (e *Evictor) keeps(ctx context.Context, c *candidate) (func(offset int64) bool, error) {
	if err := e.scan(ctx); err != nil {
		return nil, err
	}
	if c.Number != nil {
		offsets := e.keep[place{c.Class, *c.Number}]
		return func(offset int64) bool { return offsets[offset] }, nil
	}
	st, err := e.ledger.Blocks.StubOf(c.Block)
	if err != nil {
		return nil, err
	}
	last := st.Entries[len(st.Entries)-1].ID
	all := e.whole[last]
	if block.IsSmallCopy(c.Block) {
		all, err = e.copyStays(c.Class, last)
	}
	return func(int64) bool { return all }, err
}

// copyStays reports whether the copy of a small value must stay. Releases without moves would refuse its stub.
func (e *Evictor) copyStays(class string, id record.ID) (bool, error) {
	if e.whole[id] || !e.vault.View().Policy().Moves() {
		return true, nil
	}
	number, offset, err := e.ledger.Blocks.BlockOf(class, id)
	return e.keep[place{class, number}][offset], e.ledger.Damaged(err)
}

// scan reads the log up to its end for values that must stay. A later record may name a value of any earlier block.
func (e *Evictor) scan(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	w, gone := e.vault.View(), map[place]bool{}
	for u, err := range retain.Values(w.Facts(), e.ledger.Genesis.Class, nil, e.scanned, w.Seq()) {
		if err = errors.Join(err, ctx.Err()); err == nil && ledger.Stays(u.Op) {
			err = e.note(u, gone)
		}
		if err != nil {
			return err
		}
		e.scanned = u.Seq
	}
	e.scanned = w.Seq() + 1
	return nil
}

// note remembers a value that must stay. gone caches which blocks are not on the disk.
func (e *Evictor) note(u retain.Use, gone map[place]bool) error {
	if u.Op.Chunks != nil {
		e.whole[*u.Op.Chunks] = true
		return nil
	}
	blocks := e.ledger.Blocks
	number, offset, err := blocks.BlockOf(u.Class, u.Op.Value)
	if err != nil {
		return e.ledger.Damaged(err)
	}
	p := place{u.Class, number}
	if _, known := gone[p]; !known {
		id, _, sealed := blocks.SealedOf(u.Class, number)
		gone[p] = sealed && blocks.Where(id) != block.Resident
	}
	if gone[p] {
		if kept, _ := blocks.Kept(u.Class, u.Op.Value); !kept { // if in doubt, the second copy stays
			e.copies[u.Op.Value] = true
		}
		copied, err := blocks.LastSmallCopy(u.Class, u.Op.Value)
		if copied != (record.ID{}) {
			e.whole[u.Op.Value] = true
		}
		return e.ledger.Damaged(err)
	}
	if e.keep[p] == nil {
		e.keep[p] = map[int64]bool{}
	}
	e.keep[p][offset] = true
	return nil
}

// dropSecondCopies removes the copies that writers left of evicted values.
func (e *Evictor) dropSecondCopies(ctx context.Context) (int64, error) {
	if e.copiesFixed {
		return 0, nil
	}
	var scanErr error
	scanned := false
	freed, err := e.ledger.Blocks.EvictSecondCopies(func(id record.ID) bool {
		if !scanned {
			scanned, scanErr = true, e.scan(ctx)
		}
		return scanErr != nil || ctx.Err() != nil || e.copies[id]
	})
	if e.copiesFixed = errors.Is(err, fs.ErrPermission); e.copiesFixed {
		err = nil
	}
	return freed, errors.Join(scanErr, base.WrapDamage(err))
}

// ReserveFile holds space for a stub and a checkpoint. A full disk has none, and only an eviction frees any.
const ReserveFile = block.EvictedFolder + "/reserve"

// reserve sets that space aside, if the disk has it. A stub takes at most half of its block.
func (e *Evictor) reserve(above int64) error {
	size := max(256<<10, min(int64(e.ledger.Genesis.BlockBytes)/2, above/4))
	if info, err := e.dir.Stat(ReserveFile); err == nil && info.Size >= size {
		return nil
	}
	f, err := e.dir.Append(ReserveFile, true)
	if err == nil {
		if err = f.Reserve(0, size); err == nil {
			err = f.Truncate(size)
		}
		err = errors.Join(err, f.Close())
	}
	if errors.Is(err, fsx.ErrNoSpace) {
		return nil
	}
	return err
}

// release gives up enough of the reserve for a file of n bytes, and reports whether there was any. It keeps the rest,
// because a writer may take the space first.
func (e *Evictor) release(n int64) bool {
	const overhead = 16 << 10 // of the file system
	f, err := e.dir.Append(ReserveFile, false)
	if err != nil {
		return false
	}
	defer f.Close()
	size, err := f.Size()
	return err == nil && size > 0 && f.Truncate(max(0, size-n-overhead)) == nil
}

// Recall brings all evicted blocks of a vault back to its disk. The counts are valid also with an error.
func Recall(ctx context.Context, v *vault.Vault) (blocks int, bytes int64, err error) {
	l := v.Ledger()
	if err := v.Writable(); err != nil {
		return 0, 0, err
	}
	if err := l.Dir.WithRules(fsx.EvictionRules()).Discard(ReserveFile); err != nil {
		return 0, 0, err
	}
	err = l.Blocks.Recall(ctx.Err, func(size int64) { blocks, bytes = blocks+1, bytes+size })
	return blocks, bytes, base.MarkFull(base.WrapDamage(err))
}
