package ledger

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/catalogue"
	"graven/internal/storage/index"
)

// listedBlocks is a ledger's use of the catalogue of blocks (docs/format.md §12.10).
type listedBlocks struct {
	atStart *catalogue.Catalogue // fixed: the blocks before the start; nil if the ledger was read from record 0

	updating sync.Mutex // held while the files change; guards what follows
	updated  uint64     // the size that the last update was for
	replaced bool       // the damaged files that atStart has met were discarded
}

func (b *listedBlocks) close() {
	if b.atStart != nil {
		b.atStart.Close()
		b.atStart = nil
	}
}

// blockLog is the log as the catalogue reads it.
type blockLog struct {
	ledger *Ledger
	view   *View // with whose tree its lines are compared; nil while the ledger loads
}

// Size may be more than the view's, because a file that ends later also serves an earlier view.
func (b blockLog) Size() uint64 { return b.ledger.Journal.Next() }

func (b blockLog) Line(seq uint64) ([]byte, error) {
	if b.view != nil && seq < b.view.Size() {
		return b.view.Record(seq)
	}
	line, err := b.ledger.Journal.Line(seq)
	return line, b.ledger.Damaged(err)
}

func (b blockLog) Blocks(from, to uint64) iter.Seq2[catalogue.Entry, error] {
	return func(yield func(catalogue.Entry, error) bool) {
		for seq, err := range b.ledger.blockSeqs(from, to) {
			var e catalogue.Entry
			if err == nil {
				e, err = b.blockAt(seq)
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// blockSeqs yields the seqs of the block records among the records [from, to), in order.
func (l *Ledger) blockSeqs(from, to uint64) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		recent := l.Recent.ofKind(record.KindBlock) // first: what leaves memory meanwhile is in the index by then
		next := from
		for seq, err := range l.Index.BlocksFrom(from) {
			if err == nil && seq >= to || !yield(seq, err) || err != nil {
				return
			}
			next = seq + 1
		}
		for _, seq := range slices.Backward(recent) {
			if seq >= to || seq >= next && !yield(seq, nil) {
				return
			}
		}
	}
}

func (b blockLog) blockAt(seq uint64) (catalogue.Entry, error) {
	rec, _, err := parseRecord(b.Line, seq)
	if err != nil {
		return catalogue.Entry{}, err
	}
	sealed, isBlock := rec.Body.(*record.Block)
	if !isBlock {
		return catalogue.Entry{}, fmt.Errorf("%w: record %d is a %s, the index says block", index.ErrDamaged, seq, rec.Kind)
	}
	return catalogue.Entry{Seq: seq, Block: *sealed}, nil
}

func (b blockLog) source() catalogue.Source {
	return catalogue.Source{Dir: b.ledger.Dir, Vault: b.ledger.Genesis.Vault, Log: b, Cache: b.ledger.read}
}

// listBlocksBefore makes the blocks before the start known to the block store through the catalogue. It returns, in
// order, the records of those that have to be passed on one by one.
func (l *Ledger) listBlocksBefore() (recs []record.Block, err error) {
	l.listed.close() // that of an attempt which has started over
	start := l.Startup.Entry.Size
	if start == 0 {
		return nil, nil
	}
	log := blockLog{ledger: l}
	c := catalogue.Open(log.source(), start)
	l.listed.atStart = c
	from := uint64(0)
	if listed, err := l.Blocks.KnowListed(c, l.runMark); err != nil {
		return nil, err
	} else if listed {
		from = c.End()
	}
	for e, err := range log.records(c, from, start) {
		if err != nil {
			return nil, err
		}
		recs = append(recs, e.Block)
	}
	return recs, nil
}

// records yields the block records among the records [from, to): those of a catalogue, and then those of the log.
func (b blockLog) records(c *catalogue.Catalogue, from, to uint64) iter.Seq2[catalogue.Entry, error] {
	return func(yield func(catalogue.Entry, error) bool) {
		for e, err := range c.All(from) {
			if !yield(e, err) || err != nil {
				return
			}
		}
		b.Blocks(max(from, c.End()), to)(yield)
	}
}

// nextStart returns the size up to which the index covers the log on disk. No startup begins later.
func (l *Ledger) nextStart() (size uint64) {
	if l.Startup.saved.run.Records > 0 {
		size = l.Startup.indexed
	}
	for _, e := range l.Index.Ends() {
		if e.To <= l.View().Size() {
			size = max(size, e.To)
		}
	}
	return size
}

// TendCatalogue lets the catalogue cover what the index covers. It does nothing if the ledger is read-only. A failure only
// makes the next startup slower, so it is logged.
func (l *Ledger) TendCatalogue(ctx context.Context) {
	if l.ReadOnly.Text != "" {
		return
	}
	if err := l.updateCatalogue(ctx, l.nextStart()); err != nil && ctx.Err() == nil {
		l.Options.Logger.Error("the catalogue of blocks could not be written, so startup is slower; will retry after the next run", "vault", l.Name, "err", err)
	}
}

// updateCatalogue looks at the files only once for each size, unless they were found damaged.
func (l *Ledger) updateCatalogue(ctx context.Context, size uint64) error {
	b := &l.listed
	b.updating.Lock()
	defer b.updating.Unlock()
	if b.atStart != nil && b.atStart.MetDamage() && !b.replaced {
		b.replaced, b.updated = true, 0
		if err := l.Dir.DiscardAll(catalogue.Folder); err != nil {
			return err
		}
	}
	if size <= b.updated {
		return nil
	}
	err := catalogue.Update(ctx, blockLog{l, l.View()}.source(), size)
	if ctx.Err() == nil {
		b.updated = size
	}
	if err != nil {
		return fmt.Errorf("%s: %w", catalogue.Folder, err)
	}
	return nil
}

// ScrubCatalogue verifies the checksums of the catalogue, and writes it again if it is damaged or has vanished.
func (l *Ledger) ScrubCatalogue(ctx context.Context) (findings []base.Finding) {
	if fault, is := errors.AsType[*catalogue.Fault](catalogue.Scrub(blockLog{l, l.View()}.source())); is {
		return []base.Finding{l.RepairCatalogue(fault)}
	}
	l.listed.updating.Lock()
	l.listed.updated = 0
	l.listed.updating.Unlock()
	l.TendCatalogue(ctx)
	return nil
}

// CatalogueFinding returns the finding for a fault that is left as it is.
func CatalogueFinding(fault *catalogue.Fault) base.Finding {
	return base.Finding{File: fault.File, Offset: -1, What: fault.What + "; the file is derived from the log: delete it, and the next write or sync rebuilds it"}
}

// RepairCatalogue writes the catalogue again from the log, and returns the finding to report.
func (l *Ledger) RepairCatalogue(fault *catalogue.Fault) base.Finding {
	if l.ReadOnly.Text != "" {
		return CatalogueFinding(fault)
	}
	l.listed.updating.Lock()
	l.listed.updated = 0
	err := l.Dir.DiscardAll(catalogue.Folder)
	l.listed.updating.Unlock()
	if err == nil {
		err = l.updateCatalogue(l.Context(), l.nextStart())
	}
	f := base.Finding{File: fault.File, Offset: -1, What: fault.What, Mended: err == nil}
	if err != nil {
		f.NotRepaired("rebuilt", err)
	}
	return f
}
