package valueindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"sort"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// Search answers the lookups of one job. It keeps the files open, and remembers the rows of the records that it had to
// scan. It is for one goroutine, and must be closed.
//
// A lookup covers the records from first to last. It reports them in any order, and may report one twice. Its error is
// always one of the log or of the context.
type Search struct {
	values, terms source
}

// Search returns a search of a log. It reads nothing yet.
func (s *Set) Search(ctx context.Context, log Log) *Search {
	return &Search{values: source{ctx: ctx, log: log, x: s.Values}, terms: source{ctx: ctx, log: log, x: s.terms}}
}

// Close closes the files.
func (s *Search) Close() {
	for _, src := range []*source{&s.values, &s.terms} {
		for _, f := range src.files {
			f.close()
		}
		src.files = nil
	}
}

// Unindexed returns how many records no file of the term index covers.
func (s *Search) Unindexed() uint64 {
	records := s.terms.log.Size()
	for _, p := range s.terms.usable() {
		records -= p.To - p.From
	}
	return records
}

// Records reports the records that any of some terms selects.
func (s *Search) Records(terms []Term, first, last uint64, found func(seq uint64)) error {
	return s.terms.lookUp(terms, first, last, func(row segment.Row) { found(row.Seq) })
}

// OfActors reports the transactions of the actors that a function accepts. It skips the rows of all others.
func (s *Search) OfActors(accepts func(actor string) bool, first, last uint64, found func(seq uint64)) error {
	var judged []byte
	var rejected bool
	rejects := func(key []byte) bool {
		if !bytes.Equal(key, judged) {
			judged = append(judged[:0], key...)
			rejected = !accepts(string(bytes.TrimSuffix(key[1:], []byte{0})))
		}
		return rejected
	}
	return s.terms.answer(&lookup{terms: []Term{{actorTerm}}, first: first, last: last, rejects: rejects, found: func(row segment.Row) { found(row.Seq) }})
}

// Writers reports the records that may put or append one of some values.
func (s *Search) Writers(values []record.ID, first, last uint64, found func(seq uint64)) error {
	keys := make([]Term, len(values))
	for i, id := range values {
		keys[i] = append(Term{'v'}, id[:keySize-1]...)
	}
	return s.values.lookUp(keys, first, last, func(row segment.Row) { found(row.Seq) })
}

// Mention says that a record has values of one form in the blocks of a class.
type Mention struct {
	Seq   uint64
	Class string
	Form  Form
	Enc   string // of their ops; only [Search.KeyUses] sets it
}

// KeyUses reports the values whose ops have one of some encs.
func (s *Search) KeyUses(encs []string, first, last uint64, found func(Mention)) error {
	terms := make([]Term, len(encs))
	for i, enc := range encs {
		terms[i] = UnderKey(enc)
	}
	return s.terms.lookUp(terms, first, last, func(row segment.Row) {
		if enc, rest, _ := bytes.Cut(row.Key[1:], []byte{0}); len(rest) > 0 {
			found(Mention{Seq: row.Seq, Class: string(rest[1:]), Form: Form(rest[0]), Enc: string(enc)})
		}
	})
}

// Mentions reports the values in the blocks of a class, or only those in clear text.
func (s *Search) Mentions(class string, onlyClear bool, first, last uint64, found func(Mention)) error {
	term := InClass(class)
	if onlyClear {
		term = ClearInClass(class)
	}
	return s.terms.lookUp([]Term{term}, first, last, func(row segment.Row) {
		found(Mention{Seq: row.Seq, Class: class, Form: Form(row.Key[len(row.Key)-1])})
	})
}

// source gives a search the rows of one index: from its files, and from the log where those fail.
type source struct {
	ctx context.Context
	log Log
	x   *Index

	listed bool
	parts  []part // without those that have failed
	files  map[address]*file

	ends    map[uint64]uint64  // of the runs that were scanned, by their first records
	scanned map[uint64]runRows // of some of them
	rows    int                // in scanned
	singles uint64             // records that were read outside a scan
}

func (s *source) usable() []part {
	if !s.listed {
		s.listed = true
		s.parts = s.x.usable(s.log)
		s.files = map[address]*file{}
		s.ends = map[uint64]uint64{}
		s.scanned = map[uint64]runRows{}
	}
	return s.parts
}

// lookup is one question to a source.
type lookup struct {
	terms       []Term
	first, last uint64
	rejects     func(key []byte) bool // may be nil
	found       func(segment.Row)
}

func (q *lookup) skips(key []byte) bool { return q.rejects != nil && q.rejects(key) }

func (s *source) lookUp(terms []Term, first, last uint64, found func(segment.Row)) error {
	if len(terms) == 0 || first > last {
		return nil
	}
	terms = slices.Clone(terms)
	slices.SortFunc(terms, func(a, b Term) int { return bytes.Compare(a, b) }) // each page is then read once
	return s.answer(&lookup{terms: terms, first: first, last: last, found: found})
}

