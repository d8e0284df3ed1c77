package ledger

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/statestore"
	"graven/internal/storage/tilestore"
	"graven/internal/storage/valueindex"
	"graven/internal/util/cache"
)

// Ledger is the open files of a vault and what replaying its log has put in memory.
//
// It starts no goroutines and writes no records. A live vault builds on its tip, and a check or the repair of an index
// segment replays into a Ledger of its own. Each field says who may write it: "fixed" does not change once the ledger
// is loaded, and "writer" belongs to the one goroutine that replays or commits. The stores have one writer and any
// number of readers.
type Ledger struct {
	Name     string          // fixed
	Host     base.Host       // fixed
	Options  base.Options    // fixed
	Dir      fsx.Dir         // fixed
	Genesis  *record.Genesis // fixed
	ReadOnly notice.Notice   // fixed: why nothing can be written; empty if something can
	owner    Owner           // fixed
	Audit    *Audit          // fixed: what a check wants of a replay; nil: the first missing artifact ends it
	Docs     documents

	Journal  *journal.Log
	Blocks   *block.Store
	listed   listedBlocks
	Tiles    *tilestore.Store
	Index    *index.Index
	Indexes  *valueindex.Set // nil in a ledger that only replays
	Pages    *statestore.Store
	read     *cache.Pages // of index and pages, and of places of op lines:
	opPlaces uint64       // their number as a file in it

	DataKeys *DataKeys // fixed: nil in a ledger that only replays

	Startup startup // fixed
	Notes   Notes   // fixed

	Tip      Tip                  // writer
	Recent   *recent              // writer
	runMark  block.Mark           // writer: what had entered the blocks when the newest ended run ended
	Arriving sync.Map             // record.ID → []byte: artifacts of the group under way, which are in no block yet
	Current  atomic.Pointer[View] // newest durable position; stored by the writer

	writingMemo sync.Mutex // held while a file in MemoFolder is replaced

	partial partialState

	lacksMu sync.Mutex // held to change lacks, and to read it outside a replay
	lacks   []string   // what a newer release wrote; see Lack

	runsMu    sync.Mutex  // guards runsEnded
	runsEnded []*EndedRun // runs whose segments are not made yet

	earlierSegments sync.Once // see segmentsBefore

	segmentsMu sync.Mutex
	segmentsTo map[uint64]uint64 // of each level, the number behind the newest that a record tells of
	segments   []record.Segment  // made, waiting for the next group to record them

	Pins          pinSet
	disposals     disposals
	disposed      disposalCache
	lastKeys      atomic.Pointer[recordKeys]  // see View.encryptionOf
	lastRetention atomic.Pointer[retentionAt] // see View.Retention

	rescueUpdated atomic.Bool // see UpdateRescueFiles

	Condemned condemned // derived files that were found damaged
	Mending   mending   // for those of the index

	Endorsed atomic.Pointer[Endorsement] // the newest that others have cosigned; nil: nothing; stored by Endorse
	unaided  atomic.Pointer[Endorsement] // the newest that was served without its witnesses; nil: none
	Past     PastStates                  // for proofs about the past
}

// startup is where loading began, and what it found in the derived files and the blocks.
type startup struct {
	indexed   uint64          // the records that segments covered when the vault was opened
	indexedBy merkle.Hash     // leaf hash of the commit line at their end, as the index has it; zero: it does not say
	Runs      uint64          // as many runs
	saved     savedRun        // the unfinished run, as far as indexed includes it
	base      *statestore.Set // the state pages that the open began with; nil: none
	stumbled  uint64          // the size of the tree at which it could not begin; 0 if it could
	Entry     start           // where the open began
	policy    uint64          // the number of the policy in force there
	Synced    uint64          // how many records the open knew to be synced
	Longer    bool            // it is read while a writer or a sync is at work behind the checkpoint, or was cut off there
	lost      error           // why a sealed block could not be loaded; nil: all could
	Missed    []record.Block  // sealed blocks that the log records and the open did not find
	Mentioned block.Mark      // what had entered the blocks when the vault was opened

	Progress func(size uint64) error // see Reached; nil once the ledger is loaded
}

// Reached reports that loading has replayed the log up to a size. An error ends the loading.
func (s *startup) Reached(size uint64) error {
	if s.Progress == nil {
		return nil
	}
	return s.Progress(size)
}

