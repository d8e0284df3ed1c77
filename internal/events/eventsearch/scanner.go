package eventsearch

import (
	"sync"

	"github.com/klauspost/compress/gzip"

	"graven/internal/format/record/events"
)

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// Scanner is an [events.Scanner] with a faster gunzip than the standard library's, on which offline verifiers stay.
type Scanner struct {
	*events.Scanner
	reader *gzip.Reader
}

// scannable is an [events.Search] or an [events.Filter].
type scannable interface {
	NewScanner(events.GzipReader) *events.Scanner
}

// NewScanner returns a scanner that must be closed.
func NewScanner(s scannable) *Scanner {
	reader := gzipReaders.Get().(*gzip.Reader)
	return &Scanner{s.NewScanner(reader), reader}
}

// Close lets other scanners use its memory.
func (s *Scanner) Close() { gzipReaders.Put(s.reader) }