func (s *source) answer(q *lookup) error {
	at := uint64(0)
	for _, p := range slices.Clone(s.usable()) {
		if err := s.ctx.Err(); err != nil {
			return err
		}
		if overlaps := p.From <= q.last && p.To > q.first; overlaps && !s.readFile(q, p) {
			continue // its records belong to the next gap
		}
		if err := s.scan(q, at, p.From); err != nil {
			return err
		}
		at = p.To
	}
	return s.scan(q, at, s.log.Size())
}

// readFile reports false if the file has failed, perhaps after some rows.
func (s *source) readFile(q *lookup, p part) bool {
	f, err := s.open(p)
	for i := 0; err == nil && i < len(q.terms); i++ {
		may := true
		if s.x.kind == valueKind { // its terms are whole keys, which the filter knows
			may, err = f.rows.May(segment.HashOf(q.terms[i]))
		}
		if may && err == nil {
			err = q.inFile(f.rows.Iter(), q.terms[i])
		}
	}
	if err == nil {
		return true
	}
	if unusable(err) {
		s.x.condemn(p.address, err)
	}
	s.parts = slices.DeleteFunc(s.parts, func(other part) bool { return other == p })
	return false
}

func (s *source) open(p part) (f *file, err error) {
	if f = s.files[p.address]; f == nil {
		if f, err = s.x.open(p.address, nil); err != nil {
			return nil, err
		}
		s.files[p.address] = f
	}
	if f.part != p {
		return nil, fs.ErrNotExist // it was replaced since the survey
	}
	return f, nil
}

// inFile skips the rows outside the lookup's records, so that a long history of one term costs nothing.
func (q *lookup) inFile(rows *segment.Iter, term Term) error {
	for ok := rows.Seek(term, math.MaxUint64); ok && bytes.HasPrefix(rows.Row().Key, term); {
		switch row := rows.Row(); {
		case row.Seq < q.first, q.skips(row.Key):
			ok = rows.Skip()
		case row.Seq > q.last:
			ok = rows.Seek(bytes.Clone(row.Key), q.last)
		default:
			q.found(row)
			ok = rows.Next()
		}
	}
	return rows.Err()
}

// scan answers from the log for the records [from, to), which begin with a run.
func (s *source) scan(q *lookup, from, to uint64) error {
	if first, end := max(from, q.first), min(to, q.last+1); first < end && s.scanned[from] == nil && s.readsSingly(end-first) {
		return s.readSingly(q, first, end)
	}
	for ; from < to && from <= q.last && q.first < to; from = s.ends[from] {
		if end, known := s.ends[from]; known && end <= q.first {
			continue
		}
		rows, err := s.rowsFrom(from, to)
		if err != nil {
			return err
		}
		for _, term := range q.terms {
			q.inRun(rows, term)
		}
	}
	return nil
}

// readsSingly reports whether some records are still too few to be worth the scan of a run.
func (s *source) readsSingly(records uint64) bool {
	const share = 16
	return s.singles+records <= s.x.genesis.RunRecords/share
}

// readSingly answers from the records [from, to), and reads no others.
func (s *source) readSingly(q *lookup, from, to uint64) error {
	s.singles += to - from
	rows := s.x.newRows(s.x.genesis)
	for seq := from; seq < to; seq++ {
		line, err := s.log.Record(seq)
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return err
		}
		ops, err := opLinesIn(s.log, seq, line)
		if err == nil {
			err = rows.add(seq, line, ops)
		}
		if err != nil {
			return err
		}
	}
	rows.sort()
	for _, term := range q.terms {
		q.inRun(rows, term)
	}
	return nil
}

func (s *source) rowsFrom(from, limit uint64) (runRows, error) {
	if rows := s.scanned[from]; rows != nil {
		return rows, nil
	}
	r, err := readRun(s.ctx, s.log, s.x.genesis, from, limit, s.x.kind)
	if errors.Is(err, errOpenRun) {
		r.to = limit
	} else if err != nil {
		return nil, err
	}
	if s.rows >= maxRowsInMemory {
		clear(s.scanned)
		s.rows = 0
	}
	rows := r.rows[s.x.kind]
	s.ends[from] = r.to
	s.scanned[from] = rows
	s.rows += rows.len()
	return rows, nil
}

func (q *lookup) inRun(rows runRows, term Term) {
	var row segment.Row
	i := sort.Search(rows.len(), func(i int) bool {
		row = rows.at(i, row.Key[:0])
		return bytes.Compare(row.Key, term) >= 0
	})
	for ; i < rows.len(); i++ {
		if row = rows.at(i, row.Key[:0]); !bytes.HasPrefix(row.Key, term) {
			return
		}
		if q.first <= row.Seq && row.Seq <= q.last && !q.skips(row.Key) {
			q.found(row)
		}
	}
}
