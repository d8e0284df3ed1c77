package graven

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"graven/internal/block"
	"graven/internal/cache"
	"graven/internal/fsx"
	"graven/internal/index"
	"graven/internal/journal"
	"graven/internal/statestore"
	"graven/internal/tilestore"
	"graven/merkle"
	"graven/record"
)

// Ledger is the open files of a vault and what replaying its log has put in memory.
//
// It starts no goroutines and writes no records. A live vault builds on its tip, and a check or the repair of an index
// segment replays into a Ledger of its own. Each field says who may write it: "fixed" does not change once the ledger
// is loaded, and "writer" belongs to the one goroutine that replays or commits. The stores have one writer and any
// number of readers.
type Ledger struct {
	name     string          // fixed
	host     Host            // fixed
	opts     Options         // fixed
	dir      fsx.Dir         // fixed
	genesis  *record.Genesis // fixed
	readOnly string          // fixed: why nothing can be written; empty if something can
	owner    Owner           // fixed
	audit    *audit          // fixed: what a check wants of a replay; nil: the first missing artifact ends it
	docs     documents

	journal  *journal.Log
	blocks   *block.Store
	tiles    *tilestore.Store
	index    *index.Index
	pages    *statestore.Store
	read     *cache.Pages // of index and pages, and of places of op lines:
	opPlaces uint64       // their number as a file in it

	startup startup // fixed
	notes   notes   // fixed

	tip      tip                  // writer
	recent   *recent              // writer
	runMark  block.Mark           // writer: what had entered the blocks when the newest ended run ended
	arriving sync.Map             // record.ID → []byte: artifacts of the group under way, which are in no block yet
	view     atomic.Pointer[View] // newest durable position; stored by the writer

	runsMu    sync.Mutex  // guards runsEnded
	runsEnded []*endedRun // runs whose segments are not made yet

	segmentsMu sync.Mutex
	segmentsTo map[uint64]uint64 // of each level, the number behind the newest that a record tells of
	segments   []record.Segment  // made, waiting for the next group to record them

	pins pinSet

	condemned condemned // derived files that were found damaged
	mending   mending   // for those of the index

	endorsed atomic.Pointer[endorsement] // the newest that others have cosigned; nil: nothing; stored by Endorse
	unaided  atomic.Pointer[endorsement] // the newest that was served without its witnesses; nil: none
	past     pastStates                  // for proofs about the past
}

// startup is where loading began, and what it found in the derived files and the blocks.
type startup struct {
	indexed   uint64          // the records that segments covered when the vault was opened
	indexedBy merkle.Hash     // leaf hash of the commit line at their end, as the index has it; zero: it does not say
	runs      uint64          // as many runs
	base      *statestore.Set // the state pages that the open began with; nil: none
	stumbled  uint64          // the size of the tree at which it could not begin; 0 if it could
	entry     start           // where the open began
	synced    uint64          // how many records the open knew to be synced
	longer    bool            // it is read while a writer or a sync is at work behind the checkpoint, or was cut off there
	lost      bool            // a sealed block could not be loaded
	missed    []record.Block  // sealed blocks that the log records and the open did not find
	mentioned block.Mark      // what had entered the blocks when the vault was opened
}

// notes are what loading reports to the operator.
type notes struct {
	recovered []string  // what the open put right, in plain words
	found     []string  // what it met and left as it is
	remade    []Finding // derived files that it made again
	missing   []string  // folders that lack derived files
}

// Owner is the live vault that a [Ledger] belongs to. Any goroutine may call its methods.
type Owner interface {
	// Writable says why the vault cannot be written now, or returns nil.
	Writable() error
	// Damaged reports damage to the log or the blocks that a read has met.
	Damaged(err error)
	// Repaired reports a derived file that was rebuilt while the vault was in use.
	Repaired(f Finding)
	// RecoveryStart is the first record that recovery after a crash may write again. Segments and state pages that
	// end before it must be kept.
	RecoveryStart() uint64
	// Standalone reports whether the vault decides its own records, unlike a replica in a cluster or a mirror.
	Standalone() bool
}

// scratchOwner is the [Owner] of a ledger that only replays.
type scratchOwner struct{}

func (scratchOwner) Writable() error       { return ErrReadOnly }
func (scratchOwner) Damaged(error)         {}
func (scratchOwner) Repaired(Finding)      {}
func (scratchOwner) RecoveryStart() uint64 { return noLimit }
func (scratchOwner) Standalone() bool      { return false }

// Recovery has the steps of loading that only the live vault can take. They run in this order, and again if the
// ledger starts over without its index and state.
type Recovery interface {
	// RestoreBlocks completes the open blocks, once they are known. It is called only if files may be written.
	RestoreBlocks() error
	// FinishBlocks runs after the replay, with the order in which the log mentions artifacts.
	FinishBlocks(order *block.Order) error
	// TakeKeys runs last, when the authority in force is known.
	TakeKeys() error
}

// newLedger returns a ledger for a vault's folder. Nothing is opened yet. owner is nil for a ledger that only replays.
func newLedger(name string, dir fsx.Dir, host Host, o Options, owner Owner) *Ledger {
	if owner == nil {
		owner = scratchOwner{}
	}
	l := &Ledger{name: name, host: host, opts: o, dir: dir, owner: owner, recent: newRecent(0), segmentsTo: map[uint64]uint64{}}
	l.docs.ledger, l.pins.ledger = l, l
	l.mending.ctx, l.mending.stop = context.WithCancel(context.Background())
	l.mending.tries = map[string]int{}
	return l
}

// share returns a read-only ledger over the open files of l, which stay l's to close. why says why it is read-only.
func (l *Ledger) share(why string, owner Owner) *Ledger {
	s := newLedger(l.name, l.dir, l.host, l.opts, owner)
	s.opts.ReadOnly, s.readOnly = true, why
	s.genesis, s.docs.first, s.docs.founder, s.recent = l.genesis, l.docs.first, l.docs.founder, l.recent
	s.notes.recovered, s.notes.found, s.notes.remade = l.notes.recovered, l.notes.found, l.notes.remade
	s.journal, s.blocks, s.tiles, s.index, s.pages, s.read, s.opPlaces = l.journal, l.blocks, l.tiles, l.index, l.pages, l.read, l.opPlaces
	return s
}

// View returns the newest durable position, or nil before the ledger is loaded.
func (l *Ledger) View() *View { return l.view.Load() }

// Context ends when [Ledger.Stop] is called. Work in the background runs under it.
func (l *Ledger) Context() context.Context { return l.mending.ctx }

// Stop ends the repair of index segments, and all else that runs under [Ledger.Context].
func (l *Ledger) Stop() { l.mending.stop() }

// close closes the stores that are open.
func (l *Ledger) close() error {
	var errs []error
	if l.journal != nil {
		errs = append(errs, l.journal.Close())
	}
	if l.blocks != nil {
		errs = append(errs, l.blocks.Close())
	}
	if l.index != nil {
		errs = append(errs, l.index.Close())
	}
	if l.pages != nil {
		l.pages.Close()
	}
	return errors.Join(errs...)
}
