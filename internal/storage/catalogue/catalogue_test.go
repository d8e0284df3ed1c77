package catalogue

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

var update = flag.Bool("update", false, "write the vectors again")

// fakeLog is a log of block records and commit lines. It counts the lines that are read.
type fakeLog struct {
	lines   [][]byte
	blocks  []Entry
	commits []uint64 // the sizes that end with a commit line
	next    map[string]uint64
	salt    string
	read    int
}

func (l *fakeLog) Size() uint64 { return uint64(len(l.lines)) }

func (l *fakeLog) Line(seq uint64) ([]byte, error) {
	l.read++
	return l.lines[seq], nil
}

func (l *fakeLog) Blocks(from, to uint64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for _, e := range l.blocks {
			if e.Seq < from || e.Seq >= to {
				continue
			}
			if l.read++; !yield(e, nil) {
				return
			}
		}
	}
}

func (l *fakeLog) add(body record.Body) {
	line, err := record.New(l.Size(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), body).Append(nil)
	if err != nil {
		panic(err)
	}
	if b, is := body.(*record.Block); is {
		l.blocks = append(l.blocks, Entry{l.Size(), *b})
	}
	l.lines = append(l.lines, bytes.TrimSuffix(line, []byte("\n")))
}

func (l *fakeLog) commit() {
	l.add(&record.Commit{Lines: record.IDOf(fmt.Append(nil, l.salt, l.Size()))})
	l.commits = append(l.commits, l.Size())
}

// grow adds groups with so many blocks in all.
func (l *fakeLog) grow(r *rand.Rand, blocks int) {
	for range blocks {
		class := []string{"main", "log", "mail", "m"}[r.IntN(4)]
		b := &record.Block{Class: class, ID: record.IDOf(fmt.Append(nil, l.salt, l.Size())), Size: 100 + r.Uint64N(1<<30), Count: 1 + r.Uint64N(500)}
		if r.IntN(3) > 0 {
			b.Number = new(l.next[class])
			l.next[class]++
		}
		if l.add(b); r.IntN(3) == 0 {
			l.commit()
		}
	}
	l.commit()
}

