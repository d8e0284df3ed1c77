package ledger

import (
	"bytes"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/fsx"
)

// DisposedFile says up to which record the disposals were carried out (docs/format.md §16). Without it, the next startup
// or disposal looks at every block that was ever disposed of.
const DisposedFile = "meta/host/disposed"

// disposedMark sums up the disposals up to a record. The zero value stands before the first.
type disposedMark struct {
	seq           uint64      // of the last of their transactions
	leaf          merkle.Hash // of that record, so that the mark of another history does not count
	blocks, bytes uint64      // that they dispose of
	folder        uint64      // see [Ledger.folderID]
}

const disposedText = "graven disposed 1\nrecord %d %x\nblocks %d %d\nfolder %016x\n"

func (m *disposedMark) add(b record.Block) {
	m.blocks++
	m.bytes += b.Size
}

func (m disposedMark) text() []byte {
	text := fmt.Appendf(nil, disposedText, m.seq, m.leaf[:], m.blocks, m.bytes, m.folder)
	return fmt.Appendf(text, "sum %016x\n", xxhash.Sum64(text))
}

// parseDisposedMark reads what [disposedMark.text] writes, and nothing else.
func parseDisposedMark(text []byte) (m disposedMark, ok bool) {
	var leaf []byte
	_, err := fmt.Sscanf(string(text), disposedText, &m.seq, &leaf, &m.blocks, &m.bytes, &m.folder)
	copy(m.leaf[:], leaf)
	return m, err == nil && bytes.Equal(m.text(), text)
}

// readDisposedMark returns the zero mark unless the file is intact and about a record of the log.
func (l *Ledger) readDisposedMark(log retain.Log) disposedMark {
	text, _ := l.Dir.ReadFile(DisposedFile, 1<<10) // what is not read does not parse
	m, ok := parseDisposedMark(text)
	if !ok || m.seq >= log.Next() {
		return disposedMark{}
	}
	if line, err := log.Line(m.seq); err != nil || merkle.LeafHash(line) != m.leaf {
		return disposedMark{}
	}
	return m
}

// folderID tells the vault's folder from its copies, or is 0 if the disk cannot. A tool that updates a copy brings the
// mark along, but may leave the blocks that were disposed of in between.
func (l *Ledger) folderID() uint64 {
	disk, can := fsx.As[fsx.Identifier](l.Host.Disk)
	if !can {
		return 0
	}
	id := disk.Identify(vaultdir.VaultsName + "/" + l.Name)
	return xxhash.Sum64(fmt.Appendf(nil, "%d %d", id.Inode, id.Created.UnixMicro()))
}

// disposalsAfter returns the facts of the blocks that records after a mark dispose of, and the mark at the last of those
// records. The caller adds the blocks to that mark.
func disposalsAfter(log retain.Log, from disposedMark) (facts []retain.Fact, to disposedMark, err error) {
	to = from
	for tx, err := range log.History(retain.DisposalKey) {
		if err != nil {
			return nil, from, err
		}
		if tx.Seq <= from.seq {
			break
		}
		ops, err := log.Ops(tx.Seq)
		if err != nil {
			return nil, from, err
		}
		for i := range ops {
			key := string(ops[i].Key)
			if _, disposes := retain.ParseDisposeKey(key); disposes && retain.IsFact(&ops[i]) && ops[i].Kind == record.OpPut {
				facts = append(facts, retain.Fact{Key: key, Seq: tx.Seq, Live: true, Value: ops[i].Value})
			}
		}
		to.seq = max(to.seq, tx.Seq)
	}
	if to.seq == from.seq {
		return nil, from, nil
	}
	line, err := log.Line(to.seq)
	to.leaf = merkle.LeafHash(line)
	return facts, to, err
}

// BlockBytes returns the size of the ledger's blocks, less those that the view's records dispose of. A disposal that
// cannot be read is not subtracted.
func (w *View) BlockBytes() int64 {
	_, all := w.ledger.Blocks.Stats()
	return all - int64(w.disposedSoFar().bytes)
}

func (w *View) disposedSoFar() disposedMark {
	l := w.ledger
	newest, err := l.disposed.newestIn(w)
	if newest == 0 || err != nil {
		return disposedMark{}
	}
	log, known := w.Facts(), l.disposals.counted.Load()
	if known == nil || known.seq > newest {
		known = new(l.readDisposedMark(log))
	}
	mark := *known
	if mark.seq < newest {
		var facts []retain.Fact
		facts, mark, _ = disposalsAfter(log, mark)
		for _, f := range facts {
			t, _ := retain.RecordedTarget(log, f)
			mark.add(t.Block)
		}
	}
	l.disposals.counted.Store(&mark)
	return mark
}
