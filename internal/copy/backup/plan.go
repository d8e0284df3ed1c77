package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/rescue"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
	"graven/internal/util/slicex"
)

// planned is a file that a backup is to hold. Everything but the bytes is known
// before the first of them is copied, so the manifest is too.
type planned struct {
	backedUp
	private bool                      // for its owner only
	write   func(w io.Writer) error   // puts out its bytes, as they are now
	explain func(got record.ID) error // what is wrong when they have another hash
	pass    *base.MeterPass           // counts the bytes that are put out; may be nil
	tail    *tail                     // nil unless the earlier backup's bytes of it count as verified
	block   *record.Block             // nil unless it is a sealed block or its stub

	fault *backupwire.Fault // nil unless the vault cannot read the block
	anew  bool              // an open block does not continue the earlier backup's, because one of the two has lost values
}

// backupPlan is a backup at the position of a published checkpoint. The files of
// open blocks stay open, since the vault's owner may seal and remove them at any
// time; close gives them back.
type backupPlan struct {
	v     Vault // open for reading at that position
	head  proof.Checkpoint
	note  []byte
	time  time.Time
	files []planned // log files last: they are what the rest hangs on
	notes []notice.Notice
	open  []io.Closer
	total int64 // bytes of all files

	warnings []notice.Notice // see [Report]

	states  hashStates // of the files that grow
	resumed bool       // what the earlier backup has was not read again

	stubs map[record.ID]bool // the blocks that had the stub of a disposal when the plan began

	pinned map[record.ID]fsx.File // see [backupPlan.pin]

	held   *Held
	waited time.Duration // for evicted blocks that were unavailable

	warnAgain func() []notice.Notice // computes warnings anew
}

func (p *backupPlan) close() error {
	var errs []error
	for _, f := range p.open {
		errs = append(errs, f.Close())
	}
	return errors.Join(append(errs, p.v.Close())...)
}

// planBackup verifies the log up to the vault's position and lists what belongs
// to it. roots are those at sizes that the caller asks for. read is told the bytes of the log. If earlier is not
// nil, it reads only what is newer, where it can.
func planBackup(ctx context.Context, v Vault, o Options, held *Held, earlier *earlierBackup, roots map[uint64]merkle.Hash, read func(n int64)) (*backupPlan, error) {
	w := v.View()
	p := &backupPlan{v: v, head: w.Head(), note: w.Note(), states: hashStates{}, held: held, pinned: map[record.ID]fsx.File{}}
	if w.CosignedNote() != nil {
		p.note = w.CosignedNote()
	}
	if err := v.Ledger().Newer(); err != nil {
		return p, fmt.Errorf("a backup could miss files or values: %w", err)
	}
	// First of all, before their owner seals them.
	walks, err := p.openBlocks()
	if err != nil {
		return p, err
	}
	l := logscan.NewLogReader(ctx, v.Ledger().Genesis, w.Head().Size, logscan.LogFilesOf(v.Ledger().Dir))
	l.Roots, l.Read = roots, read
	var blocks []record.Block
	if earlier != nil {
		blocks, p.resumed = p.resumeLog(l, earlier)
	}
	if err := l.Run(); err != nil {
		return p, err
	}
	if root := l.Scan.Tree.Root(); root != w.Head().Root {
		return p, fmt.Errorf("%w: the first %d records of the log have root %v, the published checkpoint says %v", base.ErrDamaged, w.Head().Size, root, w.Head().Root)
	}
	p.time, blocks = l.Scan.Time, append(blocks, l.Scan.Blocks...)
	p.stubs = map[record.ID]bool{}
	for _, id := range v.Ledger().Blocks.Stubs() { // one listing, instead of a look at each block
		p.stubs[id] = true
	}
	for _, rec := range blocks {
		f, err := p.sealedOrLess(ctx, rec)
		if err != nil {
			return p, err
		}
		p.add(f)
	}
	if err := p.pin(); err != nil {
		return p, err
	}
	unnamed, err := p.sealedMeanwhile(blocks)
	if err != nil {
		return p, err
	}
	walks = append(walks, unnamed...)
	for _, walk := range walks {
		f, ok := planned{}, false
		if p.resumed && !v.Ledger().Blocks.HasHoles() {
			f, ok = p.resumeBlock(ctx, walk, earlier)
		}
		if !ok {
			f, err = p.openBlock(ctx, walk)
		}
		if err != nil {
			return p, err
		}
		p.add(f)
	}
	if err := p.around(o); err != nil {
		return p, err
	}
	for _, part := range l.Parts {
		f := p.logFile(part)
		if p.resumed {
			if had, listed := earlier.File(f.Name); listed && had.Grows {
				f.tail = earlier.tail(had, p.copyOf(f.Name, had.Size, f.Size))
			}
		}
		p.add(f)
	}
	p.states[l.Parts[len(l.Parts)-1].Name()] = stateOf(l.Sum)
	if len(p.files) > maxBackupFiles {
		return p, fmt.Errorf("%w: the vault has %d files, but a backup can hold at most %d", base.ErrUnsupported, len(p.files), maxBackupFiles)
	}
	return p, nil
}

