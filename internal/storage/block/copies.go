package block

// Equal bytes are stored once in a class, so a value that is written again after its block was disposed of would refer
// to nothing. It gets a copy in a new chunk block (docs/format.md §52.3). So does a value that a disposal moves. A read
// finds the copy by the artifact's id.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/flaw"
)

// notice is the first artifact of a copy that replaces a disposed chunk block, and names that block. So the copy
// has an id of its own, and the index leads from each block of a value to the next.
func notice(replaced record.ID) []byte {
	return fmt.Appendf(nil, "graven-again 1 %s\n", replaced.Hex())
}

// noticeSize is the length of every notice in bytes.
const noticeSize = 80

// IsSmallCopy reports whether a block is the first copy of a value without chunks. A later one also has a notice.
func IsSmallCopy(rec record.Block) bool { return rec.Number == nil && rec.Count == 1 }

// OfSmallCopy reports whether the stub is that of any copy of a value without chunks, which is then its last entry.
func (st *Stub) OfSmallCopy() bool {
	noticed := st.Block.Number == nil && len(st.Entries) == 2 && st.Entries[0].Size == noticeSize
	return noticed || IsSmallCopy(st.Block)
}

// SmallCopyLayout returns the layout of the copy of a value without chunks. replaced is zero, or the disposed copy before it.
func SmallCopyLayout(vault record.VaultID, class string, id record.ID, size int64, replaced record.ID) Layout {
	l := Layout{Header: Header{Vault: vault, Class: class, Chunks: true}}
	if replaced != (record.ID{}) {
		l.Add(record.IDOf(notice(replaced)), noticeSize)
	}
	l.Add(id, size)
	return l
}

// Size returns the length of the sealed block in bytes.
func (l *Layout) Size() uint64 { return uint64(l.End()) + uint64(len(l.Tail())) }

// UploadSmallCopy writes the block of a [SmallCopyLayout], which then waits like any upload.
func (s *uploads) UploadSmallCopy(class string, a Artifact, replaced record.ID) (Uploaded, error) {
	u, err := s.NewUpload(class, 1)
	if err != nil {
		return Uploaded{}, err
	}
	done := Uploaded{Whole: a.ID, Size: uint64(len(a.Bytes)), Class: class}
	if replaced != (record.ID{}) {
		err = u.frameOf(notice(replaced))
	}
	if err == nil {
		err = u.frameOf(a.Bytes)
	}
	if err == nil {
		done.Block, done.Known, err = u.seal()
	}
	return done, errors.Join(err, u.Abort())
}

// frameOf writes an artifact that is not in the upload's buffer.
func (u *Upload) frameOf(text []byte) error {
	return u.frame(record.IDOf(text), slices.Concat(make([]byte, maxFrameHeader), text, []byte{0}))
}

// again writes a finished upload a second time, after the notice that names a disposed block.
func (u *Upload) again(first Uploaded, replaced record.ID) (Uploaded, error) {
	second, err := u.s.NewUpload(u.class, u.list.Chunk)
	if err != nil {
		return Uploaded{}, err
	}
	from := &uploadReader{file: u.f, frames: map[record.ID]Entry{}, chunks: u.list.Chunks}
	for _, e := range u.toc {
		from.frames[e.ID] = e
	}
	if err = second.frameOf(notice(replaced)); err == nil {
		_, err = io.Copy(second, from)
	}
	if err != nil {
		return Uploaded{}, errors.Join(err, second.Abort())
	}
	done, err := second.Finish()
	if err == nil && done.List != first.List {
		u.s.DropUpload(done)
		return Uploaded{}, flaw.Errorf("%w: the copy of value %v has the list %v, expected %v", ErrMismatch, flaw.Value(first.Whole), done.List, first.List)
	}
	return done, err
}

// chunkBlocksWith returns the chunk blocks of a class that have an artifact, in the order of their admission, and its size.
func (s *Store) chunkBlocksWith(class string, id record.ID) (blocks []*chunkBlock, size int64, err error) {
	refs, err := s.copiesOf(id)
	for _, ref := range refs {
		if b := s.chunkBlockAt(ref); b != nil && b.class.name == class {
			blocks, size = append(blocks, b), ref.Size()
		}
	}
	slices.SortFunc(blocks, func(a, b *chunkBlock) int { return cmp.Compare(a.ordinal, b.ordinal) })
	return slices.Compact(blocks), size, err
}

// ChunkBlocksOf returns the blocks of a class that have the list of a chunked value, in the order of their admission.
func (s *Store) ChunkBlocksOf(class string, list record.ID) (ids []record.ID, err error) {
	blocks, _, err := s.chunkBlocksWith(class, list)
	for _, b := range blocks {
		ids = append(ids, b.id)
	}
	return ids, err
}

// LastSmallCopy returns the block of the newest copy that a class has of a value without chunks, or zero. It may be disposed of.
func (s *Store) LastSmallCopy(class string, id record.ID) (last record.ID, err error) {
	blocks, size, err := s.chunkBlocksWith(class, id)
	for _, b := range blocks {
		if l := SmallCopyLayout(s.vault, class, id, size, last); b.size == l.Size() {
			last = b.id
		}
	}
	return last, err
}

// Stored returns a chunked value of a class as an upload that is known. It reports false unless the block is on this disk.
func (s *Store) Stored(class string, list, whole record.ID, size uint64) (up Uploaded, ok bool, err error) {
	blocks, err := s.ChunkBlocksOf(class, list)
	if err != nil || len(blocks) == 0 {
		return up, false, err
	}
	id := blocks[len(blocks)-1]
	if s.Where(id) != Resident {
		return up, false, nil
	}
	rec, err := s.describe(id)
	if err != nil {
		return up, false, err
	}
	st, err := s.StubFromBlock(rec)
	ok = err == nil && !st.OfSmallCopy() && st.Entries[len(st.Entries)-1].ID == list
	return Uploaded{Whole: whole, Size: size, List: list, Class: class, Block: rec, Known: true}, ok, err
}
