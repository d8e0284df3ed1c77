package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/tilestore"
)

// Options say how to check a vault.
type Options struct {
	Quick    bool                    // everything but the bytes of artifacts
	Resume   bool                    // go on with a check that was interrupted: sealed blocks that it verified are not read again
	Rebuild  bool                    // make every derived file that differs again, not only tiles and documents
	Progress func(done, total int64) // told how many bytes of log and blocks are checked; may be nil
	Scratch  fsx.Disk                // for the replay of a vault that cannot be written; may be nil
}

// Report is what a check found.
type Report struct {
	Vault     string
	Records   uint64 // lines of the log
	Size      uint64 // records that happened: up to the last commit
	Root      merkle.Hash
	State     merkle.Hash
	Blocks    uint64
	Artifacts uint64
	Tiles     uint64
	Bytes     int64 // read and hashed
	Findings  []base.Finding
	Notes     []notice.Notice // what the open that came first did
}

// Damaged reports whether anything was found that was not mended.
func (r *Report) Damaged() bool {
	return slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return !f.Mended })
}

// Run reads a whole vault again and holds everything in it against
// everything else: lines against tiles and commits, artifacts and blocks against
// their names, the state against its roots, the checkpoint against its
// signature. It lists all damage and never stops at the first. It needs no open
// vault, and works on one that refuses to open; if no other process holds the
// store and the vault opens, it recovers first and mends tiles and the copies of
// documents, which are derived. What that made again is among the findings, mended.
// Files that this process may not read are no findings: the error matches
// [fs.ErrPermission]. Nor is data of a newer release: the error then matches [base.ErrUnsupported].
func Run(ctx context.Context, s *store.Store, name string, o Options) (*Report, error) {
	end, err := s.Claim(name)
	if err != nil {
		return nil, err
	}
	alone := s.HoldsLock()
	end()
	if err := s.CheckVault(ctx, name); err != nil {
		return nil, err
	}
	c := &checker{ctx: ctx, opts: o, dir: s.VaultDir(name), report: &Report{Vault: name}, limit: base.NoLimit}
	if !o.Rebuild {
		c.archive.archive = s.Host().Archive
	}
	info := s.Describe(name)
	c.options, c.now, c.keysMayLag = *s.Options(), s.Host().Now, info.Mirror || s.InCluster()
	for _, folder := range []string{"log", "blocks", "wal", "tile", "index", "valueindex", "termindex", "state", "checkpoint", "meta/authority", "meta/policy", "meta/keys/pub"} {
		if err := MayRead(c.dir, folder); err != nil {
			return nil, base.OfVault(name, fmt.Errorf("the vault cannot be checked: %w; run the check as a user who can read the vault's entire directory", err))
		}
	}
	if o.Scratch != nil {
		c.borrowed = &borrowedDisk{Disk: o.Scratch}
	}
	pass := s.Damage(name).Begin(damage.Source{By: "check"})
	err = func() error {
		defer s.BeginCheck()()
		if !alone || s.Options().ReadOnly || !c.openFirst(s, name) {
			c.lookOnly(alone)
		}
		err := c.run()
		return errors.Join(err, c.endRun(errors.Join(err, c.archive.why)))
	}()
	if failure := c.borrowed.failed(); failure != nil {
		return runInMemory(ctx, s, name, o, failure)
	}
	if err == nil {
		err = c.remake(s)
	}
	if err == nil {
		c.meter.Finish()
		err = errors.Join(ctx.Err(), c.incomplete(), c.leftOut())
	}
	if s.IsClosed() {
		return nil, base.ErrClosed // what it found may only be that
	}
	c.remember(pass, err)
	return c.report, err
}

