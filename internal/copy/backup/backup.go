package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
)

// Options say how to back up a vault.
type Options struct {
	WithKeys bool                    // unprotected signing keys too; only tests set it, to build the backups that a restore must accept
	Progress func(done, total int64) // told how many bytes are copied, of those that an earlier backup lacks or that must be read again; may be nil
	// Verify reads again what the earlier backup has: all its files, and the vault's log and open blocks.
	Verify bool
	// SkipSample verifies none of the earlier backup's files. It is for a backup that is updated every minute.
	SkipSample bool
}

// Report says what a backup holds.
type Report struct {
	Vault   string
	ID      string // of the vault
	Origin  string
	Size    uint64 // records
	Root    merkle.Hash
	Time    time.Time // of the newest record
	Before  uint64    // size of the earlier backup that this one went on from; 0: there was none
	Files   int
	Bytes   int64           // of all files
	Written int64           // of those that had to be written
	Keys    bool            // signing keys are in it
	Notes   []notice.Notice // what was met and put right on the way

	Warnings []notice.Notice // about the vault's clock, retention and keyring, and writes that the backup may lack
}

// Stream takes a backup that goes elsewhere than into a folder, file by
// file, the manifest first.
type Stream interface {
	// File begins the next file. Exactly size bytes are written to it before the
	// call that begins the file after it. A private file is for its owner only.
	File(name string, size int64, private bool) (io.Writer, error)
}

// Run copies a vault into a folder, on its own or going on from an earlier
// backup there, as docs/decisions/0017 describes. It stands at the published
// checkpoint, which it publishes first if this process may write. Everything is
// verified while it is read, and what an earlier backup has is only sampled (see [Options.Verify]): a damaged source ends it with [base.ErrDamaged]. Until it
// ends well the earlier backup is what the folder holds, and can be restored; the
// next Backup goes on from what was written.
//
// Nobody waits for it: other processes may write meanwhile, and a store that was
// opened for reading gives up its lock for that. The error matches [base.ErrConflict] if the
// folder holds anything else than backups of this vault at or before its
// position, [base.ErrDamaged] if it holds a backup whose manifest is damaged, and
// [base.ErrLocked] if another process backs up to it. A report that comes with an error
// says in Before whether there is an earlier backup, which still counts.
func Run(ctx context.Context, s Store, name string, target fsx.Disk, o Options) (*Report, error) {
	return RunWith(ctx, s, name, target, o, nil)
}

// RunWith is [Run] with a step between the last file and the manifest, while the folder is locked. The step is told the
// number of records that the backup will have. If it fails, the earlier backup stays in force. If it has saved the signing
// keys, the backup drops the unprotected copies that an earlier one has made.
func RunWith(ctx context.Context, s Store, name string, target fsx.Disk, o Options, beforeCommit func(size uint64) (keysSaved bool, err error)) (*Report, error) {
	return runWith(ctx, s, name, target, o, resumeFrom, sampleBudget, beforeCommit)
}

func runWith(ctx context.Context, s Store, name string, target fsx.Disk, o Options, resumeFrom int64, budget budgetFunc, beforeCommit func(size uint64) (keysSaved bool, err error)) (*Report, error) {
	t, err := openBackup(target, s.Host().Owner)
	if err != nil {
		return nil, base.MarkFull(err)
	}
	o.Verify = o.Verify || !o.SkipSample && sampleIsDamaged(ctx, target, t.earlier, budget)
	t.verify, t.resumeFrom, t.beforeCommit = o.Verify, resumeFrom, beforeCommit
	report, err := backup(ctx, s, name, t, o)
	if t.plan != nil && (errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrUnavailable)) {
		report, err = t.partially(ctx, func(*receivingDir) (*Report, error) { return backup(ctx, s, name, t, o) })
	}
	return report, base.MarkFull(errors.Join(err, t.close()))
}

