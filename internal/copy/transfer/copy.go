package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/syncx"
)

// Peer is the replica that is copied.
type Peer interface {
	// Listing returns the result of its [List].
	Listing(ctx context.Context) (*Listing, error)
	// Open returns what its [Send] writes. It may be called concurrently.
	Open(ctx context.Context, p Part) (io.ReadCloser, error)
	// Keys returns the signing keys in force, without the private keys that a signer holds.
	Keys(ctx context.Context) (proof.Keys, error)
}

// Store is what a copy needs of a store. [store.Store] implements it, and documents the methods.
type Store interface {
	Host() base.Host
	Options() *base.Options
	Stage(name string) (fsx.Disk, error)
	DiscardStage(name string) error
	InstallStage(name string) error
}

// Options say which vault to copy, and how.
type Options struct {
	Name    string
	Vault   record.VaultID
	Genesis record.ID // leaf hash of the first record; zero: any with that name and id

	// Rebuild leaves out the peer's index and state pages, and computes them from the log.
	Rebuild bool
	// Evicted takes the stubs of the blocks that the peer has evicted, and reads those blocks through the host's archive.
	// The peer must answer with [ListEvicted]. Without it, the peer fetches them and sends them whole.
	Evicted bool
	// Prepare is called with the verified copy before it gets its name. It may be nil.
	Prepare func(*ledger.Ledger) error
}

// Result describes a finished copy.
type Result struct {
	Size     uint64 // records
	Replayed uint64 // those after the copied index segments or state pages
	Received int64  // bytes, without those of earlier calls
}

const (
	workers     = 4  // files in transfer at a time
	maxListings = 32 // for one call of Copy
)

// errStale says that bytes from before this attempt were wrong, and have been removed. A power cut leaves such bytes.
var errStale = errors.New("a file of an interrupted copy was damaged")

// Copy makes a vault from a peer's replica. One goroutine at a time may copy a vault of a name.
//
// [base.ErrDamaged]: the peer has sent something wrong, so try another one. [base.ErrFull]: the disk is full, and the
// space that the copy took is free again. After other errors the next call resumes.
func Copy(ctx context.Context, s Store, from Peer, o Options) (Result, error) {
	c := &copier{store: s, peer: from, o: o, evicted: map[record.ID]record.ID{}}
	err := c.run(ctx)
	if errors.Is(err, fsx.ErrNoSpace) {
		err = errors.Join(base.MarkFull(err), s.DiscardStage(o.Name))
	}
	if err != nil {
		return Result{}, fmt.Errorf("copying vault %q: %w", o.Name, err)
	}
	return Result{Size: c.list.Size, Replayed: c.replayed, Received: c.received.Load()}, nil
}

// copier is one call of Copy.
type copier struct {
	store Store
	peer  Peer
	o     Options

	stage    *stage // nil until the peer has answered
	log      *logCopy
	list     *Listing
	keys     proof.Keys
	replayed uint64
	// otherKeys is one more than the number of the authority that the peer last sent other keys for.
	otherKeys uint64
	received  atomic.Int64

	mu      sync.Mutex              // guards what follows while files are copied
	frames  map[string][]frame      // of the open blocks, by file
	evicted map[record.ID]record.ID // the SHA-256 of the stubs that were verified, by block
}

func (c *copier) run(ctx context.Context) (err error) {
	if err := vaultdir.FitToSign(c.store.Host().Disk); err != nil {
		return err
	}
	var last error
	for range maxListings {
		before := c.list
		if c.list, err = c.peer.Listing(ctx); err != nil {
			return err
		}
		if errors.Is(last, base.ErrNotFound) && before.same(c.list, c.o.Rebuild) {
			return fmt.Errorf("%w: the peer lists a file that it does not have: %v", base.ErrDamaged, last)
		}
		if last = c.attempt(ctx); last == nil {
			return c.store.InstallStage(c.o.Name)
		}
		if !errors.Is(last, errStale) && !errors.Is(last, base.ErrNotFound) && !errors.Is(last, errRotated) {
			return last
		}
	}
	return fmt.Errorf("%w: the peer's files keep changing: %v", base.ErrBusy, last)
}

// attempt copies and verifies all of the newest listing.
func (c *copier) attempt(ctx context.Context) (err error) {
	if err := c.list.check(c.o.Evicted); err != nil {
		return err
	}
	if c.o.Rebuild {
		c.list.Index, c.list.State = nil, nil
	}
	if c.keys, err = c.peer.Keys(ctx); err != nil {
		return err
	}
	if c.stage == nil {
		disk, err := c.store.Stage(c.o.Name)
		if err != nil {
			return err
		}
		if c.stage, err = openStage(disk, c.peer, &c.received); err != nil {
			return err
		}
	}
	if err := c.copyLog(ctx); err != nil {
		return err
	}
	jobs, err := c.plan()
	if err != nil {
		return err
	}
	if err := syncx.Each(ctx, workers, jobs, func(ctx context.Context, do job) error { return do(ctx) }); err != nil {
		return err
	}
	if err := c.markEvicted(); err != nil {
		return err
	}
	return c.finish(ctx)
}

// same reports whether two listings name the same files. With rebuild, index and state do not count.
func (list *Listing) same(other *Listing, rebuild bool) bool {
	return list.Size == other.Size && slices.Equal(list.Open, other.Open) && slices.Equal(list.Stubs, other.Stubs) &&
		slices.Equal(list.Evicted, other.Evicted) && (rebuild || slices.Equal(list.Index, other.Index) && slices.Equal(list.State, other.State))
}

// check refuses a listing with names or sizes that no vault has.
func (list *Listing) check(evicted bool) error {
	if (list.Version != Version || len(list.Evicted) > 0) && (list.Version != VersionEvicted || !evicted) {
		return fmt.Errorf("%w: the peer's listing has version %d, expected %d", base.ErrUnsupported, list.Version, Version)
	}
	seen := map[string]bool{}
	for _, kind := range []struct {
		files []File
		form  *regexp.Regexp
	}{{list.Log, logName}, {list.Open, openName}, {list.Stubs, stubName}, {list.Evicted, evictedName}, {list.Index, indexName}, {list.State, stateName}} {
		for _, f := range kind.files {
			if !kind.form.MatchString(f.Name) || f.Size < 0 || seen[f.Name] {
				return fmt.Errorf("%w: the peer lists %q with %d bytes, twice or in the wrong place", base.ErrDamaged, f.Name, f.Size)
			}
			seen[f.Name] = true
		}
	}
	if list.Size < 2 {
		return fmt.Errorf("%w: the peer lists %d records", base.ErrDamaged, list.Size)
	}
	return nil
}

// job copies and verifies files that belong together.
type job func(ctx context.Context) error
