package multipart

import (
	"crypto/md5"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"graven/internal/server/s3/sigv4"
)

// ErrLostPart means that the temporary file of a part is missing or has changed.
var ErrLostPart = errors.New("its temporary file was lost or damaged; upload the part again")

// Source is the body of a part. Its digests are known once it has been read.
type Source interface {
	io.Reader
	MD5() [md5.Size]byte
	Checksum() sigv4.Checksum
}

// Part is a part that has arrived. It does not change once it is added to an upload.
type Part struct {
	Number   int
	Size     int64
	MD5      [md5.Size]byte
	Checksum sigv4.Checksum
	Modified time.Time

	serial  int64 // the later of two parts with one number has the greater one
	file    draftPart
	written measured
}

type readCloser struct {
	io.Reader
	io.Closer
}

// measured counts and sums the bytes of a part.
type measured struct {
	size int64
	crc  uint32
}

func (m *measured) Write(b []byte) (int, error) {
	m.size, m.crc = m.size+int64(len(b)), crc32.Update(m.crc, castagnoli, b)
	return len(b), nil
}

type joined struct {
	next func() (*Part, error) // its error is [io.EOF] after the last part
	part *Part                 // that is being read; nil between two
	file io.ReadCloser         // of that part; nil if it is not open
	read measured
}

func (j *joined) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil && len(b) > 0 {
		if err := j.open(); err != nil {
			return 0, err
		}
		n, err = j.file.Read(b)
		if _, _ = j.read.Write(b[:n]); errors.Is(err, io.EOF) {
			if j.read != j.part.written {
				return 0, fmt.Errorf("part %d: %w", j.part.Number, ErrLostPart)
			}
			j.part, err = nil, j.Close()
		}
	}
	return n, err
}

// open opens the next part, unless one is open.
func (j *joined) open() (err error) {
	if j.file != nil {
		return nil
	}
	if j.part == nil {
		if j.part, err = j.next(); err != nil {
			return err
		}
	}
	file, err := j.part.file.open()
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("part %d: %w", j.part.Number, ErrLostPart)
	}
	if err == nil {
		j.file, j.read = file, measured{}
	}
	return err
}

func (j *joined) Close() (err error) {
	if j.file != nil {
		j.file, err = nil, j.file.Close()
	}
	return err
}