// MayRead looks for files that this process may not open, in a folder or as a file: they
// may be whole. Whatever else is wrong with them is for others to say.
func MayRead(dir fsx.Dir, name string) error {
	f, err := dir.Open(name)
	if err == nil {
		return f.Close()
	}
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	entries, err := dir.ReadDir(name)
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	for _, e := range entries {
		if err := MayRead(dir, name+"/"+e.Name); err != nil {
			return err
		}
	}
	return nil
}

// lookOnly prepares a check that changes nothing. alone says that no other
// process can write meanwhile.
func (c *checker) lookOnly(alone bool) {
	mark, clean := vaultdir.ReadClean(c.dir) // before the checkpoint, which a writer may replace
	c.readCheckpoint()
	c.formerTiles, c.tilesTo = c.namesBelow("tile"), c.head.Size // behind it: tiles are written before what covers them
	unpublished := errors.Is(c.headErr, fs.ErrNotExist)
	if unpublished {
		c.sayUnpublished(alone)
	}
	if clean && alone {
		c.mark = &mark
		return
	}
	if unpublished && alone {
		c.note("the vault was not closed cleanly, so writes that a crash left incomplete at the end of the log and blocks are reported as damage")
		return
	}
	if clean && !unpublished && c.head.Size < mark {
		c.find("checkpoint", -1, "the checkpoint has size %d, but the vault was closed at size %d", c.head.Size, mark)
	}
	// What is published cannot change; behind it another process may be writing,
	// or a crash may have left what a command that writes will bring in order.
	c.limit = c.head.Size
	c.note("checked up to the published checkpoint, size %d; later records were not checked, because %s",
		c.head.Size, map[bool]string{true: "the vault was not closed cleanly", false: "another process may be writing to the vault"}[alone])
}

// sayUnpublished says what follows from there being no checkpoint. It is derived, but
// readers need one, and not every vault can publish another.
func (c *checker) sayUnpublished(alone bool) {
	mirror, _ := vaultdir.ReadMirror(c.dir)
	_, err := c.dir.Stat(vaultdir.LogKey)
	switch {
	case mirror != "":
		c.find("checkpoint", -1, "the file is missing, probably because the first sync of this mirror did not finish; run graven sync again")
	case errors.Is(err, fs.ErrNotExist):
		c.find("checkpoint", -1, "the file is missing, so the vault cannot be read, and a new checkpoint cannot be published without the log's signing key, %s; restore the checkpoint from a copy, or install the key with %s", vaultdir.LogKey, notice.Run("graven adopt --key FILE"))
	case !alone:
		c.find("checkpoint", -1, "the file is missing, and another process may be writing, so the end of the log is unknown and nothing was checked; the next write publishes a new checkpoint")
	default:
		c.note("there is no checkpoint; the next command that writes publishes one")
	}
}

// readCheckpoint reads the published checkpoint, once: beside a writer the next
// look would find another. Of one that does not verify the size is taken as it
// stands, to know where to look.
func (c *checker) readCheckpoint() {
	c.head, _, c.headErr = vaultdir.ReadCheckpoint(c.dir)
	if c.headErr != nil {
		c.head = proof.Checkpoint{Size: vaultdir.CheckpointSize(c.dir)}
	}
}

func (c *checker) note(format string, args ...any) {
	c.report.Notes = append(c.report.Notes, notice.Sprintf(format, args...))
}

