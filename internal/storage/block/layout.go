package block

import (
	"bufio"
	"crypto/sha256"
	"io"
	"slices"
	"strconv"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Layout says where the artifacts of a block are. That follows from the log, so it is known for a lost block too.
type Layout struct {
	Header  Header
	Entries []Entry
}

// End returns the offset after the last frame.
func (l *Layout) End() int64 {
	if len(l.Entries) == 0 {
		return int64(len(AppendHeader(nil, l.Header)))
	}
	return l.Entries[len(l.Entries)-1].end()
}

// Add appends an artifact.
func (l *Layout) Add(id record.ID, size int64) {
	l.Entries = append(l.Entries, Entry{ID: id, Offset: l.End() + frameHeaderLen(size), Size: size})
}

// Tail returns the table of contents and the trailer.
func (l *Layout) Tail() []byte {
	return AppendTrailer(AppendTOC(nil, l.Entries), l.End(), uint64(len(l.Entries)))
}

// Stub returns the stub that the block has after the record seq has disposed of it.
func (l *Layout) Stub(rec record.Block, seq uint64) *Stub {
	st := newStub(l.Header, rec, l.Entries, l.End())
	st.Seq = seq
	return st
}

// WriteFrames writes the header and the frames, with zeros in place of the artifacts. The file must be empty.
func (l *Layout) WriteFrames(w io.WriterAt) error {
	text, at := AppendHeader(nil, l.Header), int64(0)
	for _, e := range l.Entries {
		if _, err := w.WriteAt(AppendFrameHeader(text, e.ID, e.Size), at); err != nil {
			return err
		}
		text, at = []byte{'\n'}, e.end()-1
	}
	_, err := w.WriteAt(text, at)
	return err
}

// ChunkLayout returns the layout of the chunk block of an op's value. The log names only the list, which is the last
// entry. Chunk i gets the id of the text "lost BLOCK i" in place of its own. replaced is zero, or the disposed block
// of which this one is a copy.
func ChunkLayout(vault record.VaultID, rec record.Block, op *record.Op, chunk uint64, replaced record.ID) Layout {
	l := Layout{Header: Header{Vault: vault, Class: rec.Class, Chunks: true}}
	if replaced != (record.ID{}) && rec.Count > 1 {
		l.Add(record.IDOf(notice(replaced)), noticeSize)
		rec.Count--
	}
	list := List{Size: op.Size, Chunk: chunk}
	list.Chunks = make([]record.ID, min(list.count(), MaxList/64))
	for i := range min(rec.Count-1, uint64(len(list.Chunks))) {
		size := chunk
		if i == rec.Count-2 { // a block holds equal chunks once, and only the last can be shorter
			size = list.length(list.count() - 1)
		}
		l.Add(unknownChunk(rec.ID, i), int64(size))
	}
	l.Add(*op.Chunks, int64(len(AppendList(nil, list))))
	return l
}

func unknownChunk(block record.ID, i uint64) record.ID {
	return record.IDOf(strconv.AppendUint([]byte("lost "+block.String()+" "), i, 10))
}

// NameChunks gives the chunks their ids from the value's list, and reports whether the list fits.
func (l *Layout) NameChunks(text []byte) bool {
	if len(l.Entries) == 1 { // the copy of a small value has no list
		return true
	}
	list, err := ParseList(text)
	seen := map[record.ID]bool{}
	ids := slices.DeleteFunc(list.Chunks, func(id record.ID) (again bool) {
		again, seen[id] = seen[id], true
		return again
	})
	chunks := l.Chunks()
	if len(chunks) == len(ids)-1 { // a chunk has the size of a notice
		chunks = l.Entries[:len(l.Entries)-1]
	}
	for i := range min(len(chunks), len(ids)) {
		chunks[i].ID = ids[i]
	}
	return err == nil && len(ids) == len(chunks)
}

// Chunks returns the entries of a chunk block between the notice of a copy, if it seems to have one, and the list.
func (l *Layout) Chunks() []Entry {
	chunks := l.Entries[:max(0, len(l.Entries)-1)]
	if len(chunks) > 1 && chunks[0].Size == noticeSize {
		return chunks[1:]
	}
	return chunks
}

// writeRemnant writes a stub that keeps some of the entries. It reads each of those twice.
func (l *Layout) writeRemnant(to io.Writer, rec record.Block, location string, kept []Entry, read func(Entry) ([]byte, error)) error {
	body := func(to io.Writer) error {
		w := bufio.NewWriter(to) // which keeps the first error
		_, _ = w.Write(AppendHeader(nil, l.Header))
		for _, e := range kept {
			b, err := read(e)
			if err != nil {
				return err
			}
			_, _ = w.Write(b)
			_ = w.WriteByte('\n')
		}
		_, _ = w.Write(l.Tail())
		return w.Flush()
	}
	r, sum := l.remnant(rec, location, kept), sha256.New()
	if err := body(sum); err != nil {
		return err
	}
	r.sum = record.ID(sum.Sum(nil))
	if _, err := to.Write(r.head()); err != nil {
		return err
	}
	return body(to)
}

// remnant returns a stub without its bytes and their hash.
func (l *Layout) remnant(rec record.Block, location string, kept []Entry) *remnant {
	list := spans{}.add(0, int64(len(AppendHeader(nil, l.Header))))
	for _, e := range kept {
		list = list.add(e.Offset, e.end()-e.Offset)
	}
	return &remnant{id: rec.ID, size: int64(rec.Size), location: location, spans: list.add(l.End(), int64(rec.Size)-l.End())}
}

// ReadEntry returns an artifact of a block's file or stub, or nil if that does not have it intact.
func ReadEntry(f io.ReaderAt, e Entry) []byte {
	if r, is := f.(*remnant); is && !r.keeps(e.Offset, int(e.Size)) {
		return nil
	}
	b := make([]byte, e.Size)
	if fsx.ReadFull(f, b, e.Offset) != nil || record.IDOf(b) != e.ID {
		return nil
	}
	return b
}
