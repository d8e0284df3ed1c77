package repair

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/logscan"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// Repaired is a file of a vault that was replaced, or could not be, or not with all
// that the log mentions in it: such a file may be there twice.
type Repaired struct {
	File string // relative to the vault's folder; "log" or "blocks" if nothing tells which
	What string // what was wrong with it
	Kept string // where the damaged file is now; empty if there was none
	Err  error  // why it was not replaced; nil if it was
}

// Options say what a repair goes by besides the vault itself.
type Options struct {
	// VKey is the log's verifier key. It is wanted where the vault has lost its checkpoint
	// and what names its key; empty: the vault says it.
	VKey string
	// Progress is told how many bytes of log and blocks are verified. It may be nil.
	Progress ProgressReporter
}

// Report says what a repair did.
type Report struct {
	Vault   string
	Size    uint64 // up to which the log was verified
	Files   []Repaired
	Checked int // files of log and blocks that were looked at
}

// Damaged is how many files were damaged.
func (r *Report) Damaged() int {
	files := map[string]bool{}
	for _, f := range r.Files {
		files[f.File] = true
	}
	return len(files)
}

// Failed reports whether damage was found that is still there.
func (r *Report) Failed() bool {
	return slices.ContainsFunc(r.Files, func(f Repaired) bool { return f.Err != nil })
}

// repaired reports whether a finished repair has removed the damage of an entry.
func (r *Report) repaired(e damage.Entry) (replaced bool) {
	for _, f := range r.Files {
		// A block has its hash in the names of its stubs and of its archived copy too.
		if f.File == e.File || strings.HasPrefix(f.File, "blocks/") && strings.Contains(e.File, "/"+strings.TrimSuffix(path.Base(f.File), path.Ext(f.File))) {
			if f.Err != nil {
				return false
			}
			replaced = true
		}
	}
	// Damage to one file also causes findings about these, all of which a successful repair has verified.
	follows := strings.HasPrefix(e.File, "log/log-") || strings.HasPrefix(e.File, "blocks/open") ||
		slices.Contains([]string{"", "log", "blocks", "checkpoint", vaultdir.CleanFile}, e.File)
	return replaced || follows && e.Scope == "" && len(r.Files) > 0 && !r.Failed()
}

// Run replaces damaged log files, sealed blocks and open blocks of a vault with
// the bytes of a backup of it, or of any other copy of its folder. Nobody's word
// is taken for those bytes: a log file must continue the chain of commits up to
// the vault's own signed checkpoint, a sealed block must have the hash that its
// record says, and the artifacts of open blocks are those that the log mentions,
// taken by their ids. What is sound is not touched, whatever the copy holds. The
// vault need not open; it must not be open in this process.
//
// Without a checkpoint of its own a log that is whole by its commits stays as it is.
// Otherwise the copy's checkpoint is taken if it is signed by the key that the vault's
// first record leads to, or that a person gave: [base.ErrDamaged] says that neither is there.
// A commit of the vault's own that the copy contradicts is [base.ErrConflict], and nothing is touched.
//
// The damaged file is kept: it gets a second name below meta/host/cut before
// the sound one takes its place, at once. So a crash leaves the one or the other, and
// Repair may be run again. What cannot be replaced is in the report, with why, and so is
// what nobody has; the error is for what ended the work. It matches [base.ErrConflict] if the
// copy is of another vault, or of another history where that is in question.
func Run(ctx context.Context, s *store.Store, name string, from fsx.Disk, o Options) (*Report, error) {
	if s.Options().ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	end, err := s.Claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if s.Opened(name) != nil {
		return nil, fmt.Errorf("vault %q: %w: the vault is open in this process; close it before repairing it", name, base.ErrInvalid)
	}
	if err := errors.Join(s.CheckVault(ctx, name), s.CloseVault(name)); err != nil { // a sync may have left it open
		return nil, err
	}
	disk := fsx.Under(s.Host().Disk, vaultdir.VaultsName+"/"+name)
	r := &repairer{
		ctx: ctx, opts: *s.Options(), vkey: strings.TrimSpace(o.VKey),
		dir: fsx.NewDir(disk, fsx.RepairRules()), from: from, copy: fsx.NewDir(from, nil),
		now: s.Host().Now, report: &Report{Vault: name}, ends: map[uint64]int64{},
		disposals: disposals{seqs: map[record.ID]uint64{}}, archive: s.Host().Archive,
	}
	r.meter.begin(r, o.Progress)
	if err := r.run(); err != nil {
		return r.report, base.MarkFull(base.OfVault(name, err))
	}
	r.meter.Finish()
	s.Damage(name).Clear(r.report.repaired)
	return r.report, nil
}

