package export

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"errors"
	"io"
	"sync"
	"time"
)

// NewZip is like [NewTar] for a zip archive, which Windows opens without other programs.
func NewZip(w io.Writer, tempDir string) *Archive {
	z := &zipWriter{out: zip.NewWriter(w), modTime: time.Now().UTC()}
	return &Archive{begin: z.Create, end: z.out.Close, zip: z, tempDir: tempDir, spools: map[*spool]bool{}}
}

// zipLevel is the level at which package zip compresses.
const zipLevel = 5

type zipWriter struct {
	out         *zip.Writer
	modTime     time.Time
	compressors sync.Pool // of *flate.Writer
}

// Create implements [Sink] for files of a known size.
func (z *zipWriter) Create(name string, _ int64) (io.WriteCloser, error) {
	h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: z.modTime}
	h.SetMode(0o644)
	f, err := z.out.CreateHeader(h)
	return zipFile{f}, err
}

// deliver compresses a file in a task, and then adds it. Unlike [zip.Writer.CreateRaw], a compressor that only copies
// the result gives the file the same header as any other.
func (z *zipWriter) deliver(s *step, name string, content []byte) error {
	deflated, err := z.deflate(content)
	if err != nil {
		return err
	}
	s.Then(func() error {
		z.out.RegisterCompressor(zip.Deflate, func(to io.Writer) (io.WriteCloser, error) { return precompressed{to, deflated}, nil })
		defer z.out.RegisterCompressor(zip.Deflate, nil)
		return putFile(z, name, content)
	})
	return nil
}

func (z *zipWriter) deflate(content []byte) (_ []byte, err error) {
	var deflated bytes.Buffer
	w, reused := z.compressors.Get().(*flate.Writer)
	if reused {
		w.Reset(&deflated)
	} else if w, err = flate.NewWriter(&deflated, zipLevel); err != nil {
		return nil, err
	}
	defer z.compressors.Put(w)
	_, err = w.Write(content)
	err = errors.Join(err, w.Close())
	return deflated.Bytes(), err
}

// precompressed is a compressor whose output is known.
type precompressed struct {
	to       io.Writer
	deflated []byte
}

func (precompressed) Write(p []byte) (int, error) { return len(p), nil }

func (c precompressed) Close() error {
	_, err := c.to.Write(c.deflated)
	return err
}

// A zipFile ends when the next one begins.
type zipFile struct{ io.Writer }

func (zipFile) Close() error { return nil }
