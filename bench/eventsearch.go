package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	eventGrowth  = 10 // the store grows to so many times -n
	eventLoaders = 16 // writers that fill the store; their rate is not measured
	scanRuns     = 3  // of a search of all events
	hourRuns     = 15 // of a search of one hour
)

// eventStore is the store that is searched.
type eventStore struct {
	*gravenEvents
	d      *driver
	events uint64 // in the store
	hour   uint64 // the first event of the hour that is searched
	user   string // whose events are searched
}

// measureEventStore measures disk space and searches with -n events, and the search of one hour again in the grown store.
func measureEventStore(ctx context.Context, d *driver) (err error) {
	p, err := openGravenEvents(ctx, d.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit) // the build is not counted
	defer cancel()
	n := d.run.Entries
	hour := n / 2 / eventsPerHour * eventsPerHour
	s := &eventStore{gravenEvents: p, d: d, hour: hour, user: userOfEvent(hour)}
	if err := s.checkSpace((eventGrowth + 1) * n); err != nil { // the input file has n more
		return err
	}
	if err := s.growTo(ctx, n); err != nil {
		return err
	}
	if err := s.compareWithFile(ctx, ""); err != nil {
		return err
	}
	small, err := s.searchHour(ctx)
	if err != nil {
		return err
	}
	if err := s.growTo(ctx, eventGrowth*n); err != nil {
		return err
	}
	large, err := s.searchHour(ctx)
	if err != nil {
		return err
	}
	for i, way := range searchWays() {
		d.add(
			less("one hour, "+way.name+", large / small", "", large[i].wall.Seconds()/small[i].wall.Seconds()),
			less("one hour, "+way.name+", CPU, large / small", "", large[i].cpu.Seconds()/small[i].cpu.Seconds()))
	}
	return nil
}

// checkSpace fails unless the disk has space for so many events, and -keep-free.
func (s *eventStore) checkSpace(events uint64) error {
	const eventBytes = 450 // one and a half times the input
	free, err := freeBytes(s.shell.dir)
	if need := events*eventBytes + s.d.run.KeepFree*1e6; err == nil && free < need {
		err = fmt.Errorf("%d MB of disk space are free, and the searches require %d MB: lower -n or -keep-free, or choose another -dir", free/1e6, need/1e6)
	}
	return err
}

// growTo adds events through the running server until the store has n, and then stops the server.
func (s *eventStore) growTo(ctx context.Context, n uint64) error {
	fmt.Fprintf(s.d.run.progress, "%9sloading to %d events\n", "", n)
	if err := eachPiece(eventLoaders, n-s.events, eventBatch, func(from, to uint64) error {
		return s.PrepareEvents(s.events+from, s.events+to)(ctx)
	}); err != nil {
		return err
	}
	s.events = n
	if err := checkEventCount(ctx, s, n); err != nil {
		return err
	}
	return s.stop(ctx)
}

// searchWay is how the command reaches the vault.
type searchWay struct {
	name   string
	remote bool
}

func searchWays() []searchWay { return []searchWay{{"on the store", false}, {"with --server", true}} }