// openFirst lets an open bring everything into the files, and notes what it did.
// It reports false if this process may not write here, which is no damage.
func (c *checker) openFirst(s *store.Store, name string) bool {
	if s.Opened(name) == nil {
		c.lookBefore()
	}
	v, opened, err := s.OpenVault(c.ctx, name)
	c.opened = opened
	if err == nil {
		if err = v.Publish(); errors.Is(err, base.ErrReadOnly) {
			err = nil
		}
		// This process may go on writing: what is published cannot change.
		if v.Ledger().ReadOnly.Text == "" {
			c.live = v
		} else if v.Mirror() != "" {
			c.mirror, c.store = v, s
		}
		if c.limit = v.Published(); v.Ledger().ReadOnly.Text != "" {
			c.limit = v.View().Size() // nobody writes: all that the open found whole
		}
		c.report.Notes = append(c.report.Notes, v.Ledger().Notes.All()...)
	} else if errors.Is(err, base.ErrUnsupported) && !errors.Is(err, block.ErrUnknownVersion) { // a block's record has its version
		c.leaveOut("the recovery at startup", err)
		return false
	} else if !errors.Is(err, base.ErrDamaged) && base.CannotWrite(err) {
		note := notice.Of(err)
		if why, has := errors.AsType[notice.Notice](err); has && why.Kind == notice.KeyNotUsed {
			note = why
		}
		c.report.Notes = append(c.report.Notes, note)
		return false
	}
	if err != nil {
		c.find("", -1, "the vault cannot be opened: %v", err)
		c.inconclusive = !errors.Is(err, base.ErrDamaged)
	} else if v.WALLost() {
		c.findBenign("wal", v.Ledger().ReadOnly)
	}
	if err == nil && opened {
		c.report.Findings = append(c.report.Findings, v.Ledger().Notes.Remade...)
	}
	c.readCheckpoint()
	if err == nil && c.headErr == nil {
		c.limit = max(c.limit, c.head.Size) // at least what was published a moment ago
	}
	return true
}

// checker is one check under way.
type checker struct {
	borrowed  *borrowedDisk // nil without Options.Scratch
	replayDir fsx.Dir       // has checkFolder, if the replay writes there

	archive  archiveReader
	replayed func(v *ledger.Ledger, size uint64)

	ctx    context.Context
	opts   Options
	dir    fsx.Dir
	report *Report

	options    base.Options     // of the store
	keysMayLag bool             // the vault is a mirror or a replica
	now        func() time.Time // the clock of the vault's store; nil for a copy outside one

	head      proof.Checkpoint // published
	headErr   error            // why head is not verified
	genesis   *record.Genesis
	limit     uint64  // records from here on are not looked at: they may be growing
	mark      *uint64 // the size at which the vault was closed; nil if that does not bind
	opened    bool    // the vault was opened for this check
	remakes   []int   // findings that are about index and state pages
	progress  checkRun
	keeps     bool                   // the replay's index and pages become the vault's; see CopyAndIndex
	scratched bool                   // checkFolder is of this check
	suspects  []base.Finding         // segments that are not what the replay gives
	live      *vault.Vault           // opened for writing by this process, which may go on meanwhile; nil: nothing is mended
	mirror    *vault.Vault           // a mirror that this process has alone: copies of documents are made again; nil: it is none
	store     *store.Store           // that has the mirror, and may fill it meanwhile
	lines     uint64                 // of the log that were read
	grid      []journal.Pos          // of every 256th line
	lastFile  uint64                 // the log file that the last line stands in
	tiles     *tilestore.Store       // the tree of the records up to the last commit, if no vault is open that has it
	patched   map[uint64]merkle.Hash // leaves of lines that are not what was committed
	grown     uint64                 // leaves of the tree
	roots     map[uint64]merkle.Hash // of the tree before each authority record
	headRoot  merkle.Hash            // of the tree at the size of the checkpoint, if grown has reached it
	treeLost  bool                   // the tree does not reach the last commit
	newest    []commitAt             // the last commits, a few
	atHead    []commitAt             // the last commits that the checkpoint covers, a few
	blocks    []record.Block         // of all block records
	blockSeqs []uint64               // of the same records
	broken    uint64                 // the first record that is not what was committed; noLimit if none
	order     *block.Order           // of the replay
	turns     chan struct{}          // see startTask
	reliable  *int                   // findings before the process ran out of descriptors; nil if it has not
	inTables  uint64                 // artifacts of the numbered blocks that were loaded
	meter     checkMeter
	newer     error    // about the first data of a newer release
	omitted   []string // what was not checked because of such data

	// For the register of damage, which needs the affected values:
	chunked      []base.Finding // damaged chunks, with the value that they belong to
	unreachable  []base.Finding // values after a frame that cannot be read
	inconclusive bool           // the vault did not open for another reason than damage

	formerIndex []string // the files below index/ and state/, as they were then after a clean end; nil: nobody has looked
	formerTiles []string // the files below tile/, as they were then; nil: nobody has looked
	tilesTo     uint64   // the size whose tiles were written then
}

