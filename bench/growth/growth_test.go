package main

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestVerdicts(t *testing.T) {
	small, plain := cost{cpu: 10 * time.Millisecond, read: 1e6}, do(local, "get k")
	slow, wide := cost{cpu: 21 * time.Millisecond, read: 1e6}, cost{cpu: 10 * time.Millisecond, read: 2e6 + 1}
	for _, c := range []struct {
		name         string
		job          job
		small, large cost
		err          error
		verdict      string
		fails        bool
	}{
		{"twice the cost", plain, small, small.plus(small), nil, "flat", false},
		{"more CPU", plain, small, slow, nil, "GROWS in CPU", true},
		{"more bytes", plain, small, wide, nil, "GROWS in bytes", true},
		{"noise", plain, cost{cpu: time.Millisecond, read: 1}, cost{cpu: 3 * time.Millisecond, read: 1000}, nil, "flat", false},
		{"a reason", plain.grows("it lists them", holds), small, slow, nil, "must grow: it lists them", false},
		{"a reason for all dimensions", plain.grows("it scans", records), small, slow, nil, "must grow: it scans", false},
		{"a reason for another dimension", plain.grows("it lists them", tables), small, slow, nil, "GROWS in CPU", true},
		{"the CPU for a manifest", plain.besides("backup.txt"), small, slow, nil, "flat", false},
		{"bytes besides a manifest", plain.besides("backup.txt"), small, wide, nil, "GROWS in bytes", true},
		{"a failure with a reason to grow", plain.grows("it scans", records), small, small, errors.New("no\nkey"), "FAILED: no key", true},
	} {
		var out strings.Builder
		r := &report{out: &out, noise: cost{cpu: 5 * time.Millisecond, read: 4096}, judge: true}
		r.row(c.job, holds, c.small, c.large, c.err)
		if err := r.conclude(); !strings.Contains(out.String(), "| "+c.verdict+" |") || (err != nil) != c.fails {
			t.Errorf("%s: expected %q, got %v:\n%s", c.name, c.verdict, err, &out)
		}
	}
}

// TestEveryJobWorks runs the tables in tiny stores, where the figures mean nothing.
func TestEveryJobWorks(t *testing.T) {
	for name, c := range map[string]struct {
		flags string
		rows  int
	}{
		"office":     {"-dimensions records", countJobs(officeJobs)},
		"dimensions": {"-dimensions holds,released-holds,subjects,streams,tables -only ^local.get.case/1$", 5},
		"years":      {"-years 0.085", countJobs(yearJobs)},
		"sizes":      {"-sizes 2 -only upsert|hold|move|class|stream|grant", 17},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := parseFlags(strings.Fields("-records 480 -steps 2 -factor 2 -runs 1 -minute 100ms -judge=false " + c.flags))
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			r := &report{out: &out}
			if err := run(t.Context(), s, r); err != nil || r.rows != c.rows {
				t.Errorf("%d of %d jobs ran: %v\n%s", r.rows, c.rows, err, &out)
			}
		})
	}
}

func countJobs(table []job) (n int) {
	for _, j := range table {
		if n++; j.way == both {
			n++
		}
	}
	return n
}