// Notes are what loading reports to the operator.
type Notes struct {
	Recovered []string        // what the open put right, in plain words
	Found     []notice.Notice // what it met and left as it is
	Remade    []base.Finding  // derived files that it made again
	Missing   []string        // folders that lack derived files
	Absent    []record.Block  // sealed blocks whose files it did not find; recovery may have rebuilt them
}

// Owner is the live vault that a [Ledger] belongs to. Any goroutine may call its methods.
type Owner interface {
	// Writable says why the vault cannot be written now, or returns nil.
	Writable() error
	// Damaged reports damage to the log or the blocks that a read has met.
	Damaged(from damage.Source, err error)
	// KnownDamage returns what has been reported and not repaired.
	KnownDamage() []damage.Entry
	// Repaired reports a derived file that was rebuilt while the vault was in use.
	Repaired(f base.Finding)
	// RecoveryStart is the first record that recovery after a crash may write again. Segments and state pages that
	// end before it must be kept.
	RecoveryStart() uint64
	// Standalone reports whether the vault decides its own records, unlike a replica in a cluster or a mirror.
	Standalone() bool
	// Replica reports whether the vault is a replica in a cluster.
	Replica() bool
}

// scratchOwner is the [Owner] of a ledger that only replays.
type scratchOwner struct{}

func (scratchOwner) Writable() error { return base.ErrReadOnly }

func (scratchOwner) Damaged(damage.Source, error) {}

func (scratchOwner) KnownDamage() []damage.Entry { return nil }

func (scratchOwner) Repaired(base.Finding) {}

func (scratchOwner) RecoveryStart() uint64 { return base.NoLimit }

func (scratchOwner) Standalone() bool { return false }

func (scratchOwner) Replica() bool { return false }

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

// New returns a ledger for a vault's folder. Nothing is opened yet. owner is nil for a ledger that only replays.
func New(name string, dir fsx.Dir, host base.Host, o base.Options, owner Owner) *Ledger {
	if owner == nil {
		owner = scratchOwner{}
	}
	l := &Ledger{Name: name, Host: host, Options: o, Dir: dir, owner: owner, Recent: newRecent(0), segmentsTo: map[uint64]uint64{}}
	l.Docs.ledger, l.Pins.ledger = l, l
	l.Mending.Ctx, l.Mending.stop = context.WithCancel(context.Background())
	l.Mending.Tries = map[string]int{}
	return l
}

// Share returns a read-only ledger over the open files of l, which stay l's to close. why says why it is read-only.
func (l *Ledger) Share(why string, owner Owner) *Ledger {
	s := New(l.Name, l.Dir, l.Host, l.Options, owner)
	s.Options.ReadOnly, s.ReadOnly = true, notice.Of(why)
	s.Genesis, s.Docs.First, s.Docs.Founder, s.Recent = l.Genesis, l.Docs.First, l.Docs.Founder, l.Recent
	s.DataKeys, s.Indexes = l.DataKeys, l.Indexes
	s.Notes.Recovered, s.Notes.Found, s.Notes.Remade = l.Notes.Recovered, l.Notes.Found, l.Notes.Remade
	s.Journal, s.Blocks, s.Tiles, s.Index, s.Pages, s.read, s.opPlaces = l.Journal, l.Blocks, l.Tiles, l.Index, l.Pages, l.read, l.opPlaces
	return s
}

// View returns the newest durable position, or nil before the ledger is loaded.
func (l *Ledger) View() *View { return l.Current.Load() }

// Context ends when [Ledger.Stop] is called. Work in the background runs under it.
func (l *Ledger) Context() context.Context { return l.Mending.Ctx }

// Stop ends the repair of index segments, and all else that runs under [Ledger.Context].
func (l *Ledger) Stop() { l.Mending.stop() }

// Close closes the stores that are open.
func (l *Ledger) Close() error {
	var errs []error
	if l.Indexes != nil {
		l.Indexes.Close()
	}
	if l.Journal != nil {
		errs = append(errs, l.Journal.Close())
	}
	if l.Blocks != nil {
		errs = append(errs, l.Blocks.Close())
	}
	l.listed.close()
	if l.Index != nil {
		errs = append(errs, l.Index.Close())
	}
	if l.Pages != nil {
		l.Pages.Close()
	}
	return errors.Join(errs...)
}

// CurrentLog is what log/current is to say: a full file is the last one until a line
// goes to the next.
func (l *Ledger) CurrentLog() []byte {
	last, err := l.Journal.Position(l.View().Size() - 1)
	if err != nil {
		return nil
	}
	return []byte(journal.Name(last.File) + "\n")
}
