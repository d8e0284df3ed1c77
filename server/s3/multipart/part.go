package multipart

import (
	"crypto/md5"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"graven"
	"graven/internal/util/spool"
	"graven/server/s3/sigv4"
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

	file    *graven.Spool
	key     spool.Key
	written measured
}

// measured counts and sums the ciphertext of a part.
type measured struct {
	size int64
	crc  uint32
}

func (m *measured) Write(b []byte) (int, error) {
	m.size, m.crc = m.size+int64(len(b)), crc32.Update(m.crc, crc32.MakeTable(crc32.Castagnoli), b)
	return len(b), nil
}

// Receive spools a part in a vault's folder. Pass the result to [Uploads.Add].
func Receive(v *graven.Vault, number int, body Source) (p *Part, err error) {
	p = &Part{Number: number, key: spool.NewKey()}
	if p.file, err = v.Spool(io.TeeReader(p.key.Reader(body), &p.written)); err != nil {
		return nil, err
	}
	p.Size, p.MD5, p.Checksum = p.written.size, body.MD5(), body.Checksum()
	return p, nil
}

// Join returns the bytes of parts in turn. It has one file open at a time. Trust what it returned only after [io.EOF].
func Join(parts []*Part) io.ReadCloser { return &joined{parts: parts} }

type joined struct {
	parts []*Part       // that are left
	file  io.ReadCloser // of the first; nil if it is not open
	plain io.Reader
	read  measured
}

func (j *joined) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil && len(b) > 0 {
		if len(j.parts) == 0 {
			return 0, io.EOF
		}
		p := j.parts[0]
		if j.file == nil {
			if j.file, err = p.file.Open(); errors.Is(err, fs.ErrNotExist) {
				return 0, fmt.Errorf("part %d: %w", p.Number, ErrLostPart)
			} else if err != nil {
				return 0, err
			}
			j.plain, j.read = p.key.Reader(io.TeeReader(j.file, &j.read)), measured{}
		}
		if n, err = j.plain.Read(b); errors.Is(err, io.EOF) {
			if j.read != p.written {
				return 0, fmt.Errorf("part %d: %w", p.Number, ErrLostPart)
			}
			j.parts, err = j.parts[1:], j.Close()
		}
	}
	return n, err
}

func (j *joined) Close() (err error) {
	if j.file != nil {
		j.file, err = nil, j.file.Close()
	}
	return err
}