// Begin marks an empty folder as an unfinished backup, so that other files can be put there
// before [Run] runs. It leaves an existing backup as it is, and refuses every folder that
// Backup would refuse whatever the vault.
func Begin(s Store, target fsx.Disk) error { return begin(target, s.Host().Owner) }

func begin(target fsx.Disk, owner string) error {
	t, err := openBackup(target, owner)
	if err != nil {
		return base.MarkFull(err)
	}
	exists, err := t.dir.Exists(ManifestFile)
	if err == nil && !exists {
		err = t.dir.Replace(ManifestFile, []byte(unfinished))
	}
	return base.MarkFull(errors.Join(err, t.close()))
}

// ToStream is Backup into a stream, of everything. If it fails, files that
// the manifest promised are missing from the stream, and it cannot be restored.
func ToStream(ctx context.Context, s Store, name string, to Stream, o Options) (*Report, error) {
	return backup(ctx, s, name, &backupStream{to: to}, o)
}

// backupTarget is where the files of a plan go.
type backupTarget interface {
	// before describes the backup that is there.
	before() *Held
	// trusted is that backup if it need not be read again, and otherwise nil.
	trusted() *earlierBackup
	// begin is told what will come, before the first file.
	begin(p *backupPlan, m *Manifest) error
	// put takes one file and returns how many bytes of it were written.
	put(ctx context.Context, f *planned) (int64, error)
	// finish is called when all are there, and says what it met.
	finish(m *Manifest) (notes []notice.Notice, err error)
}

func backup(ctx context.Context, s Store, name string, t backupTarget, o Options) (report *Report, err error) {
	held := t.before()
	earlier := held.earlier
	roots := map[uint64]merkle.Hash{}
	if earlier != nil {
		roots[earlier.head.Size] = merkle.Hash{}
	}
	report = &Report{Vault: name}
	if earlier != nil {
		report.Before = earlier.head.Size
	}
	progress := newBackupMeter(s, name, earlier, o)
	p, err := planWithTries(ctx, s, name, o, held, t.trusted(), roots, progress)
	if err != nil {
		return report, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	m := p.manifest()
	report.ID, report.Origin, report.Size, report.Root, report.Time = m.vault.String(), m.head.Origin, m.head.Size, m.head.Root, m.time
	report.Bytes, report.Warnings = p.total, p.warnings
	if earlier != nil {
		if err := goesOn(earlier, m, roots); err != nil {
			return report, err
		}
	}
	if err := t.begin(p, m); err != nil {
		return report, err
	}
	progress.planned(p)
	for i := range p.files {
		if err := ctx.Err(); err != nil {
			return report, err
		}
		pass := progress.file(&p.files[i])
		n, err := t.put(ctx, &p.files[i])
		if err != nil {
			return report, fmt.Errorf("backing up %s: %w", p.files[i].Name, err)
		}
		report.Written += n
		pass.End()
	}
	if dir, is := t.(*backupDir); is && dir.beforeCommit != nil {
		var err error
		if dir.keysSaved, err = dir.beforeCommit(m.head.Size); err != nil {
			return report, err
		}
		report.Warnings = p.warnAgain() // the step may have saved the keys that they were about
	}
	notes, err := t.finish(m)
	report.Notes = append(p.notes, notes...)
	if err != nil {
		return report, err
	}
	progress.Finish()
	report.Files = len(m.Files)
	_, report.Keys = m.File(vaultdir.LogKey)
	return report, nil
}

// planWithTries opens the vault for reading and plans. Beside a writer an open
// block may be sealed, and its file gone, between the look at the checkpoint and
// the one at the block; then the next checkpoint knows of it.
func planWithTries(ctx context.Context, s Store, name string, o Options, held *Held, earlier *earlierBackup, roots map[uint64]merkle.Hash, progress *backupMeter) (*backupPlan, error) {
	for tries := 8; ; {
		v, err := s.ReaderOf(ctx, name)
		if err != nil {
			return nil, err
		}
		p, err := planBackup(ctx, v, o, held, earlier, roots, progress.scan.Add)
		if err == nil {
			p.warnAgain = func() []notice.Notice { return warningsOf(s, name, v) }
			p.warnings = p.warnAgain()
			return p, nil
		}
		// A wrong length in the earlier manifest also looks like damage, so a plan without that manifest decides.
		if p.resumed && errors.Is(base.WrapDamage(err), base.ErrDamaged) {
			full, err := planBackup(ctx, v, o, &Held{}, nil, nil, func(int64) {})
			p.open = append(p.open, full.open...)
			p.report(base.WrapDamage(err))
		} else {
			p.report(base.WrapDamage(err))
		}
		err = errors.Join(err, p.close())
		if tries--; tries == 0 || ctx.Err() != nil || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errreason.BlockDisposed) {
			return nil, base.WrapDamage(err)
		}
	}
}

