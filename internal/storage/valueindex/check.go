package valueindex

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"

	"graven/internal/storage/flaw"
	"graven/internal/storage/segment"
	"graven/merkle"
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
	if a, ok := parseName(f.File); ok {
		x.condemn(a, errors.New(f.What))
	}
}

// File is what [Index.CheckFile] reads.
type File = segment.File

// CheckFile verifies the checksums and the structure of a file from [Index.Names]. through may wrap its reads, or be
// nil. A file that is gone has no fault.
func (x *Index) CheckFile(name string, through func(File) File) (f Fault, found bool) {
	a, _ := parseName(name)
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
// the log, only the checksums are verified. The error is one of the log, of ctx, or of listing the folder.
func (x *Index) Check(ctx context.Context, log Log) (faults []Fault, err error) {
	all, err := x.list()
	if err != nil {
		return nil, err
	}
	// The rows of a file are in another order than those of its runs, so sums of their hashes are compared. The seed is
	// random, so nobody can prepare a file with other rows and the same sum.
	seed := maphash.MakeSeed()
	var files []digest
	runs, to := uint64(0), uint64(0)
	for _, a := range all {
		d, err := x.digestFile(ctx, a, seed)
		switch {
		case ctx.Err() != nil:
			return faults, ctx.Err()
		case errors.Is(err, fs.ErrNotExist): // it was merged meanwhile
		case err != nil:
			faults = append(faults, FaultOf(a.name(), err))
		case d.To <= log.Size():
			files, runs, to = append(files, d), max(runs, a.end()), max(to, d.To)
		}
	}
	var want []digest // of each run
	for from, before := uint64(0), (merkle.Hash{}); uint64(len(want)) < runs && from < to; {
		r, err := readRun(ctx, log, x.genesis, from, log.Size())
		if errors.Is(err, errOpenRun) {
			break
		}
		if err != nil {
			return faults, err
		}
		commit, err := log.Record(r.to - 1)
		if err != nil {
			return faults, err
		}
		d := digest{part: part{summary: r.summary}}
		d.From, d.To, d.Before, d.Commit = from, r.to, before, merkle.LeafHash(commit)
		var k []byte
		for _, row := range r.rows {
			k = row.key.appendTo(k[:0])
			d.add(seed, segment.Row{Key: k, Seq: row.seq})
		}
		want, from, before = append(want, d), d.To, d.Commit
	}
	for _, d := range files {
		if what := d.differs(want); what != "" {
			faults = append(faults, Fault{File: d.name(), Offset: -1, What: what})
		}
	}
	return faults, nil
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

// differs says how a file differs from its runs, or returns "".
func (d *digest) differs(runs []digest) string {
	if d.end() > uint64(len(runs)) {
		return fmt.Sprintf("%v: it says that run %d ends at record %d, but the log has fewer runs up to there", errOtherLog, d.end()-1, d.To)
	}
	runs = runs[d.start():d.end()]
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
