package wal

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// afterCrash is a log of several files whose newest frame is torn, and the heights that
// count in it.
func afterCrash(t *testing.T) (d *fsx.Mem, size func(uint64) int, groups uint64) {
	size = func(h uint64) int { return 300 + int(h%4)*350 }
	f := build(t, "", 10, 100, size)
	if f.from != 0 || len(names(t, f.disk)) < 3 {
		t.Fatalf("the last frame begins at %d", f.from)
	}
	flip(t, f.disk, f.file, content(t, f.disk, f.file), f.to-1, 1)
	return f.disk, size, 9
}

// TestFaultsAfterACrash lets each call fail of a life that finds a torn frame: it makes
// what it read durable, frees and clears the files, writes again, and gives back the room.
// The failure is seen, and what was synced is there until Reset has been called.
func TestFaultsAfterACrash(t *testing.T) {
	disk, size, groups := afterCrash(t)
	life := func(d fsx.Disk) (step string, err error) {
		w, err := Open(folder(d), options(4096))
		if err != nil {
			return "open", err
		}
		defer func() { err = errors.Join(err, w.Close()) }()
		read := func() error {
			report, err := w.Read(nil)
			if err == nil && (report.Torn == nil || uint64(report.Groups) != groups) {
				t.Fatalf("%+v", report)
			}
			return err
		}
		write := func() error {
			for h := groups; h < groups+6; h++ {
				if err := w.put(makeGroup(h, size(h))); err != nil {
					return err
				}
			}
			w.Forget(groups + 6)
			return nil
		}
		for _, s := range []struct {
			name string
			call func() error
		}{{"secure", w.Secure}, {"read", read}, {"reset", w.Reset}, {"clear", w.Clear}, {"write", write}, {"shrink", w.Shrink}} {
			if err := s.call(); err != nil {
				return s.name, err
			}
		}
		return "close", nil
	}
	var calls []fsx.Call
	count := fsx.Fault(disk.Clone(), func(c fsx.Call) error {
		calls = append(calls, c)
		return nil
	})
	if step, err := life(count); err != nil {
		t.Fatal(step, err)
	}
	failed := map[string]int{}
	for n, call := range calls {
		d := disk.Clone()
		step, err := life(fsx.Fault(d, fsx.FailCall(n, fsx.ErrIO, false)))
		if !errors.Is(err, fsx.ErrIO) && call.Op != "close" {
			t.Fatalf("%v fails in %s: got %v", call, step, err)
		}
		failed[step]++
		d.Kill()
		found, _, err := read(folder(d), options(4096))
		if err == nil {
			err = same(found, size)
		}
		if slices.Contains([]string{"open", "secure", "read"}, step) && uint64(len(found)) != groups {
			err = fmt.Errorf("%d groups are left of %d", len(found), groups)
		}
		if err != nil {
			t.Fatalf("%v fails in %s: %v", call, step, err)
		}
	}
	for _, step := range []string{"open", "secure", "read", "reset", "clear", "write", "shrink"} {
		if failed[step] == 0 {
			t.Errorf("no call failed in %s: %v", step, failed)
		}
	}
	tally.Add(t, tally.FailedCalls, len(calls))
}

// TestBodies are bodies of frames whose checksum is right and whose sections are not: only
// a broken writer leaves them.
func TestBodies(t *testing.T) {
	const lines = "{}\n"
	for _, tc := range []struct {
		name, sections string
		n              uint64
		ok             bool
	}{
		{"no sections", "", 0, true},
		{"one", "block log 0 0 1 2\nab", 1, true},
		{"bytes behind the last", "block log 0 0 1 2\nabc", 1, false},
		{"one too few", "block log 0 0 1 2\nab", 2, false},
		{"another word", "blocks log 0 0 1 2\nab", 1, false},
		{"no class", "block log", 1, false},
		{"a number less", "block log 0 0 2\nab", 1, false},
		{"a number with zeros", "block log 00 0 1 2\nab", 1, false},
		{"more bytes than there are", "block log 0 0 1 3\nab", 1, false},
		{"a class that is none", "block Log 0 0 1 2\nab", 1, false},
		{"a class with marks", "block a.b_c-d 0 0 1 2\nab", 1, true},
	} {
		body := []byte(lines + tc.sections)
		h := header{lines: uint64(len(lines)), records: 1, sections: tc.n, body: uint64(len(body))}
		if _, err := parseBody(&h, body); (err == nil) != tc.ok {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

// TestBounds are lengths that no log has.
func TestBounds(t *testing.T) {
	for _, n := range []int64{-1, math.MaxInt64} {
		if _, err := Open(folder(fsx.NewMem()), options(n)); err == nil {
			t.Errorf("files of %d bytes", n)
		}
	}
	w, err := Open(folder(fsx.NewMem()), options(0))
	if err != nil || w.opts.FileBytes != DefaultFileBytes {
		t.Errorf("files of %d bytes, %v", w.opts.FileBytes, err)
	}
	if err := errors.Join(w.Secure(), w.Close()); err != nil {
		t.Errorf("a folder that is not there yet: %v", err)
	}
	for name, err := range map[string]error{"clear": w.Clear(), "shrink": w.Shrink()} {
		if err == nil {
			t.Errorf("%s after the end", name)
		}
	}
}