func warningsOf(s Store, name string, v *vault.Vault) []notice.Notice {
	warnings := append(retentionadmin.New(forWarnings(s, v)).Warnings(), check.CapacityWarnings(v.Ledger())...)
	if warning := s.Unrecovered(name); warning != "" {
		warnings = append(warnings, notice.Backup.Of(warning))
	}
	return warnings
}

// goesOn refuses to write over the backup of something else.
func goesOn(earlier, now *Manifest, roots map[uint64]merkle.Hash) error {
	size := earlier.head.Size
	switch {
	case earlier.vault != now.vault:
		return fmt.Errorf("%w: the target holds a backup of vault %v (%s), but this is vault %v (%s); choose another directory", base.ErrConflict, earlier.vault, earlier.name, now.vault, now.name)
	case earlier.head.Origin != now.head.Origin && (size > now.head.Size || roots[size] != earlier.head.Root):
		return fmt.Errorf("%w: the existing backup has records of the origin %q that this vault, with the origin %q, lacks; nothing was changed; keep it, and back up to a new folder or prefix", base.ErrConflict, earlier.head.Origin, now.head.Origin)
	case size > now.head.Size:
		return fmt.Errorf("%w: the existing backup has size %d, but the vault has published only size %d; the vault has lost records or is an older copy; nothing was changed", base.ErrConflict, size, now.head.Size)
	case roots[size] == merkle.Hash{}: // no commit of this log ends there, so nobody has reckoned it
		return fmt.Errorf("%w: the existing backup ends with a commit at size %d, but the vault has no commit there; they are two different histories; nothing was changed; keep both", base.ErrConflict, size)
	case roots[size] != earlier.head.Root:
		return fmt.Errorf("%w: the existing backup has root %v at size %d, but the vault has %v; they are two different histories; nothing was changed; keep both", base.ErrConflict, earlier.head.Root, size, roots[size])
	}
	return nil
}

// backupStream gives a plan to a stream.
type backupStream struct{ to Stream }

func (t *backupStream) before() *Held { return &Held{} }

func (t *backupStream) trusted() *earlierBackup { return nil }

func (t *backupStream) begin(_ *backupPlan, m *Manifest) error {
	size, _ := m.measure()
	w, err := t.to.File(ManifestFile, size, false)
	if err != nil {
		return err
	}
	return m.Write(w)
}

func (t *backupStream) put(ctx context.Context, f *planned) (int64, error) {
	w, err := t.to.File(f.Name, f.Size, f.private)
	if err != nil {
		return 0, err
	}
	return f.Size, f.copyTo(ctx, w)
}

func (t *backupStream) finish(*Manifest) ([]notice.Notice, error) { return nil, nil }

// copyTo puts out a file's bytes and verifies them. It ends with the context.
func (f *planned) copyTo(ctx context.Context, w io.Writer) error {
	sum := sha256.New()
	if err := f.write(iox.ContextWriter(ctx, io.MultiWriter(sum, w, f.pass))); err != nil {
		return err
	}
	if got := record.ID(sum.Sum(nil)); got != f.Hash {
		return f.explain(got)
	}
	return nil
}