// compareWithFile compares the store with a file of its events: their sizes, and a search with jq. The server is stopped
// before and after. label begins the name of each figure.
func (s *eventStore) compareWithFile(ctx context.Context, label string) error {
	file := filepath.Join(s.shell.dir, "events.jsonl")
	input, err := writeEventFile(file, s.events)
	if err != nil {
		return err
	}
	disk, err := diskBytes(s.store)
	if err != nil {
		return err
	}
	s.d.add(less(label+"input per event", "B", float64(input)/float64(s.events)), less(label+"disk / input", "", float64(disk)/float64(input)))
	want := s.matches(0, s.events)
	jq, err := repeatSearch(scanRuns, want, func() (string, cost, error) {
		return s.shell.measure(ctx, "jq", []string{"-c", fmt.Sprintf("select(.user==%q)", s.user), file}, "")
	})
	if err != nil {
		return err
	}
	s.d.add(less(label+"all events, jq", "s", jq.wall.Seconds()), less(label+"all events, jq, peak memory", "MB", jq.peakMB))
	costs, err := s.searchBothWays(ctx, scanRuns, want)
	if err != nil {
		return err
	}
	for i, way := range searchWays() {
		name := label + "all events, " + way.name
		s.d.add(less(name, "s", costs[i].wall.Seconds()), more(name+", jq / graven", "", jq.wall.Seconds()/costs[i].wall.Seconds()),
			less(name+", peak memory", "MB", costs[i].peakMB))
	}
	peak, err := peakMemoryIn(fmt.Sprintf("/proc/%d/status", s.processes[0].cmd.Process.Pid))
	if err != nil {
		return err
	}
	s.d.add(less(label+"all events, with --server, peak memory of the server", "MB", peak))
	return errors.Join(s.stop(ctx), os.Remove(file))
}

// writeEventFile writes the first n events, and returns the size of the file.
func writeEventFile(name string, n uint64) (size int64, err error) {
	f, err := os.Create(name)
	if err != nil {
		return 0, err
	}
	err = eachPiece(1, n, batchSize, func(from, to uint64) error {
		written, err := f.Write(eventLines(from, to))
		size += int64(written)
		return err
	})
	return size, errors.Join(err, f.Sync(), f.Close())
}

// searchHour measures a search of one hour. It starts the server.
func (s *eventStore) searchHour(ctx context.Context) ([]cost, error) {
	end := min(s.hour+eventsPerHour, s.events)
	costs, err := s.searchBothWays(ctx, hourRuns, s.matches(s.hour, end),
		"--since", timeOfEvent(s.hour).Format(eventTime), "--until", timeOfEvent(end-1).Format(eventTime))
	if err != nil {
		return nil, err
	}
	for i, way := range searchWays() {
		s.d.add(less(fmt.Sprintf("one hour, %s, %d events", way.name, s.events), "ms", milliseconds(costs[i].wall)))
	}
	return costs, nil
}

// searchBothWays returns the cost of a search for each of [searchWays]. It starts the server between them.
func (s *eventStore) searchBothWays(ctx context.Context, runs int, want []string, flags ...string) (costs []cost, err error) {
	flags = append([]string{"--where", "user=" + s.user}, flags...)
	for _, way := range searchWays() {
		if way.remote {
			if err := s.restart(ctx); err != nil {
				return nil, err
			}
		}
		syscall.Sync()
		used, err := repeatSearch(runs, want, func() (string, cost, error) { return s.search(ctx, way.remote, flags...) })
		if err != nil {
			return nil, fmt.Errorf("%d events, %s: %w", s.events, way.name, err)
		}
		costs = append(costs, used)
	}
	return costs, nil
}

// matches returns the lines of the user's events among from to to-1, in sorted order.
func (s *eventStore) matches(from, to uint64) (lines []string) {
	for n := from; n < to; n++ {
		if userOfEvent(n) == s.user {
			lines = append(lines, string(eventLines(n, n+1)))
		}
	}
	return lines // they begin with their times
}

// repeatSearch returns the median times and the highest memory of a search, which must print the expected lines. Their order
// is not compared, because the batches of concurrent writers arrive in any order.
func repeatSearch(runs int, want []string, search func() (string, cost, error)) (cost, error) {
	var walls, cpus []float64
	var peak float64
	for range runs {
		out, used, err := search()
		if err != nil {
			return cost{}, err
		}
		if got := slices.Sorted(strings.Lines(out)); !slices.Equal(got, want) {
			return cost{}, fmt.Errorf("the %d lines of the search are not the %d expected events: %.400q", len(got), len(want), out)
		}
		walls, cpus, peak = append(walls, float64(used.wall)), append(cpus, float64(used.cpu)), max(peak, used.peakMB)
	}
	return cost{wall: time.Duration(median(walls)), cpu: time.Duration(median(cpus)), peakMB: peak}, nil
}