// repairsFile lists what repairs have replaced. Only people read it, so it is never
// read here, and may have any length.
const repairsFile = "meta/host/repairs"

// note adds a row to the list of repairs, right before the file is replaced. What a
// crash or a failure in between leaves is a row too many, and the next repair writes
// another; a row behind the replacement could be missing for good.
func (r *repairer) note(done Repaired) error {
	f, err := r.dir.Append(repairsFile, true)
	if err != nil {
		return fmt.Errorf("the list of repairs: %w", err)
	}
	kept := done.Kept
	if kept == "" {
		kept = "nothing"
	}
	row := fmt.Appendf(nil, "%s replaced %s (%q), kept %s\n", r.now().UTC().Format(time.RFC3339), done.File, done.What, kept)
	end, err := f.Size()
	if err == nil && end > 0 {
		last := make([]byte, 1)
		if _, err = f.ReadAt(last, end-1); last[0] != '\n' {
			row = append([]byte{'\n'}, row...) // behind a row that a crash cut off
		}
	}
	if err == nil {
		_, err = f.WriteAt(row, end)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// repairer is one repair under way.
type repairer struct {
	ctx    context.Context
	opts   base.Options
	vkey   string  // of the log, if a person gave it
	dir    fsx.Dir // the vault
	from   fsx.Disk
	copy   fsx.Dir // where sound bytes may be: on from
	now    func() time.Time
	report *Report
	meter  repairMeter

	m          *backup.Manifest // of the copy, if it is a backup
	genesis    *record.Genesis
	ownGenesis bool             // it is the vault's own, and not only the copy's
	taken      map[string]int64 // how much of the copy's log files leads to the signed head; nil: that is not known yet
	closed     bool             // cleanly, where the verified log ends: nothing stands behind it
	ends       map[uint64]int64 // how long log files are, by their first record: of the last only if something says that no more was there

	held      []wal.Group // that the next open writes into the log again, in order, without artifacts
	heldWhole bool        // the write-ahead log is there, and nothing in it is damaged

	own    *block.Store // the vault's blocks, and the copy's, as far as they are asked for
	theirs *block.Store

	disposals    disposals
	sealedBlocks []record.Block // of the verified log

	archive block.Archive // nil if the host has none
	outages int           // evicted blocks that it did not return
}

func (r *repairer) run() error {
	for _, folder := range []string{"log", "blocks"} {
		if err := check.MayRead(r.dir, folder); err != nil {
			return err // not damaged as far as anybody knows
		}
	}
	if err := r.identify(); err != nil {
		return err
	}
	// What a repair that was cut off left half written.
	if err := backup.SweepAll(r.dir, []string{"log", "blocks/open", vaultdir.CutFolder}); err != nil {
		return err
	}
	if err := r.readHeld(); err != nil {
		return err
	}
	l, err := r.log()
	if err != nil || l == nil {
		return err
	}
	if err := r.heldLog(); err != nil {
		return err
	}
	if err := r.cutSurplus(); err != nil {
		return err
	}
	if err := r.checkpoint(l); err != nil {
		return err
	}
	r.meter.Reach(r.meter.log)
	r.sealedBlocks = l.sealed
	for _, rec := range l.sealed {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		if err := r.sealedOrStub(l, rec); err != nil {
			return err
		}
	}
	if err := r.openBlocks(l); err != nil {
		return err
	}
	return r.lostArtifacts(l.sealed)
}

// identify reads what both sides are of. The first line of the log may itself
// be what is damaged.
func (r *repairer) identify() error {
	text, err := r.copy.ReadFile(backup.ManifestFile, backup.MaxManifest)
	if err == nil {
		if r.m, err = backup.ReadSavedManifest(bytes.NewReader(text)); err != nil {
			return err
		}
		r.copy = fsx.NewDir(listed{r.from, r.m}, nil)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	theirs, err := vaultdir.ReadGenesis(r.copy)
	if errors.Is(err, fs.ErrNotExist) {
		return backup.ErrNoBackup
	}
	if err != nil {
		return fmt.Errorf("the copy: %w", err)
	}
	r.genesis, err = vaultdir.ReadGenesis(r.dir)
	if newer := cmp.Or(err, logscan.NewerCommits(r.dir)); errors.Is(newer, base.ErrUnsupported) {
		return newer
	}
	r.ownGenesis = err == nil && !r.copiedGenesis()
	if !r.ownGenesis {
		r.genesis = theirs
	}
	if r.genesis.Vault != theirs.Vault {
		return fmt.Errorf("%w: the copy holds vault %v (%s), but this is vault %v (%s)", base.ErrConflict, theirs.Vault, theirs.Name, r.genesis.Vault, r.genesis.Name)
	}
	if mirror, _ := vaultdir.ReadMirror(r.dir); theirs.Name != r.report.Vault && mirror == "" {
		return fmt.Errorf("%w: the copy holds vault %q, but this is vault %q", base.ErrConflict, theirs.Name, r.report.Vault)
	}
	return nil
}

// copiedGenesis reports whether the vault's own first commit is about the copy's first
// record and not about the vault's, which rotted and still is a record.
func (r *repairer) copiedGenesis() bool {
	own, copied := firstLines(r.dir), firstLines(r.copy)
	rec, err := record.Parse(bytes.TrimSuffix(own[1], []byte{'\n'}))
	if err != nil {
		return false
	}
	c, ok := rec.Body.(*record.Commit)
	return ok && c.Lines != record.IDOf(own[0]) && c.Lines == record.IDOf(copied[0])
}

// firstLines are the first two lines of a log, as far as they can be read.
func firstLines(dir fsx.Dir) (lines [2][]byte) {
	f, err := logscan.LogFilesOf(dir)(0)
	if err != nil {
		return lines
	}
	defer f.Close()
	in := logscan.NewLineReader(f)
	for i := range lines {
		line, _ := in.Next()
		lines[i] = bytes.Clone(line)
	}
	return lines
}

// listed is a backup's folder without what its manifest does not list: that means
// nothing.
type listed struct {
	fsx.Disk
	m *backup.Manifest
}

func (l listed) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if _, ok := l.m.File(name); !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return l.Disk.Open(name, mode)
}

func (l listed) Stat(name string) (fsx.Info, error) {
	if _, ok := l.m.File(name); !ok {
		return fsx.Info{}, &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
	}
	return l.Disk.Stat(name)
}

func (l listed) ReadDir(name string) ([]fsx.Entry, error) {
	entries, err := l.Disk.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fsx.Entry) bool {
		_, ok := l.m.File(path.Join(name, e.Name))
		return !ok && !e.Dir
	}), err
}