func newSource(disk fsx.Disk, salt string) (Source, *fakeLog) {
	log := &fakeLog{lines: [][]byte{[]byte("genesis")}, next: map[string]uint64{}, salt: salt}
	return Source{Dir: fsx.NewDir(disk, fsx.VaultRules()), Vault: record.VaultID{1}, Log: log}, log
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func names(t *testing.T, s Source) (all []string) {
	t.Helper()
	spans, err := s.list()
	must(t, err)
	for _, at := range spans {
		all = append(all, at.name())
	}
	return all
}

// compare asks a catalogue about every block of the log, and counts the answers in another way.
func compare(c *Catalogue, log *fakeLog) error {
	var before []Entry
	want, chunks := Totals{}, uint64(0)
	for _, e := range log.blocks {
		rec, ordinal, found, err := c.Chunks(e.ID)
		isChunks := e.Number == nil && e.Seq < c.End()
		if err != nil || found != isChunks || found && (ordinal != chunks || !e.Equals(rec)) {
			return fmt.Errorf("record %d as a chunk block: %+v, %d, %v, %w", e.Seq, rec, ordinal, found, err)
		}
		if e.Seq >= c.End() {
			continue
		}
		before = append(before, e)
		sum := want[e.Class]
		sum.Bytes += e.Size
		if isChunks {
			chunks, sum.Chunks = chunks+1, sum.Chunks+1
		} else {
			sum.Numbered, sum.Artifacts = *e.Number+1, sum.Artifacts+e.Count
			rec, err := c.Numbered(e.Class, *e.Number)
			count, countErr := c.Count(e.Class, *e.Number)
			if err := errors.Join(err, countErr); err != nil || count != e.Count || !e.Equals(rec) {
				return fmt.Errorf("record %d: %+v, %d, %w", e.Seq, rec, count, err)
			}
		}
		want[e.Class] = sum
	}
	var listed []Entry
	for e, err := range c.All(0) {
		if listed = append(listed, e); err != nil {
			return err
		}
	}
	if !slices.EqualFunc(listed, before, Entry.Equals) || !maps.Equal(c.Totals(), want) {
		return fmt.Errorf("%d blocks with the totals %v, expected %d with %v", len(listed), c.Totals(), len(before), want)
	}
	return nil
}

func agrees(s Source, log *fakeLog, end uint64) (covered uint64, err error) {
	c := Open(s, end)
	defer c.Close()
	return c.End(), compare(c, log)
}

func TestAgreesWithTheLog(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	s, log := newSource(fsx.NewMem(), "a")
	mostFiles := 0
	for _, blocks := range []int{3, 9, 1, 40, 1200, 5, 30, 4, 400, 7} {
		log.grow(r, blocks)
		must(t, Update(t.Context(), s, log.Size()))
		must(t, Check(t.Context(), s))
		mostFiles = max(mostFiles, len(names(t, s)))
		for _, end := range []uint64{log.Size(), log.commits[r.IntN(len(log.commits))]} {
			covered, err := agrees(s, log, end)
			must(t, err)
			left := len(slices.DeleteFunc(slices.Clone(log.blocks), func(e Entry) bool { return e.Seq < covered || e.Seq >= end }))
			if left >= minAddition {
				t.Fatalf("%d blocks before record %d are not covered", left, end)
			}
		}
	}
	if mostFiles != 2 {
		t.Errorf("there were up to %d files, expected a large and a small one", mostFiles)
	}
}

func TestOpeningAndOneLookupReadTwoLines(t *testing.T) {
	s, log := newSource(fsx.NewMem(), "a")
	log.grow(rand.New(rand.NewPCG(1, 2)), 1500)
	must(t, Update(t.Context(), s, log.Size()))
	log.read = 0
	c := Open(s, log.Size())
	defer c.Close()
	if _, err := c.Numbered("main", 7); err != nil || log.read != 2 {
		t.Errorf("%d lines were read, %v", log.read, err)
	}
}

func TestALongAdditionEndsWithAGroup(t *testing.T) {
	s, log := newSource(fsx.NewMem(), "a")
	log.grow(rand.New(rand.NewPCG(1, 2)), 60)
	for limit := 1; limit < 40; limit++ {
		a, err := s.collect(t.Context(), span{0, log.Size()}, limit)
		must(t, err)
		before := slices.IndexFunc(log.blocks, func(e Entry) bool { return e.Seq >= a.to })
		if !slices.Contains(log.commits, a.to) || len(a.entries) < limit || len(a.entries) != before {
			t.Fatalf("limit %d: %d blocks up to record %d", limit, len(a.entries), a.to)
		}
	}
}

func TestDamageChangesNoAnswer(t *testing.T) {
	s, log := newSource(fsx.NewMem(), "a")
	r := rand.New(rand.NewPCG(1, 2))
	log.grow(r, 120)
	must(t, Update(t.Context(), s, log.Size()))
	name := names(t, s)[0]
	intact, err := s.Dir.ReadFile(name, 1<<20)
	must(t, err)
	log.grow(r, minAddition)
	rebuilds := 0
	for at := 0; at < len(intact); at += 211 {
		damaged := bytes.Clone(intact)
		damaged[at] ^= 4
		must(t, errors.Join(s.Dir.DiscardAll(Folder), s.Dir.Replace(name, damaged)))
		c := Open(s, log.Size())
		must(t, compare(c, log))
		if c.MetDamage() {
			rebuilds++
		}
		if _, isFault := errors.AsType[*Fault](Scrub(s)); c.End() > 0 && !isFault {
			t.Errorf("offset %d: the file is in use, and the scrub finds nothing", at)
		}
		c.Close()
		must(t, Update(t.Context(), s, log.Size()))
		if covered, err := agrees(s, log, log.Size()); covered != log.Size() || err != nil || Check(t.Context(), s) != nil {
			t.Fatalf("offset %d: after an update %d records are covered, %v", at, covered, err)
		}
	}
	if rebuilds == 0 {
		t.Error("no lookup has met damage")
	}
}

func TestAnotherHistoryIsNotUsed(t *testing.T) {
	disk := fsx.NewMem()
	other, theirs := newSource(disk, "b")
	theirs.grow(rand.New(rand.NewPCG(1, 2)), 30)
	must(t, Update(t.Context(), other, theirs.Size()))
	for _, blocks := range []int{10, 30, 50} {
		s, log := newSource(disk.Clone(), "a")
		log.grow(rand.New(rand.NewPCG(1, 2)), blocks)
		if covered, err := agrees(s, log, log.Size()); covered != 0 || err != nil {
			t.Errorf("%d records are covered, %v", covered, err)
		}
		must(t, Update(t.Context(), s, log.Size()))
		if covered, err := agrees(s, log, log.Size()); covered != log.Size() || err != nil || len(names(t, s)) != 1 {
			t.Errorf("after an update %d records are covered by %v, %v", covered, names(t, s), err)
		}
	}
}

// A wrong file with correct checksums is what a bug in another release would leave.
func TestWrongRowsAreFound(t *testing.T) {
	for name, falsify := range map[string]func(l *fakeLog){
		"size": func(l *fakeLog) { l.blocks[5].Size++ },
		"id":   func(l *fakeLog) { l.blocks[5].ID[0]++ },
		"a missing block": func(l *fakeLog) {
			at := slices.IndexFunc(l.blocks, func(e Entry) bool { return e.Number == nil })
			l.blocks = slices.Delete(l.blocks, at, at+1)
		},
	} {
		s, log := newSource(fsx.NewMem(), "a")
		log.grow(rand.New(rand.NewPCG(1, 2)), 20)
		honest := slices.Clone(log.blocks)
		falsify(log)
		must(t, Update(t.Context(), s, log.Size()))
		log.blocks = honest
		if _, isFault := errors.AsType[*Fault](Check(t.Context(), s)); !isFault {
			t.Errorf("%s: the check finds nothing", name)
		}
		c := Open(s, log.Size())
		e := honest[5]
		if rec, err := c.Numbered(e.Class, *e.Number); err != nil || !e.Equals(rec) {
			t.Errorf("%s: the lookup gives %+v, %v", name, rec, err)
		}
		c.Close()
	}
}

func TestAnIrregularLogIsNotCovered(t *testing.T) {
	for _, numbered := range []bool{false, true} {
		s, log := newSource(fsx.NewMem(), "a")
		r := rand.New(rand.NewPCG(1, 2))
		log.grow(r, 10)
		must(t, Update(t.Context(), s, log.Size()))
		regular := log.Size()
		log.add(&log.blocks[slices.IndexFunc(log.blocks, func(e Entry) bool { return (e.Number != nil) == numbered })].Block)
		log.grow(r, 10)
		if err := Update(t.Context(), s, log.Size()); !errors.Is(err, ErrIrregular) {
			t.Errorf("the update gives %v", err)
		}
		c := Open(s, log.Size())
		if c.Close(); c.End() != regular {
			t.Errorf("%d records are covered, expected %d", c.End(), regular)
		}
	}
}

func TestACrashLosesNoCoverage(t *testing.T) {
	mem := fsx.NewMem()
	s, log := newSource(mem, "a")
	r := rand.New(rand.NewPCG(1, 2))
	log.grow(r, 10)
	must(t, Update(t.Context(), s, log.Size()))
	before := log.Size()
	log.grow(r, 10)
	mem.Record()
	must(t, Update(t.Context(), s, log.Size()))
	seen := map[uint64]bool{}
	for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 16, Seed: 1}) {
		s.Dir = fsx.NewDir(state.Disk, fsx.VaultRules())
		covered, err := agrees(s, log, log.Size())
		if seen[covered] = true; err != nil || covered < before {
			t.Fatalf("%s: %d records are covered, %v", state.Desc, covered, err)
		}
		must(t, Update(t.Context(), s, log.Size()))
		if entries, _ := s.Dir.ReadDir(Folder); len(entries) != 1 {
			t.Fatalf("%s: the next update leaves %v", state.Desc, entries)
		}
	}
	if !seen[before] || !seen[log.Size()] {
		t.Errorf("the crashes left %v", seen)
	}
}

func TestVectors(t *testing.T) {
	const folder = "../../../testdata/format/catalogue/"
	s, log := newSource(fsx.NewMem(), "a")
	log.grow(rand.New(rand.NewPCG(1, 2)), 6)
	must(t, Update(t.Context(), s, log.Size()))
	file, err := s.Dir.ReadFile(names(t, s)[0], 1<<20)
	must(t, err)
	for name, got := range map[string][]byte{
		"log.jsonl": append(bytes.Join(log.lines[1:], []byte("\n")), '\n'),
		"file.hex":  append(hex.AppendEncode(nil, file), '\n'),
	} {
		if *update {
			must(t, os.WriteFile(folder+name, got, 0o644))
		}
		if want, err := os.ReadFile(folder + name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs, %v", name, err)
		}
	}
	later := bytes.Replace(file, []byte(table), []byte("blocks/2"), 1)
	must(t, s.Dir.Replace(names(t, s)[0], later))
	if covered, err := agrees(s, log, log.Size()); covered != 0 || err != nil {
		t.Errorf("a file of version 2 covers %d records, %v", covered, err)
	}
}
