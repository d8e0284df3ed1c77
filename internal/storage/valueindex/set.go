package valueindex

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Folders returns those of all indexes, relative to the vault's folder.
func Folders() []string { return []string{termKind.folder, valueKind.folder} }

// Set is the value index and the term index of one vault. It is safe for concurrent use.
type Set struct {
	Values *Index
	terms  *Index
}

// NewSet returns the indexes of the vault in dir. It reads nothing yet.
func NewSet(dir fsx.Dir, g *record.Genesis) *Set {
	return &Set{Values: New(dir, g), terms: &Index{kind: termKind, dir: dir, genesis: g}}
}

// all returns the indexes in the order of their folders.
func (s *Set) all() []*Index { return []*Index{s.terms, s.Values} }

// of returns the index that a file belongs to.
func (s *Set) of(name string) *Index {
	if strings.HasPrefix(name, TermFolder+"/") {
		return s.terms
	}
	return s.Values
}

// Close is [Index.Close] for each index.
func (s *Set) Close() {
	for _, x := range s.all() {
		x.Close()
	}
}

// Names is [Index.Names] for all indexes.
func (s *Set) Names() ([]string, error) {
	terms, termErr := s.terms.Names()
	values, valueErr := s.Values.Names()
	return append(terms, values...), errors.Join(termErr, valueErr)
}

// Runs returns how many runs all indexes cover; see [Index.Runs].
func (s *Set) Runs() uint64 { return min(s.Values.Runs(), s.terms.Runs()) }

// Lacking returns the folders of the indexes that cover fewer than so many runs.
func (s *Set) Lacking(runs uint64) (folders []string) {
	for _, x := range s.all() {
		if runs > 0 && x.Runs() < runs {
			folders = append(folders, x.folder)
		}
	}
	return folders
}

// HasDamage is [Index.HasDamage] for any index.
func (s *Set) HasDamage() bool { return slices.ContainsFunc(s.all(), (*Index).HasDamage) }

// Condemn is [Index.Condemn] for the index of the fault's file.
func (s *Set) Condemn(f Fault) { s.of(f.File).Condemn(f) }

// CheckFile is [Index.CheckFile] for a file from [Set.Names].
func (s *Set) CheckFile(name string, through func(File) File) (f Fault, found bool) {
	return s.of(name).CheckFile(name, through)
}

// Update is [Index.Update] for each index. It reads a run once if both lack it.
func (s *Set) Update(ctx context.Context, log Log, job Job) (done bool, err error) {
	ahead := &readAhead{kind: termKind, covered: sync.OnceValue(s.terms.Runs), runs: map[uint64]run{}}
	valuesDone, err := s.Values.update(ctx, log, job, ahead)
	termsDone, termErr := s.terms.update(ctx, log, job, ahead)
	if err == nil { // otherwise both have most likely met the same line or the same disk
		err = termErr
	}
	return valuesDone && termsDone, err
}

// maxRowsInMemory bounds the rows that an update or a search keeps of earlier runs. Each takes 16 bytes.
const maxRowsInMemory = 1 << 20

// readAhead carries rows from the update of one index to that of the next.
type readAhead struct {
	kind    *kind          // of the next index
	covered func() uint64  // how many runs it has
	runs    map[uint64]run // by their first records
	rows    int
}

// read returns the run of a file, which begins with record from. ahead may be nil.
func (ahead *readAhead) read(u *update, a address, from uint64) (run, error) {
	kinds := []*kind{u.x.kind}
	switch {
	case ahead == nil:
	case ahead.kind == u.x.kind:
		if r, known := ahead.runs[from]; known {
			return r, nil
		}
	case a.number >= ahead.covered() && ahead.rows < maxRowsInMemory:
		kinds = append(kinds, ahead.kind)
	}
	r, err := readRun(u.ctx, u.log, u.x.genesis, from, u.job.To, kinds...)
	if err == nil && len(kinds) > 1 {
		rows := r.rows[ahead.kind]
		ahead.runs[from] = run{to: r.to, work: r.work, rows: map[*kind]runRows{ahead.kind: rows}}
		ahead.rows += rows.len()
	}
	return r, err
}
