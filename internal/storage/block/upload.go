package block

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Uploaded is a value that lies in a chunk block of its own.
type Uploaded struct {
	Whole record.ID // SHA-256 of the value
	Size  uint64    // of the value in bytes
	List  record.ID // the artifact that lists the chunks
	Class string
	Block record.Block // what the record that admits the block says
	// Known is set if a record admitted the same block before: no further one is
	// needed, and nothing waits.
	Known bool
}

// Upload cuts a value into chunks while it is written. It holds one chunk in
// memory. It belongs to one goroutine; several uploads may run side by side.
// End it with Finish or Abort.
type Upload struct {
	s     *uploads
	name  string
	f     fsx.File
	class string
	buf   []byte // room for a frame's first line, a chunk, a newline
	fill  int    // bytes of the chunk so far
	end   int64  // of the file
	list  List
	ids   valueHasher
	toc   []Entry
	seen  map[record.ID]struct{}
	err   error // the first failure; final

	behind  writeBehind
	syncing background
	synced  int64 // the end of the file when the last sync began
	back    readBack

	// Replaces, if it is set, is asked about a finished upload whose block is known. It returns zero unless that block is
	// disposed of, and otherwise the last block of the value that is. The result is then a copy of the value.
	Replaces func(Uploaded) (block record.ID, err error)
}

// NewUpload begins the upload of a value in chunks of so many bytes: the chunk
// size of the vault.
func (s *uploads) NewUpload(class string, chunk uint64) (*Upload, error) {
	if err := s.store.usable(); err != nil {
		return nil, err
	}
	if !validClass(class) || chunk < 1 || chunk > maxArtifact {
		return nil, invalid("upload to class %q in chunks of %d bytes", class, chunk)
	}
	u := &Upload{
		s: s, name: s.name(), class: class,
		list: List{Chunk: chunk}, ids: valueHasher{whole: sha256.New()}, seen: map[record.ID]struct{}{},
	}
	f, err := s.dir.Append(u.name, true)
	if err != nil {
		return nil, errors.Join(err, s.dir.Discard(u.name))
	}
	u.f = f
	header := AppendHeader(nil, Header{Vault: s.vault, Class: class, Chunks: true})
	if err := u.write(header); err != nil {
		return nil, errors.Join(err, u.Abort())
	}
	return u, nil
}

// write appends bytes to the file.
func (u *Upload) write(b []byte) error {
	if u.err = u.behind.wait(); u.err != nil {
		return u.err
	}
	if _, err := u.f.WriteAt(b, u.end); err != nil {
		u.err = err
		return err
	}
	u.end += int64(len(b))
	return nil
}

// overlapFrom is the size from which a file is written, synced and read back in the background.
const overlapFrom = 16 << 20

// startSync begins a sync in the background, after the previous one has succeeded.
func (u *Upload) startSync() error {
	u.synced = u.end
	return u.syncing.start(func() error {
		if err := u.f.Sync(); err != nil {
			return fmt.Errorf("sync %s: %w", u.s.files.path(u.name), err)
		}
		return nil
	})
}

// overlap waits until the last frame is written, and lets the sync and the read-back of a large file catch up.
// It never waits for those two.
func (u *Upload) overlap() error {
	if err := u.behind.wait(); err != nil {
		return err
	}
	if u.end-u.synced >= overlapFrom && !u.syncing.busy() {
		if err := u.startSync(); err != nil {
			return err
		}
	}
	if u.end < overlapFrom || u.back.job.busy() {
		return nil
	}
	toc := u.toc
	return u.back.job.start(func() error { return u.verifyFrames(toc) })
}

