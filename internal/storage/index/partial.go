package index

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"graven/internal/format/merkle"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
)

// A partial segment is about the first records of the run that has not ended yet. It has the tables of a segment of
// level 0, but they are in memory or in one temporary file, and are not files of the index. It is the last of the
// segments in play, and answers reads like the others. It is no border, is never merged, and nothing is sealed on top of
// it: when the run ends, a fork seals all of it, and [Index.Adopt] puts that in its place.

// Table is one table of a partial segment.
type Table struct {
	Name string
	Data []byte // as in a file of a segment
}

// Partial returns the tables that [Index.Seal] would write if the run ended at run.To. It changes nothing.
func (x *Index) Partial(run Run) ([]Table, error) {
	x.sealing.Lock()
	defer x.sealing.Unlock()
	if x.opts.Version < 3 {
		run.Before, run.Commit = merkle.Hash{}, merkle.Hash{}
	}
	now, err := x.acquire()
	if err != nil {
		return nil, err
	}
	defer now.release()
	tables, err := x.tablesOf(&run, now)
	if err != nil {
		return nil, err
	}
	sum := segment.Summary{Txs: run.Txs, Versions: run.Versions}
	h := segment.Header{
		Version: x.opts.Version, Vault: x.vault, Number: run.Number, From: run.From, To: run.To, Before: run.Before, Commit: run.Commit,
	}
	var out []Table
	for _, name := range x.tables() {
		var b bytes.Buffer
		h.Table = name
		filter := segment.Filter{Keys: tables[name].keys, Prefix: filterPrefix(name)}
		if err := segment.Write(&b, h, sum, filter, tables[name].each); err != nil {
			return nil, err
		}
		out = append(out, Table{name, b.Bytes()})
	}
	return out, nil
}

// BeginPartial puts a partial segment in play, right after [Index.Begin], and returns its end. It must be about the
// records from the border up to to. The index keeps the data of the tables. name stands for all of them in errors. After
// an error nothing has changed.
func (x *Index) BeginPartial(name string, to uint64, tables []Table) (Border, error) {
	g, err := x.putPartial(name, to, func(table string) tableFile {
		_, data := locate(tables, table)
		return memoryFile{bytes.NewReader(data)}
	})
	if err != nil {
		return Border{}, err
	}
	x.versions.Store(g.sum.Versions)
	end := g.border()
	end.Runs = g.start()
	return end, nil
}

// Spill writes the tables of a partial segment into an empty file, and puts it in play instead of an earlier one and of
// the versions in memory before to. The index closes the file, also after an error; then nothing has changed.
func (x *Index) Spill(name string, to uint64, tables []Table, into fsx.File) error {
	shared := &sharedFile{File: into}
	shared.refs.Store(1)
	defer shared.Close()
	for _, t := range tables {
		offset, data := locate(tables, t.Name)
		if _, err := into.WriteAt(data, offset); err != nil {
			return err
		}
	}
	x.sealing.Lock()
	defer x.sealing.Unlock()
	_, err := x.putPartial(name, to, func(table string) tableFile {
		offset, data := locate(tables, table)
		shared.refs.Add(1)
		return sectionFile{io.NewSectionReader(into, offset, int64(len(data))), shared}
	})
	if err == nil {
		x.memory.purge(to) // not before the segment is in play: see At
		x.memory.compact()
	}
	return err
}

// locate returns the data of a table, and its offset if all are written in order.
func locate(tables []Table, name string) (offset int64, data []byte) {
	for _, t := range tables {
		if t.Name == name {
			return offset, t.Data
		}
		offset += int64(len(t.Data))
	}
	return offset, nil
}

// putPartial opens a partial segment and puts it in play, instead of one that ends no later.
func (x *Index) putPartial(name string, to uint64, open func(table string) tableFile) (*seg, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.set.Load()
	if now.closed {
		return nil, ErrClosed
	}
	sealed := &set{segs: now.sealed()}
	g := &seg{address: address{number: sealed.runs()}, shards: make([]*file, 1<<x.opts.ShardBits), partial: true}
	defer g.retain().release()
	for i, t := range x.tables() {
		handle := open(t)
		want := segment.Header{Version: x.opts.Version, Vault: x.vault, Table: t, Number: g.number}
		r, err := segment.Open(handle, name, want, filterPrefix(t), x.opts.Cache)
		if err != nil {
			return nil, errors.Join(err, handle.Close())
		}
		f := &file{Reader: r, handle: handle}
		f.refs.Store(1)
		*g.file(t) = f
		if h := r.Header(); i == 0 {
			g.from, g.to, g.before, g.commit, g.sum = h.From, h.To, h.Before, h.Commit, r.Summary()
		} else if !g.fits(f) {
			return nil, fmt.Errorf("index: %s: table %s is about other records than the tables before it", name, t)
		}
	}
	if last := sealed.last(); g.from != last.to || g.before != last.commit || g.to != to || to < now.last().to {
		return nil, fmt.Errorf("index: %s is about the records [%d, %d) after commit %v, expected [%d, %d) after %v", name, g.from, g.to, g.before, last.to, to, last.commit)
	}
	x.install(append(slices.Clone(sealed.segs), g))
	return g, nil
}

// Adopt puts the segment of a run in play that a fork has sealed into the folder of x. It takes the place of the
// partial segment and of the run's versions in memory.
func (x *Index) Adopt(run uint64) error {
	x.sealing.Lock()
	defer x.sealing.Unlock()
	s, problems, err := x.openSegment(address{number: run})
	if err == nil && s == nil {
		err = fmt.Errorf("index: the segment of run %d was written and cannot be read back: %q", run, problems)
	}
	if err != nil {
		return err
	}
	to := s.to
	x.mu.Lock()
	if err = x.replace(s); err == nil {
		x.forget()
	}
	x.mu.Unlock()
	if err == nil {
		x.memory.purge(to) // not before the segment is in play: see At
	}
	return err
}

// sealed returns the segments in play without a partial one.
func (s *set) sealed() []*seg {
	if s.last().partial {
		return s.segs[:len(s.segs)-1]
	}
	return s.segs
}

// tableFile holds the bytes of one table.
type tableFile interface {
	segment.File
	io.Closer
}

// memoryFile is a table in memory.
type memoryFile struct{ *bytes.Reader }

func (f memoryFile) Size() (int64, error) { return f.Reader.Size(), nil }

func (memoryFile) Close() error { return nil }

// sectionFile is a table in a part of a file.
type sectionFile struct {
	*io.SectionReader
	io.Closer
}

func (f sectionFile) Size() (int64, error) { return f.SectionReader.Size(), nil }

// sharedFile is closed by its last user.
type sharedFile struct {
	fsx.File
	refs atomic.Int32
}

func (f *sharedFile) Close() error {
	if f.refs.Add(-1) > 0 {
		return nil
	}
	return f.File.Close()
}
