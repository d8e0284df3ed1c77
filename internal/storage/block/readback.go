package block

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"

	"graven/record"
)

// readBack is how far the file of an upload has been read back. The goroutine of job owns the other fields while it runs.
type readBack struct {
	job    background
	whole  hash.Hash // of the file so far; nil before the header is read
	frames int       // that are verified
	end    int64     // of the last of them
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
	var err error
	w := newWindow(u.f, toc[len(toc)-1].end())
	r.end, _, err = hashFrames(w, r.end, uint64(len(toc)-r.frames), r.whole, func(e Entry, got record.ID) error {
		if written := toc[r.frames]; e != written || got != e.ID {
			return &Damage{File: file, Offset: e.Offset, What: "artifact", ID: written.ID, Wanted: written.ID.String(), Got: got.String()}
		}
		r.frames++
		return nil
	})
	if err == nil && r.frames != len(toc) {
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
	if err := readFull(u.f, stored, r.end); err != nil {
		return record.ID{}, err
	}
	if size, err := u.f.Size(); err != nil || size != u.end || !bytes.Equal(stored, tail) {
		return record.ID{}, errors.Join(err, &Damage{
			File: u.s.files.path(u.name), Offset: r.end, What: "toc", Wanted: "the table and trailer that were written", Got: "other bytes",
		})
	}
	return record.ID(r.whole.Sum(nil)), nil
}