// Write takes the next bytes of the value.
func (u *Upload) Write(p []byte) (int, error) {
	if u.err != nil {
		return 0, u.err
	}
	n := 0
	for n < len(p) {
		part := p[n:min(len(p), n+int(u.list.Chunk)-u.fill)]
		u.grow(u.fill + len(part))
		if u.err = u.behind.claim(maxFrameHeader + u.fill + len(part)); u.err != nil {
			return n, u.err
		}
		copy(u.buf[maxFrameHeader+u.fill:], part)
		u.fill += len(part)
		n += len(part)
		u.ids.follow(u.chunk())
		if uint64(u.fill) == u.list.Chunk {
			if err := u.flush(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// chunk returns the bytes of the chunk so far.
func (u *Upload) chunk() []byte { return u.buf[maxFrameHeader : maxFrameHeader+u.fill] }

// grow makes room for a chunk of n bytes, doubling up to a whole one.
func (u *Upload) grow(n int) {
	need := maxFrameHeader + n + 1
	if need <= len(u.buf) {
		return
	}
	size := min(max(2*len(u.buf), 64<<10, need), maxFrameHeader+int(u.list.Chunk)+1)
	bigger := make([]byte, size)
	copy(bigger, u.buf)
	u.buf = bigger
}

// flush ends the chunk in the buffer and writes it, unless the file has it.
func (u *Upload) flush() error {
	tags := u.s.units.tagsOf(u.chunk()) // while it is being hashed
	id := u.ids.endChunk(u.chunk())
	u.list.Chunks = append(u.list.Chunks, id)
	u.list.Size += uint64(u.fill)
	size := u.fill
	u.fill = 0
	if len(u.list.Chunks)*(7+64+2+digits(u.list.Chunk))+256 > MaxList {
		u.err = tooLarge("list of a value of "+fmt.Sprint(u.list.Size)+" bytes in chunks of "+fmt.Sprint(u.list.Chunk), MaxList+1, MaxList)
		return u.err
	}
	if tags != nil {
		u.s.units.keep(id, tags)
	}
	if u.err = u.overlap(); u.err != nil {
		return u.err
	}
	return u.frame(id, u.buf[:maxFrameHeader+size+1])
}

// frame writes a frame whose artifact already stands in b, behind room for the
// first line and before room for the newline.
func (u *Upload) frame(id record.ID, b []byte) error {
	if _, ok := u.seen[id]; ok {
		return nil
	}
	size := int64(len(b) - maxFrameHeader - 1)
	first := frameHeaderLen(size)
	start := maxFrameHeader - first
	AppendFrameHeader(b[start:start], id, size)
	b[len(b)-1] = '\n'
	e := Entry{ID: id, Offset: u.end + first, Size: size}
	if u.end < overlapFrom {
		if err := u.write(b[start:]); err != nil {
			return err
		}
	} else {
		if u.err = u.behind.write(u.f, u.end, b, int(start)); u.err != nil {
			return u.err
		}
		u.end = e.end()
	}
	u.seen[id] = struct{}{}
	u.toc = append(u.toc, e)
	return nil
}

// Finish ends the value: it writes the list, the table of contents and the
// trailer, syncs the file, reads it back and verifies it, and lets it wait under
// the name of its hash. After it, and after an error, the upload is over.
//
// The block belongs to the ledger only after its record, see Admit. If that
// never comes, DropUpload gives it back.
func (u *Upload) Finish() (Uploaded, error) {
	done, err := u.finish()
	return done, errors.Join(err, u.Abort())
}

func (u *Upload) finish() (Uploaded, error) {
	if u.err != nil {
		return Uploaded{}, u.err
	}
	if u.fill > 0 {
		if err := u.flush(); err != nil {
			return Uploaded{}, err
		}
	}
	if u.list.Size == 0 {
		return Uploaded{}, invalid("an empty value has no chunks")
	}
	u.list.Whole = record.ID(u.ids.whole.Sum(nil))
	text := AppendList(make([]byte, maxFrameHeader), u.list)
	list := record.IDOf(text[maxFrameHeader:])
	if err := u.frame(list, append(text, 0)); err != nil {
		return Uploaded{}, err
	}
	done := Uploaded{Whole: u.list.Whole, Size: u.list.Size, List: list, Class: u.class}
	var err error
	if done.Block, done.Known, err = u.seal(); err != nil || !done.Known || u.Replaces == nil {
		return done, err
	}
	replaced, err := u.Replaces(done)
	if err != nil || replaced == (record.ID{}) {
		return done, err
	}
	return u.again(done, replaced)
}

// seal ends the file, verifies it, and lets it wait unless it is known.
func (u *Upload) seal() (rec record.Block, known bool, err error) {
	count := uint64(len(u.toc))
	if err := u.write(AppendTrailer(AppendTOC(nil, u.toc), u.end, count)); err != nil {
		return rec, false, err
	}
	if err = u.startSync(); err == nil && u.end < overlapFrom {
		err = u.syncing.wait()
	}
	if err != nil {
		return rec, false, err
	}
	id, err := u.verifyRest()
	if err = errors.Join(u.syncing.wait(), err); err != nil {
		return rec, false, err
	}
	rec = record.Block{ID: id, Size: uint64(u.end), Count: count, Class: u.class}
	known, err = u.s.wait(u, rec)
	return rec, known, err
}

// Abort ends an upload that is not finished and removes its file. It does
// nothing after Finish.
func (u *Upload) Abort() error {
	if u.f == nil {
		return nil
	}
	u.ids.wait()
	_, _, _ = u.behind.wait(), u.syncing.wait(), u.back.job.wait() // the file is removed anyway
	err := u.f.Close()
	u.f = nil
	u.buf = nil
	if u.err == nil {
		u.err = fmt.Errorf("upload: %w", ErrClosed)
	}
	return errors.Join(err, u.s.dir.Discard(u.name))
}