// report remembers an error from reading the vault, if it is damage.
func (p *backupPlan) report(err error) {
	if errors.Is(err, base.ErrDamaged) {
		_ = p.v.Ledger().Report(damage.Source{By: "backup"}, err)
	}
}

func (p *backupPlan) add(f planned) {
	p.files = append(p.files, f)
	p.total += f.Size
}

// manifest is what the backup will say of itself.
func (p *backupPlan) manifest() *Manifest {
	m := &Manifest{vault: p.v.Ledger().Genesis.Vault, name: p.v.Ledger().Genesis.Name, time: p.time, Note: p.note, head: p.head}
	files := slicex.Map(p.files, func(f planned) backedUp { return f.backedUp })
	m.list(files)
	return m
}

// logFile is a log file as far as it was verified.
func (p *backupPlan) logFile(part logscan.LogPart) planned {
	f := p.part(part.Name(), part.Size)
	f.Hash = part.Hash
	f.explain = func(got record.ID) error {
		return flaw.Errorf("%w: %s: the first %d bytes changed during the backup, from SHA-256 %s to %s", base.ErrDamaged, flaw.File(part.Name()), part.Size, part.Hash.Hex(), got.Hex())
	}
	return f
}

// part is the beginning of a file of the vault.
func (p *backupPlan) part(name string, size int64) planned {
	return planned{backedUp: backedUp{Name: name, Size: size}, write: p.copyOf(name, 0, size)}
}

// copyOf returns what puts out the bytes of a file of the vault from an offset up to a size.
func (p *backupPlan) copyOf(name string, from, size int64) func(w io.Writer) error {
	return func(w io.Writer) error {
		in, err := p.v.Ledger().Dir.Open(name)
		if err != nil {
			return base.WrapDamage(flaw.Errorf("%s: %w", flaw.File(name), err))
		}
		n, err := io.Copy(w, io.NewSectionReader(in, from, size-from))
		if n += from; err == nil && n < size {
			err = flaw.Errorf("%w: %s ends at offset %d, expected %d bytes", base.ErrDamaged, flaw.File(name), n, size)
		}
		return errors.Join(err, in.Close())
	}
}

// sealed is a sealed block, whose record says its hash.
func (p *backupPlan) sealed(rec record.Block) planned {
	f := planned{backedUp: backedUp{Name: SealedBlock(rec.ID), Hash: rec.ID, Size: int64(rec.Size)}, block: &rec}
	f.write = func(w io.Writer) error {
		to := &iox.ErrWriter{W: w}
		mended, err := p.copySealed(rec, to)
		if mended > 0 {
			p.mended(f.Name, mended)
		}
		if err = disposedMeanwhile(err); to.Err == nil {
			p.report(err)
		}
		return err
	}
	f.explain = func(got record.ID) error {
		err := flaw.Errorf("%w: %s: the first %d bytes have SHA-256 %s, which does not match the file name; run %w with another backup to restore the file", base.ErrDamaged, flaw.File(f.Name), rec.Size, got.Hex(), notice.Run("graven repair --from BACKUP"))
		p.v.Ledger().Blocks.CheckSealed(rec, func(d *block.Damage) {
			if d.What != "file" {
				err = errors.Join(err, d) // where in it
			}
		})
		p.report(err)
		return err
	}
	return f
}

func SealedBlock(id record.ID) string {
	return "blocks/sealed/" + id.Hex()[:2] + "/" + id.Hex() + ".blk"
}

func OpenBlockName(class string, number uint64) string {
	return fmt.Sprintf("blocks/open/%s-%08d.blk", class, number)
}

// openBlocks opens the files of all open blocks that hold what the log mentions.
func (p *backupPlan) openBlocks() (walks []*vaultdir.OpenWalk, err error) {
	for _, b := range p.v.Ledger().Blocks.OpenBlocks() {
		if b.Count == 0 {
			continue
		}
		in, err := p.v.Ledger().Dir.Open(OpenBlockName(b.Class, b.Number))
		if err != nil {
			return nil, err
		}
		p.open = append(p.open, in)
		walks = append(walks, p.walk(in, b.Class, b.Number, b.Count))
	}
	return walks, nil
}

// sealedMeanwhile opens the blocks that no record before the position names, and that were
// sealed, and their open files removed, before this reader came. In the backup they are
// open blocks, as they were at the position.
func (p *backupPlan) sealedMeanwhile(named []record.Block) (walks []*vaultdir.OpenWalk, err error) {
	isNamed := map[block.OpenBlock]bool{}
	for _, rec := range named {
		if rec.Number != nil {
			isNamed[block.OpenBlock{Class: rec.Class, Number: *rec.Number}] = true
		}
	}
	for _, at := range p.v.Ledger().Startup.Mentioned.Classes {
		for number := range at.Number + 1 {
			if isNamed[block.OpenBlock{Class: at.Class, Number: number}] {
				continue
			}
			id, count, ok := p.v.Ledger().Blocks.SealedOf(at.Class, number)
			if !ok {
				continue
			}
			if number == at.Number {
				count = at.Count
			}
			in, err := p.v.Ledger().Dir.Open(SealedBlock(id))
			if err != nil {
				return nil, err
			}
			p.open = append(p.open, in)
			walks = append(walks, p.walk(in, at.Class, number, int(count)))
		}
	}
	return walks, nil
}

