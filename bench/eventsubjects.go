package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

const (
	trailEvents = 20_000
	trailBatch  = 1000 // events in one request, nearly all of different users
)

// trailCost is what the events of many users cost in one stream.
type trailCost struct {
	disk     float64 // as a multiple of the input
	searches []cost  // for each of [searchWays]
}

// measureEventSubjects compares a stream whose users are data subjects to one without subjects.
func measureEventSubjects(ctx context.Context, d *driver) error {
	var costs [2]trailCost
	for i := range costs {
		var err error
		dir := filepath.Join(d.dir, "subjects")
		costs[i], err = measureTrail(ctx, d, dir, i == 1)
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return err
		}
	}
	d.add(less(fmt.Sprintf("%d subjects, disk / input", eventUsers), "", costs[1].disk))
	for i, way := range searchWays() {
		name := fmt.Sprintf("all events, %s, CPU, %d subjects / none", way.name, eventUsers)
		d.add(less(name, "", costs[1].searches[i].cpu.Seconds()/costs[0].searches[i].cpu.Seconds()))
	}
	return nil
}

func measureTrail(ctx context.Context, d *driver, dir string, subjects bool) (c trailCost, err error) {
	p, err := openGravenEvents(ctx, dir)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit)
	defer cancel()
	s := &eventStore{gravenEvents: p, d: d, events: min(d.run.Entries, trailEvents), user: userOfEvent(0)}
	if subjects {
		err := p.setUp(ctx, "retention set people --keep 1y --encrypt", "events set "+eventStream+" --class people --subject-field user")
		if err != nil {
			return c, err
		}
	}
	err = eachPiece(1, s.events, trailBatch, func(from, to uint64) error { return p.PrepareEvents(from, to)(ctx) })
	if err := errors.Join(err, p.stop(ctx)); err != nil {
		return c, err
	}
	disk, err := diskBytes(s.store)
	if err != nil {
		return c, err
	}
	c.disk = float64(disk) / float64(len(eventLines(0, s.events)))
	c.searches, err = s.searchBothWays(ctx, hourRuns, s.matches(0, s.events))
	return c, err
}
