package block

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// readBack is how far the file of an upload has been read back. The goroutine of job owns the other fields while it runs.
type readBack struct {
	job    background
	whole  hash.Hash // of the file so far; nil before the header is read
	frames int       // that are verified
	end    int64     // of the last of them
	window *window
}

// verifyFrames reads back the frames of toc that are not verified yet, and compares each artifact with its id.
func (u *Upload) verifyFrames(toc []Entry) error {
	r, file := &u.back, u.s.files.path(u.name)
	if r.whole == nil {
		h := Header{Vault: u.s.vault, Class: u.class, Chunks: true}
		if err := u.s.checkHeader(u.f, u.name, h); err != nil {
			return err
		}
		header := AppendHeader(nil, h)
		r.whole, r.end = sha256.New(), int64(len(header))
		r.whole.Write(header)
	}
	for r.frames < len(toc) {
		if err := u.verifyFrame(file, toc[r.frames]); err != nil {
			return err
		}
	}
	return nil
}

// verifyFrame reads back the next frame. The tags of a chunk save hashing it a second time.
func (u *Upload) verifyFrame(file string, written Entry) error {
	r, tags := &u.back, u.s.units.known(written.ID)
	if tags == nil {
		return u.hashFrame(file, written)
	}
	same := func(text []byte, at int64) bool {
		stored := make([]byte, len(text))
		r.whole.Write(text)
		return fsx.ReadFull(u.f, stored, at) == nil && bytes.Equal(stored, text)
	}
	intact := same(AppendFrameHeader(nil, written.ID, written.Size), written.start())
	equal, err := eachUnit(u.f, written.Offset, written.Size, func(i int, unit []byte) bool {
		r.whole.Write(unit)
		return u.s.units.tagOf(unit) == tags[i]
	})
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	if !intact || !equal || !same([]byte{'\n'}, written.end()-1) {
		return &Damage{File: file, Offset: written.Offset, What: "artifact", ID: written.ID, Wanted: "the frame that was written", Got: "other bytes"}
	}
	r.frames, r.end = r.frames+1, written.end()
	return nil
}

func (u *Upload) hashFrame(file string, written Entry) error {
	r := &u.back
	if r.window == nil {
		r.window = &window{r: u.f, buf: make([]byte, windowSize)}
	}
	r.window.limit = written.end()
	end, frames, err := hashFrames(r.window, r.end, 1, r.whole, func(e Entry, got record.ID) error {
		if e != written || got != e.ID {
			return &Damage{File: file, Offset: e.Offset, What: "artifact", ID: written.ID, Wanted: written.ID.String(), Got: got.String()}
		}
		r.frames++
		return nil
	})
	if r.end = end; err == nil && frames == 0 {
		err = &Damage{File: file, Offset: r.end, What: "frame", Wanted: "as many frames as were written", Got: "fewer"}
	}
	if err != nil {
		return damageOf(file, 0, "frame", err)
	}
	return nil
}

// verifyRest reads back what is left of the finished file, and returns the file's hash.
func (u *Upload) verifyRest() (record.ID, error) {
	r := &u.back
	if err := r.job.wait(); err != nil {
		return record.ID{}, err
	}
	if err := u.verifyFrames(u.toc); err != nil {
		return record.ID{}, err
	}
	tail := AppendTrailer(AppendTOC(nil, u.toc), r.end, uint64(len(u.toc)))
	r.whole.Write(tail)
	stored := make([]byte, len(tail))
	if err := fsx.ReadFull(u.f, stored, r.end); err != nil {
		return record.ID{}, err
	}
	if size, err := u.f.Size(); err != nil || size != u.end || !bytes.Equal(stored, tail) {
		return record.ID{}, errors.Join(err, &Damage{
			File: u.s.files.path(u.name), Offset: r.end, What: "toc", Wanted: "the table and trailer that were written", Got: "other bytes",
		})
	}
	return record.ID(r.whole.Sum(nil)), nil
}
