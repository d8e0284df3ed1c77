package valueindex

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/segment"
)

// Fault is what is wrong with a file.
type Fault struct {
	File   string // relative to the vault's folder
	Offset int64  // in the file; -1 if it is about no particular place
	What   string
	Facts  flaw.Facts
}

// FaultOf describes an error that was met in a file.
func FaultOf(name string, err error) Fault {
	if d, is := errors.AsType[*segment.DamageError](err); is {
		return Fault{File: name, Offset: d.Offset, What: fmt.Sprintf("expected %s, got %s", d.Want, d.Got)}
	}
	return Fault{File: name, Offset: -1, What: err.Error(), Facts: flaw.Of(err).Facts}
}

// Condemn has the next update replace the file of a fault. Until then, this Index does not use the file.
func (x *Index) Condemn(f Fault) {
	if a, ok := x.parseName(f.File); ok {
		x.condemn(a, errors.New(f.What))
	}
}

// File is what [Index.CheckFile] reads.
type File = segment.File

// CheckFile verifies the checksums and the structure of a file from [Index.Names]. through may wrap its reads, or be
// nil. A file that is gone has no fault.
func (x *Index) CheckFile(name string, through func(File) File) (f Fault, found bool) {
	a, _ := x.parseName(name)
	file, err := x.open(a, through)
	if err == nil {
		defer file.close()
		err = file.rows.Check(func(err error) error { return err })
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return f, false
	}
	return FaultOf(name, err), true
}

// Check compares every file with the log, which it reads once. Missing files are no fault. Of a file that ends after
// the log, only the checksums are verified. The error is one of the log, of ctx, or of listing a folder.
func (s *Set) Check(ctx context.Context, log Log) (faults []Fault, err error) {
	c := comparison{ctx: ctx, log: log, genesis: s.Values.genesis, seed: maphash.MakeSeed()}
	files := map[*Index][]digest{}
	var kinds []*kind
	runs, to := uint64(0), uint64(0)
	for _, x := range s.all() {
		all, err := x.list()
		if err != nil {
			return nil, err
		}
		for _, a := range all {
			d, err := x.digestFile(ctx, a, c.seed)
			switch {
			case ctx.Err() != nil:
				return faults, ctx.Err()
			case errors.Is(err, fs.ErrNotExist): // it was merged meanwhile
			case err != nil:
				faults = append(faults, FaultOf(x.name(a), err))
			case d.To <= log.Size():
				files[x], runs, to = append(files[x], d), max(runs, a.end()), max(to, d.To)
			}
		}
		if len(files[x]) > 0 {
			kinds = append(kinds, x.kind)
		}
	}
	want, err := c.digestRuns(kinds, 0, to, runs)
	if err != nil {
		return faults, err
	}
	for _, x := range s.all() {
		for _, d := range files[x] {
			own := want[x.kind][min(d.start(), uint64(len(want[x.kind]))):]
			if what := d.differs(own); what != "" {
				faults = append(faults, Fault{File: x.name(d.address), Offset: -1, What: what})
			}
		}
	}
	return faults, nil
}

// CompareFile compares the rows of a file from [Set.Names] with the records that it covers. It finds no fault in a file
// that cannot be read, which is for [Set.CheckFile] to report. The error is one of the log or of ctx.
func (s *Set) CompareFile(ctx context.Context, log Log, name string) (f Fault, found bool, err error) {
	x := s.of(name)
	c := comparison{ctx: ctx, log: log, genesis: x.genesis, seed: maphash.MakeSeed()}
	a, _ := x.parseName(name)
	d, unreadable := x.digestFile(ctx, a, c.seed)
	if unreadable != nil || d.To > log.Size() {
		return f, false, ctx.Err()
	}
	want, err := c.digestRuns([]*kind{x.kind}, d.From, d.To, a.end()-a.start())
	if err != nil {
		return f, false, err
	}
	f = Fault{File: name, Offset: -1, What: d.differs(want[x.kind])}
	return f, f.What != "", nil
}

