package catalogue

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
	"graven/internal/util/cache"
)

// Folder is where the files are stored, relative to the vault's folder.
const Folder = "meta/host/catalogue"

const (
	table          = "blocks/1" // with the version of the rows
	segmentVersion = 3
	newest         = math.MaxUint64 // as a seq, it finds any row of a key
	ownCacheBytes  = 1 << 20
)

// Log is the log that a catalogue is about.
type Log interface {
	// Size returns the number of records that can be read.
	Size() uint64
	// Line returns a record.
	Line(seq uint64) ([]byte, error)
	// Blocks yields the block records among the records [from, to), in order. An error is the last thing that it yields.
	Blocks(from, to uint64) iter.Seq2[Entry, error]
}

// Source is a vault as its catalogue sees it.
type Source struct {
	Dir   fsx.Dir // the vault's folder
	Vault record.VaultID
	Log   Log
	Cache *cache.Pages // may be nil
}

// span is the records [from, to). It names a file.
type span struct{ from, to uint64 }

func (s span) name() string { return fmt.Sprintf("%s/%012d-%012d.seg", Folder, s.from, s.to) }

// list returns the files by their first record, and the widest first. Other names are ignored.
func (s Source) list() ([]span, error) {
	entries, err := s.Dir.ReadDir(Folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all []span
	for _, e := range entries {
		var at span
		if _, err := fmt.Sscanf(e.Name, "%d-%d.seg", &at.from, &at.to); err == nil && at.from < at.to && at.name() == Folder+"/"+e.Name {
			all = append(all, at)
		}
	}
	slices.SortFunc(all, func(a, b span) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to)) })
	return all, nil
}

// file is an open file.
type file struct {
	span
	*segment.Reader
	handle fsx.File
}

func (f *file) close() {
	f.Release()
	_ = f.handle.Close() // it was only read
}

func (s Source) header() segment.Header {
	return segment.Header{Version: segmentVersion, Vault: s.Vault, Table: table}
}

func (s Source) open(at span) (*file, error) {
	handle, err := s.Dir.Open(at.name())
	if err != nil {
		return nil, err
	}
	return s.read(at, handle)
}

// read takes over an open file.
func (s Source) read(at span, handle fsx.File) (*file, error) {
	pages := s.Cache
	if pages == nil {
		pages = cache.NewPages(ownCacheBytes)
	}
	r, err := segment.Open(handle, at.name(), s.header(), 0, pages)
	if err == nil && (span{r.Header().From, r.Header().To}) != at {
		err = fmt.Errorf("%s: %w: it is about other records than its name says", at.name(), segment.ErrForeign)
	}
	if err != nil {
		return nil, errors.Join(err, handle.Close())
	}
	return &file{at, r, handle}, nil
}

// A chain is files that cover the log from record 0 without a gap.
type chain []*file

// openChain opens as much of the catalogue as belongs to the log. Whatever is wrong with a file only ends the chain.
func (s Source) openChain() (files chain) {
	all, _ := s.list()
	for _, at := range all {
		if at.from != files.to() || at.to > s.Log.Size() {
			continue
		}
		f, err := s.open(at)
		switch {
		case err != nil:
		case f.Header().Before != files.commit():
			f.close()
		default:
			files = append(files, f)
		}
	}
	// A commit line binds all records before it, so an intact chain costs one read of the log.
	for len(files) > 0 {
		if line, err := s.Log.Line(files.to() - 1); err == nil && merkle.LeafHash(line) == files.commit() {
			break
		}
		files[len(files)-1].close()
		files = files[:len(files)-1]
	}
	return files
}

func (c chain) close() {
	for _, f := range c {
		f.close()
	}
}

// to returns the first record that the chain does not cover.
func (c chain) to() uint64 {
	if len(c) == 0 {
		return 0
	}
	return c[len(c)-1].to
}

// commit returns the leaf hash of the last record that the chain covers, or zero.
func (c chain) commit() merkle.Hash {
	if len(c) == 0 {
		return merkle.Hash{}
	}
	return c[len(c)-1].Header().Commit
}

func (c chain) totals() (Totals, error) {
	if len(c) == 0 {
		return Totals{}, nil
	}
	return readTotals(c[len(c)-1].Reader)
}

// find returns the row of a key.
func (c chain) find(key []byte) (row segment.Row, found bool, err error) {
	hash := segment.HashOf(key)
	for _, f := range slices.Backward(c) {
		if found, err = f.May(hash); found {
			row, found, err = f.Floor(key, newest)
		}
		if found || err != nil {
			break
		}
	}
	return row, found, err
}

// entries yields the block records from a seq on, in order.
func (c chain) entries(from uint64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for _, f := range c {
			if f.to <= from {
				continue
			}
			it := f.Iter()
			for ok := it.Seek(recordKey(from), newest); ok && it.Row().Key[0] == rowRecord; ok = it.Next() {
				if e, err := parseRecord(it.Row()); !yield(e, err) || err != nil {
					return
				}
			}
			if err := it.Err(); err != nil {
				yield(Entry{}, err)
				return
			}
		}
	}
}
