package backup

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/util/iox"
)

// A backup that has failed to read the vault is planned once more, as a partial one. That plan reads every block that the
// target lacks. It replaces one that cannot be read by the stub of a lost block, or lists it without bytes if even that is
// impossible. The next backup tries the block again.

// patience bounds the time that a plan spends on evicted blocks that turn out to be unavailable.
const patience = time.Minute

var errNotTried = errors.New("it was not read, because earlier attempts have failed")

func faultOf(f *planned, err error) *backupwire.Fault {
	return &backupwire.Fault{Block: f.Name, Size: f.Size, Text: err.Error(), Damaged: errors.Is(err, base.ErrDamaged)}
}

// sealedOrLess is sealedOrStub, and in a partial plan whatever can be had instead.
func (p *backupPlan) sealedOrLess(ctx context.Context, rec record.Block) (planned, error) {
	f, err := p.sealedOrStub(rec)
	if p.held.partial == nil {
		return f, err
	}
	if err != nil {
		return p.withoutStub(rec, err)
	}
	if f.Name != SealedBlock(rec.ID) || p.held.has(f.Name, f.Size, f.Hash) == f.Size {
		return f, nil
	}
	l := p.v.Ledger()
	if err = errNotTried; !p.held.skip[f.Name] && (p.waited < patience || l.Blocks.Where(rec.ID) != block.Evicted) {
		began, notes := l.Host.Now(), p.notes
		err = f.copyTo(ctx, io.Discard)
		if p.notes = notes; errors.Is(err, base.ErrUnavailable) {
			p.waited += l.Host.Now().Sub(began)
		} else if err == nil || ctx.Err() != nil || errors.Is(err, base.ErrBusy) {
			return f, err
		}
	}
	f.fault = faultOf(&f, err)
	if stub, err := p.lost(rec); err == nil {
		stub.fault = f.fault
		return stub, nil
	}
	f.fault.Omitted = true
	return f, nil
}

// withoutStub plans a block whose stub the vault cannot read.
func (p *backupPlan) withoutStub(rec record.Block, err error) (planned, error) {
	if err = base.WrapDamage(err); !errors.Is(err, base.ErrDamaged) || p.held.archive == nil {
		return planned{}, err
	}
	f := p.sealed(rec)
	for _, name := range []string{block.StubFile(rec.ID), block.EvictedFile(rec.ID), f.Name} {
		if had, listed := p.held.earlier.File(name); listed && !p.held.lacks[name] {
			f.backedUp, f.Name = had, name
			f.fault = faultOf(&f, err)
			f.fault.Earlier = true
			return f, nil
		}
	}
	if errors.Is(err, fs.ErrNotExist) { // see planWithTries
		return f, err
	}
	f.fault = faultOf(&f, err)
	f.fault.Omitted = true
	return f, nil
}

// damagedOpen plans an open block that fails its verification, if the plan is a partial one for an archive. Later values go
// into the same block, so its bytes are sent as they are, after those that the archive has.
func (p *backupPlan) damagedOpen(ctx context.Context, w *vaultdir.OpenWalk, damage error) (planned, error) {
	size := p.v.Ledger().Blocks.OpenSize(strings.TrimPrefix(w.Name, "blocks/open/"))
	length, err := w.In.Size()
	if p.held.partial == nil || p.held.archive == nil || !errors.Is(damage, base.ErrDamaged) || err != nil || size == 0 || length < size {
		return planned{}, damage
	}
	p.report(damage)
	e := &earlierBackup{p.held.earlier, p.held.partial.States}
	f, earlier := p.resumeBlock(ctx, w, e)
	if !earlier {
		had, _ := e.File(w.Name)
		rest := &tail{sum: sha256.New}
		if e.states.resumed(had) != nil && had.Size <= size {
			rest = e.tail(had, nil)
		}
		rest.write = func(to io.Writer) error {
			_, err := io.Copy(to, io.NewSectionReader(w.In, rest.from, size-rest.from))
			return err
		}
		sum := rest.sum()
		if err := rest.write(iox.ContextWriter(ctx, sum)); err != nil {
			return f, err
		}
		w.Mended = 0
		f = p.walked(w, sum, size)
		f.tail = rest
	}
	f.fault = faultOf(&f, damage)
	f.fault.Earlier = earlier
	return f, nil
}

// checkReplaceable refuses to write over an intact open block, whose values a salvaged vault may have lost.
func (t *backupDir) checkReplaceable(had backedUp) error {
	in, err := t.dir.Open(had.Name)
	if err != nil {
		return err
	}
	defer in.Close()
	header, _ := bufio.NewReader(io.NewSectionReader(in, 0, had.Size)).ReadSlice('\n') // the walk meets the same error
	w := &vaultdir.OpenWalk{Name: had.Name, In: in, Mend: func(record.ID) []byte { return nil }}
	if err = w.CopyRange(io.Discard, int64(len(header)), had.Size); err == nil {
		return fmt.Errorf("%w: %s in the backup is intact, and differs from the vault's file; if the vault has lost values, run %w with this backup", base.ErrConflict, had.Name, notice.Run("graven repair --from BACKUP"))
	}
	if errors.Is(err, base.ErrDamaged) {
		return nil
	}
	return err
}

// admit notes a block that the vault cannot read. A folder has only one manifest, so a backup that can be restored is never
// replaced by one that lacks a newer block.
func (t *backupDir) admit(fault *backupwire.Fault) error {
	cause := fault.Err(base.ErrDamaged, base.ErrUnavailable)
	id, err := record.ParseID("sha256:" + strings.TrimSuffix(fault.Block[strings.LastIndexByte(fault.Block, '/')+1:], ".blk"))
	if err != nil || fault.Block != SealedBlock(id) || t.lenient == nil {
		return cause
	}
	if _, marked := t.earlier.File(block.EvictedFile(id)); t.earlier != nil && !marked && !t.lenient.lacks[fault.Block] {
		return fmt.Errorf("%w; to save the newer records without %s, back up to a new directory", cause, fault.Block)
	}
	t.faults[fault.Block] = cause
	return nil
}

// partially makes a partial backup after a backup has failed to read the vault.
func (t *backupDir) partially(ctx context.Context, run func(*receivingDir) (*Report, error)) (*Report, error) {
	r := &receivingDir{backupDir: t, ctx: ctx}
	if err := r.survey(); err != nil {
		return nil, err
	}
	r.held.partial = &backupwire.Partial{}
	t.lenient, t.faults = r.held, map[string]error{}
	report, err := run(r)
	if err != nil || len(t.faults) == 0 {
		return report, err
	}
	report.Notes = slices.DeleteFunc(report.Notes, func(note notice.Notice) bool {
		name, _ := note.Data.(string) // the first attempt has announced that it would copy this file again
		return t.faults[name] != nil
	})
	return report, backupwire.Incomplete(report.Size, t.faults)
}
