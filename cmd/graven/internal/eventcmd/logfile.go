package eventcmd

// This file recognises a log's content after a rotation has renamed, copied or compressed it.

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/util/platform"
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
	known      *knownFile          // nil if nothing of it was read before
	resembles  *knownFile          // it has the edges of this one, but other bytes between them
	ambiguous  bool                // see [rotated]
	missed     bool                // its date is after that of the link's last target
	packed     fingerprint         // of the compressed bytes
	starts     map[int64]fileStart // by their sizes
}

// fileStart describes the first bytes of a file. It is zero if the file is shorter.
type fileStart struct {
	edges fingerprint
	mark  mark
}

const anySize = math.MaxInt64

var compressedName = regexp.MustCompile(`\.(gz|zst|bz2|xz|lz4|zip)$`)

func openLog(name string) (*logFile, error) {
	f, err := platform.OpenShared(name)
	if err != nil {
		return nil, err
	}
	l := &logFile{File: f, compressed: compressedName.MatchString(name), starts: map[int64]fileStart{}}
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
	if l.plain, err = l.content(); err == nil {
		_, err = io.CopyN(&l.consumed, l.plain, size)
	}
	return err
}

// content returns a new reader of the file's plain bytes.
func (l *logFile) content() (io.Reader, error) {
	if l.compressed {
		return eventlog.Decode(io.NewSectionReader(l.File, 0, l.info.Size()))
	}
	return io.NewSectionReader(l.File, 0, anySize), nil
}

// stored returns how many bytes of the file are in the stream.
func (l *logFile) stored() int64 {
	if l.known == nil {
		return 0
	}
	return l.known.Read.Size
}

// recognise finds the longest known file whose content this one begins with.
func (l *logFile) recognise(among []*knownFile) error {
	l.known, l.resembles = nil, nil
	if err := l.readHead(); err != nil {
		return err
	}
	candidates := slices.DeleteFunc(slices.Clone(among), func(k *knownFile) bool { return !l.mayContinue(k) })
	slices.SortStableFunc(candidates, func(a, b *knownFile) int { return cmp.Compare(a.Read.Size, b.Read.Size) })
	if i := slices.IndexFunc(candidates, l.isFinished); i >= 0 {
		l.known = candidates[i]
		return nil
	}
	for i, k := range slices.Backward(candidates) {
		if !l.compressed && k.compared.covers(l.info) {
			l.known = k
			return nil
		}
		began := time.Now()
		start, err := l.measure(candidates[:i+1])
		if err != nil {
			return err
		}
		if start.edges != k.Read {
			continue
		}
		if len(k.Trail) == 0 {
			k.Trail = trail{start.mark}
		}
		if k.Trail.end() != start.mark {
			l.resembles = cmp.Or(l.resembles, k)
			continue
		}
		l.known, k.compared = k, comparedSince(began, l.info)
		break
	}
	return nil
}

func (l *logFile) readHead() error {
	if l.compressed {
		raw, err := edgesAt(l.File, l.info.Size())
		if err != nil {
			return err
		}
		l.packed = raw.fingerprint()
	}
	content, err := l.content()
	if err == nil {
		l.head, err = io.ReadAll(io.LimitReader(content, edgeSize))
	}
	return err
}

// mayContinue makes the cheap tests of whether the file begins with a known one.
func (l *logFile) mayContinue(k *knownFile) bool {
	if !l.beginsAs(k) {
		return false
	}
	return l.compressed || !l.lacksEdges(k)
}

// lacksEdges reports whether a plain file is seen to lack the fingerprint of a known one. A failed read shows nothing.
func (l *logFile) lacksEdges(k *knownFile) bool {
	now, err := edgesAt(l.File, k.Read.Size)
	if err != nil {
		return errors.Is(err, io.EOF)
	}
	return now.fingerprint() != k.Read
}

// isFinished reports whether a file that may continue a known one has not been written since that was read to its end.
func (l *logFile) isFinished(k *knownFile) bool {
	if l.compressed {
		return l.packed == k.Packed
	}
	return !k.Growing && len(k.Trail) > 0 && l.info.Size() == k.Read.Size && l.info.ModTime().Equal(k.Modified)
}

// measure describes the file up to the size of each known one in one pass, and returns the result for the last and longest.
func (l *logFile) measure(ascending []*knownFile) (fileStart, error) {
	longest := ascending[len(ascending)-1].Read.Size
	if start, measured := l.starts[longest]; measured {
		return start, nil
	}
	content, err := l.content()
	if err != nil {
		return fileStart{}, err
	}
	var e edges
	var m mark
	for _, k := range ascending {
		switch _, err := io.CopyN(io.MultiWriter(&e, &m), content, k.Read.Size-m.Size); {
		case errors.Is(err, io.EOF):
			l.starts[k.Read.Size] = fileStart{}
		case err != nil:
			return fileStart{}, err
		default:
			l.starts[k.Read.Size] = fileStart{e.fingerprint(), m}
		}
	}
	return l.starts[longest], nil
}

// isStartOf reports whether the first size bytes of another file begin with this file's entire content.
func (l *logFile) isStartOf(other *logFile, size int64) bool {
	n := min(len(l.head), len(other.head))
	if !bytes.Equal(l.head[:n], other.head[:n]) {
		return false
	}
	own, ownErr := l.content()
	theirs, err := other.content()
	if ownErr != nil || err != nil {
		return false
	}
	theirs = io.LimitReader(theirs, size)
	a, b := make([]byte, 32<<10), make([]byte, 32<<10)
	for {
		n, end := own.Read(a)
		if _, err := io.ReadFull(theirs, b[:n]); err != nil || !bytes.Equal(a[:n], b[:n]) {
			return false
		}
		if end != nil {
			return errors.Is(end, io.EOF)
		}
	}
}

// beginsAs reports whether the file has the head of a known file.
func (l *logFile) beginsAs(k *knownFile) bool {
	n := min(k.Read.Size, edgeSize)
	return n <= int64(len(l.head)) && hashOf(l.head[:n]) == k.Read.Head
}

// undecodable reports whether an error comes from the file's format, and not from the system or a refused event.
func (l *logFile) undecodable(err error) bool {
	if errors.Is(err, events.ErrSeveralSubjects) {
		return false
	}
	return l.compressed && (errors.Is(err, base.ErrInvalid) || errors.Is(err, io.ErrUnexpectedEOF))
}