// fail adds damage that is left to the report.
func (r *repairer) fail(name, what string, err error) {
	r.report.Files = append(r.report.Files, Repaired{File: name, What: what, Err: err})
}

// replace keeps the damaged file under a second name and puts a sound one in its
// place. A copy that is not sound, or a full disk, changes nothing.
func (r *repairer) replace(name, what string, write func(io.Writer) error) error {
	done := Repaired{File: name, What: what}
	exists, err := r.dir.Exists(name)
	if err != nil {
		return err
	}
	// First all of the sound file is written and verified, without a name; the second
	// name of the damaged one and its row come right before it takes its place.
	keep := func(w io.Writer) error {
		if err := write(w); err != nil {
			return err
		}
		if exists {
			if done.Kept, err = r.keep(name); err != nil {
				return err
			}
		}
		return r.note(done)
	}
	done.Err = r.dir.ReplaceFrom(name, keep)
	r.report.Files = append(r.report.Files, done)
	if errors.Is(done.Err, fsx.ErrNoSpace) || r.ctx.Err() != nil {
		return errors.Join(done.Err, r.ctx.Err())
	}
	return nil
}

// keep gives a damaged file its second name, which follows from its bytes: doing it
// again keeps them once.
func (r *repairer) keep(name string) (kept string, err error) {
	info, err := r.dir.Stat(name)
	if err != nil {
		return "", err
	}
	// One that somebody has lengthened by a hole is not read to its end: its length
	// tells it from others that begin alike.
	const most = 1 << 30
	suffix := "unreadable"
	id, err := vaultdir.HashFirst(r.ctx, r.dir, name, min(info.Size, most))
	switch {
	case r.ctx.Err() != nil:
		return "", r.ctx.Err()
	case err == nil && info.Size > most:
		suffix = fmt.Sprintf("%s-%d", id.Hex()[:16], info.Size)
	case err == nil:
		suffix = id.Hex()[:16]
	}
	kept = vaultdir.CutFolder + "/" + name[strings.LastIndexByte(name, '/')+1:] + "-" + suffix
	if exists, err := r.dir.Exists(kept); err != nil || exists {
		return kept, err
	}
	return kept, r.dir.PublishLink(name, kept)
}