// walk reads the first frames of a numbered block from a file.
func (p *backupPlan) walk(in fsx.File, class string, number uint64, count int) *vaultdir.OpenWalk {
	w := &vaultdir.OpenWalk{Name: OpenBlockName(class, number), In: in, Count: count, Mend: p.healed, Hole: p.v.Ledger().Blocks.IsHole}
	w.Header = block.AppendHeader(nil, block.Header{Vault: p.v.Ledger().Genesis.Vault, Class: class, Number: number})
	return w
}

// healed is the second copy of an artifact; nil if there is none.
func (p *backupPlan) healed(id record.ID) []byte {
	b, err := p.v.Ledger().Blocks.ReadHealed(id)
	if err != nil {
		return nil
	}
	return b
}

// mended notes that second copies took the place of artifacts that rotted.
func (p *backupPlan) mended(name string, n int) {
	p.notes = append(p.notes, notice.Sprintf("%s: %d damaged artifacts have an intact second copy, which the backup uses instead", name, n))
}

// openBlock is the part of an open block that the log mentions, every artifact
// of it hashed.
func (p *backupPlan) openBlock(ctx context.Context, w *vaultdir.OpenWalk) (planned, error) {
	sum, first := sha256.New(), sha256.New()
	had, listed := p.held.earlier.File(w.Name)
	size, err := w.Copy(iox.ContextWriter(ctx, io.MultiWriter(sum, iox.KeepFirst(first, had.Size))))
	if err != nil {
		return p.damagedOpen(ctx, w, err)
	}
	f := p.walked(w, sum, size)
	f.anew = listed && record.ID(first.Sum(nil)) != had.Hash
	return f, nil
}

// walked plans an open block whose bytes a hash has taken.
func (p *backupPlan) walked(w *vaultdir.OpenWalk, sum hash.Hash, size int64) planned {
	name := w.Name
	p.states[name] = stateOf(sum)
	if w.Mended > 0 {
		p.mended(name, w.Mended)
	}
	f := planned{backedUp: backedUp{Name: name, Hash: record.ID(sum.Sum(nil)), Size: size}}
	f.write = func(to io.Writer) error {
		_, err := w.Copy(to)
		return err
	}
	f.explain = func(record.ID) error {
		return flaw.Errorf("%w: %s changed while it was read", base.ErrDamaged, flaw.File(name))
	}
	return f
}

// around are the files that stand around log and blocks.
func (p *backupPlan) around(o Options) error {
	v := p.v
	readme, script := rescue.Files()
	p.bytes("README.txt", readme)
	p.bytes("rescue.sh", script)
	p.bytes("checkpoint", p.note)
	a := v.View().Authority()
	copies := a.Copies()
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		p.bytes(name, copies[name])
	}
	p.bytes(vaultdir.PolicyFile, append(slices.Clone(v.View().Policy().Text), '\n'))
	for i, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		if i < len(a.Vkeys) {
			p.bytes(name, []byte(a.Vkeys[i]+"\n"))
		}
	}
	p.bytes(vaultdir.CleanFile, vaultdir.CleanMark(p.head.Size))
	// Whoever puts the folder itself into a store has made a restore, too.
	p.bytes(vaultdir.RestoredFile, vaultdir.RestoredMark(p.head.Size))
	if !o.WithKeys {
		return nil
	}
	// Others may change the keys meanwhile, and these may be encrypted: whose they are, the files
	// say that announce writes behind them and before them.
	inStep := a.IsAnnounced(v.Ledger().Dir)
	for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
		b, err := v.Ledger().Dir.ReadFile(name, 8192)
		if errors.Is(err, fs.ErrNotExist) && name == vaultdir.CosignerKey {
			p.notes = append(p.notes, notice.Of(name+" is missing from the vault, so it is not in the backup"))
			continue
		}
		if err != nil {
			return fmt.Errorf("reading a signing key for the backup: %w", err)
		}
		p.bytes(name, b)
		p.files[len(p.files)-1].private = true
	}
	if s := vaultdir.Succeeded(v.Ledger().Dir, v.Ledger().Genesis); !inStep || s != nil && uint64(len(s.Reigns)) > a.Number+1 {
		return fmt.Errorf("%w: a key rotation is in progress; try again in a moment; if a crash interrupted the rotation, first run a command that writes", base.ErrBusy)
	}
	return nil
}

// bytes adds a small file.
func (p *backupPlan) bytes(name string, b []byte) {
	p.add(planned{
		backedUp: backedUp{Name: name, Hash: record.IDOf(b), Size: int64(len(b))},
		write:    func(w io.Writer) error { _, err := w.Write(b); return err },
		explain: func(record.ID) error {
			return flaw.Errorf("%w: %s changed in memory", base.ErrDamaged, flaw.File(name))
		},
	})
}
