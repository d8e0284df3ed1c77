package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
)

const (
	eventSubjects    = 5000
	maxSubjectEvents = 100_000 // nearly every event is a batch of its own
)

// measureEventSubjects compares the CPU of a search of a compressed stream with data subjects to that of one without.
func measureEventSubjects(ctx context.Context, d *driver) error {
	var costs [2][]cost
	for i := range costs {
		var err error
		dir := filepath.Join(d.dir, "subjects")
		costs[i], err = searchSubjectStore(ctx, d, dir, i == 1)
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return err
		}
	}
	for i, way := range searchWays() {
		name := fmt.Sprintf("all events, %s, CPU, %d subjects / none", way.name, eventSubjects)
		d.add(less(name, "", costs[1][i].cpu.Seconds()/costs[0][i].cpu.Seconds()))
	}
	return nil
}

// subjectEventLines is [eventLines] with a further field for the data subject.
func subjectEventLines(from, to uint64) (lines []byte) {
	for n := from; n < to; n++ {
		lines = bytes.TrimSuffix(appendEvent(lines, n), []byte("}"))
		lines = fmt.Appendf(lines, `,"person":"p-%04d"}`+"\n", rand.New(rand.NewPCG(n, 3)).IntN(eventSubjects))
	}
	return lines
}

func searchSubjectStore(ctx context.Context, d *driver, dir string, subjects bool) (_ []cost, err error) {
	p, err := openGravenEvents(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit)
	defer cancel()
	s := &eventStore{gravenEvents: p, d: d, events: min(d.run.Entries, maxSubjectEvents), user: userOfEvent(0)}
	if err := p.setUpSubjects(ctx, subjects); err != nil {
		return nil, err
	}
	err = eachPiece(1, s.events, eventBatch, func(from, to uint64) error { return p.post(subjectEventLines(from, to))(ctx) })
	if err := errors.Join(err, p.stop(ctx)); err != nil {
		return nil, err
	}
	var want []string
	for n := range s.events {
		if userOfEvent(n) == s.user {
			want = append(want, string(subjectEventLines(n, n+1)))
		}
	}
	return s.searchBothWays(ctx, scanRuns, want)
}

// setUpSubjects compresses the stream. With subjects it also encrypts it, with a key for each.
func (p *gravenEvents) setUpSubjects(ctx context.Context, subjects bool) error {
	set := []string{"events", "set", eventStream, "--compress"}
	commands := [][]string{set}
	if subjects {
		commands = [][]string{{"retention", "set", "people", "--keep", "1y", "--encrypt"}, append(set, "--class", "people", "--subject-field", "person")}
	}
	if err := p.stop(ctx); err != nil {
		return err
	}
	for _, args := range commands {
		if _, _, err := p.shell.measure(ctx, p.shell.graven, append(args, "--store", p.store), ""); err != nil {
			return err
		}
	}
	return p.restart(ctx)
}
