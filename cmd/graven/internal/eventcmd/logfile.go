package eventcmd

// This file recognises a log's content after a rotation has renamed, copied or compressed it.

import (
	"cmp"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"

	"graven"
	"graven/internal/service/eventlog"
	"graven/internal/util/platform"
	"graven/record"
)

// edgeSize is how many bytes at each end a fingerprint covers.
const edgeSize = 1024

// fingerprint identifies the first Size bytes of a log by the hashes of their two ends.
type fingerprint struct {
	Size int64  `json:"size"`
	Head string `json:"head"`
	Tail string `json:"tail"`
}

func hashOf(edge []byte) string { return record.IDOf(edge).Hex()[:32] }

// edges follows the bytes that are written to it.
type edges struct {
	size       int64
	head, tail []byte
}

func (e *edges) Write(p []byte) (int, error) {
	e.size += int64(len(p))
	e.head = append(e.head, p[:min(len(p), edgeSize-len(e.head))]...)
	e.tail = append(e.tail, p[max(0, len(p)-edgeSize):]...)
	e.tail = e.tail[max(0, len(e.tail)-edgeSize):]
	return len(p), nil
}

func (e *edges) fingerprint() fingerprint { return fingerprint{e.size, hashOf(e.head), hashOf(e.tail)} }

// edgesAt returns the edges of the first size bytes of a file that is not compressed.
func edgesAt(f *os.File, size int64) (e edges, err error) {
	n := min(size, edgeSize)
	e = edges{size, make([]byte, n), make([]byte, n)}
	if _, err = f.ReadAt(e.head, 0); err == nil {
		_, err = f.ReadAt(e.tail, size-n)
	}
	return e, err
}

// logFile is one file of a log.
type logFile struct {
	*os.File
	info       os.FileInfo // when it was opened
	compressed bool
	plain      io.Reader // the content after what is consumed
	consumed   edges
	head       []byte
	known      *knownFile // nil if nothing of it was read before
}

var compressedName = regexp.MustCompile(`\.(gz|zst|bz2|xz|lz4|zip)$`)

func openLog(name string) (*logFile, error) {
	f, err := platform.OpenShared(name)
	if err != nil {
		return nil, err
	}
	l := &logFile{File: f, compressed: compressedName.MatchString(name)}
	if l.info, err = f.Stat(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// seek consumes exactly the first size bytes. The error is [io.EOF] if the file is shorter.
func (l *logFile) seek(size int64) (err error) {
	if !l.compressed {
		l.plain = l.File
		if l.consumed, err = edgesAt(l.File, size); err == nil {
			_, err = l.Seek(size, io.SeekStart)
		}
		return err
	}
	l.consumed = edges{}
	if l.plain, err = eventlog.Decode(io.NewSectionReader(l.File, 0, l.info.Size())); err == nil {
		_, err = io.CopyN(&l.consumed, l.plain, size)
	}
	return err
}

// recognise finds the known file whose content this one begins with, and seeks past that. finished reports that the file can have
// no unread line.
func (l *logFile) recognise(among []*knownFile) (finished bool, err error) {
	if err = l.seek(0); err == nil {
		l.head, err = io.ReadAll(io.LimitReader(l.plain, edgeSize))
	}
	if l.known = nil; err != nil {
		return false, err
	}
	for _, k := range slices.SortedStableFunc(slices.Values(among), func(a, b *knownFile) int { return cmp.Compare(b.Read.Size, a.Read.Size) }) {
		if !l.beginsAs(k) {
			continue
		}
		if l.compressed && !k.Growing && !l.info.ModTime().After(k.Modified) { // this saves decompressing it
			l.known = k
			return true, nil
		}
		switch err := l.seek(k.Read.Size); {
		case errors.Is(err, io.EOF): // a copy that was made before the last lines were written
			l.known = k
			return true, nil
		case err != nil:
			return false, err
		case l.consumed.fingerprint() == k.Read:
			l.known = k
			return false, nil
		}
	}
	return false, l.seek(0)
}

// beginsAs reports whether the file has the head of a known file.
func (l *logFile) beginsAs(k *knownFile) bool {
	n := min(k.Read.Size, edgeSize)
	return n <= int64(len(l.head)) && hashOf(l.head[:n]) == k.Read.Head
}

// undecodable reports whether an error comes from the file's format, and not from the system.
func (l *logFile) undecodable(err error) bool {
	return l.compressed && (errors.Is(err, graven.ErrInvalid) || errors.Is(err, io.ErrUnexpectedEOF))
}