// commitAt is a commit line's place.
type commitAt struct {
	seq uint64
	at  journal.Pos
}

// fewCommits is how many commits are kept: which of the last is damaged turns out one
// commit later, or when the checkpoint has been looked at.
const fewCommits = 3

// commit remembers a commit.
func (c *checker) commit(at commitAt) {
	keep := func(list []commitAt) []commitAt {
		if len(list) == fewCommits {
			list = slices.Delete(list, 0, 1)
		}
		return append(list, at)
	}
	c.newest = keep(c.newest)
	if at.seq < c.head.Size {
		c.atHead = keep(c.atHead)
	}
}

// wholeSize is the size behind the last commit before anything that is damaged; 0 if
// that is not among those kept.
func (c *checker) wholeSize() (size uint64) {
	for _, commit := range slices.Concat(c.atHead, c.newest) {
		if commit.seq < c.broken {
			size = max(size, commit.seq+1)
		}
	}
	return size
}

// checkMark holds the mark of a clean end against log and checkpoint.
func (c *checker) checkMark() error {
	if c.mark == nil {
		return nil
	}
	if *c.mark != c.report.Size {
		c.find(vaultdir.CleanFile, 0, "the file says that the vault was closed at size %d, but the log holds %d records up to its last commit", *c.mark, c.report.Size)
	}
	if !errors.Is(c.headErr, fs.ErrNotExist) && c.head.Size != *c.mark {
		c.find("checkpoint", -1, "the checkpoint has size %d, but the vault was closed at size %d", c.head.Size, *c.mark)
	}
	return nil
}

func (c *checker) find(file string, offset int64, format string, args ...any) {
	c.add(base.Findingf(file, offset, format, args...))
}

// add takes a finding into the report, as one line: errors that were joined have several.
func (c *checker) add(f base.Finding) {
	c.noteCause(f.Facts)
	f.What = strings.ReplaceAll(f.What, "\n", "; ")
	c.report.Findings = append(c.report.Findings, f)
}

// read notes that n more bytes were read.
func (c *checker) read(n int64) error {
	c.report.Bytes += n
	c.meter.add(n)
	return c.ctx.Err()
}

func (c *checker) run() (err error) {
	defer func() { err = cmp.Or(c.dropUnreliable(), err) }()
	c.broken = base.NoLimit
	g, err := vaultdir.ReadGenesis(c.dir)
	if err == nil {
		err = logscan.NewerCommits(c.dir)
	}
	if errors.Is(err, base.ErrUnsupported) {
		c.leaveOut("the records, values and state", err)
		return nil
	}
	if err != nil {
		c.find(vaultdir.LogName(0), 0, "%v", err)
		return nil // without genesis nothing says what the rest should be
	}
	c.genesis = g
	if mirror, _ := vaultdir.ReadMirror(c.dir); g.Name != c.report.Vault && mirror == "" {
		c.find(vaultdir.LogName(0), 0, "the log belongs to vault %q, not to %q", g.Name, c.report.Vault)
	}
	if c.limit == 0 {
		return c.checkCheckpoint() // which would say how much there is to look at
	}
	if err := c.beginRun(); err != nil {
		return err
	}
	c.meter.begin(c.dir, c.opts)
	defer c.closeTiles()
	for _, step := range []func() error{c.checkLog, c.checkMark, c.checkCheckpoint, c.checkTiles, c.checkBlocks, c.checkRescue, c.noteStrangers} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