// comparison compares files with a log. The rows of a file are in another order than those of its runs, so sums of their
// hashes are compared. The seed is random, so nobody can prepare a file with other rows and the same sum.
type comparison struct {
	ctx     context.Context
	log     Log
	genesis *record.Genesis
	seed    maphash.Seed
}

// digestRuns returns the digests of at most so many runs that begin in [from, to).
func (c *comparison) digestRuns(kinds []*kind, from, to, runs uint64) (digests map[*kind][]digest, err error) {
	digests = map[*kind][]digest{}
	before, err := c.hashBefore(from)
	if err != nil {
		return nil, err
	}
	for ; runs > 0 && from < to; runs-- {
		r, err := readRun(c.ctx, c.log, c.genesis, from, c.log.Size(), kinds...)
		if errors.Is(err, errOpenRun) {
			break
		}
		if err != nil {
			return nil, err
		}
		commit, err := c.hashBefore(r.to)
		if err != nil {
			return nil, err
		}
		for k, rows := range r.rows {
			d := digest{part: part{summary: rows.footer()}}
			d.From, d.To, d.Before, d.Commit = from, r.to, before, commit
			for row := range allRows(rows) {
				d.add(c.seed, row)
			}
			digests[k] = append(digests[k], d)
		}
		from, before = r.to, commit
	}
	return digests, nil
}

// hashBefore returns the leaf hash of the record before one, or zero for the first.
func (c *comparison) hashBefore(seq uint64) (merkle.Hash, error) {
	if seq == 0 {
		return merkle.Hash{}, nil
	}
	line, err := c.log.Record(seq - 1)
	return merkle.LeafHash(line), err
}

// digest stands for the rows of a file or a run.
type digest struct {
	part
	rows, sum uint64
}

func (d *digest) add(seed maphash.Seed, r segment.Row) {
	d.rows++
	d.sum += maphash.Comparable(seed, [2]uint64{maphash.Bytes(seed, r.Key), r.Seq})
}

func (x *Index) digestFile(ctx context.Context, a address, seed maphash.Seed) (digest, error) {
	f, err := x.open(a, nil)
	if err != nil {
		return digest{}, err
	}
	defer f.close()
	d := digest{part: f.part}
	if err := f.rows.Check(func(err error) error { return err }); err != nil {
		return d, err
	}
	for r, err := range segment.Merge([]*segment.Reader{f.rows})() {
		if err == nil && d.rows%4096 == 0 {
			err = ctx.Err()
		}
		if err != nil {
			return d, err
		}
		d.add(seed, r)
	}
	return d, nil
}

// differs says how a file differs from the runs that begin with its first, or returns "".
func (d *digest) differs(runs []digest) string {
	if d.end()-d.start() > uint64(len(runs)) {
		return fmt.Sprintf("%v: it says that run %d ends at record %d, but the log has fewer runs up to there", errOtherLog, d.end()-1, d.To)
	}
	runs = runs[:d.end()-d.start()]
	first, last := runs[0], runs[len(runs)-1]
	if d.From != first.From || d.To != last.To || d.Before != first.Before || d.Commit != last.Commit {
		return fmt.Sprintf("%v: it covers the records [%d, %d) up to commit %v, but the log gives [%d, %d) and %v",
			errOtherLog, d.From, d.To, d.Commit, first.From, last.To, last.Commit)
	}
	var want digest
	for _, r := range runs {
		want.rows, want.sum = want.rows+r.rows, want.sum+r.sum
		want.summary.add(r.summary)
	}
	switch {
	case d.rows != want.rows || d.sum != want.sum:
		return fmt.Sprintf("its %d rows differ from the %d rows that the log gives", d.rows, want.rows)
	case d.summary != want.summary:
		return fmt.Sprintf("its footer says %+v, but the log gives %+v", d.summary, want.summary)
	}
	return ""
}
