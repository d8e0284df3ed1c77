package main

// The workload searches: what an investigator asks of a compressed stream, beside gzip -dc | grep -F of the same text.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	questionDays = 90 // over which the events are spread
	newestCount  = 20
	newestRuns   = 15
)

// spreadEvents is a stream of n events in [questionDays] days.
type spreadEvents struct {
	*gravenEvents
	n uint64
}

// lines returns the events from to to-1. They are those of [appendEvent] with another time.
func (s *spreadEvents) lines(from, to uint64) (lines []byte) {
	step := questionDays * 24 * time.Hour / time.Duration(s.n)
	for i := from; i < to; i++ {
		_, rest, _ := bytes.Cut(appendEvent(nil, i), []byte(`Z",`))
		lines = fmt.Appendf(lines, `{"time":%q,%s`+"\n", timeOfEvent(0).Add(time.Duration(i)*step).Format(eventTime), rest)
	}
	return lines
}

// openSpreadEvents fills a compressed stream through a server, and stops the server.
func openSpreadEvents(ctx context.Context, dir string, n uint64) (*spreadEvents, error) {
	p, err := openGravenEvents(ctx, dir)
	if err != nil {
		return nil, err
	}
	s := &spreadEvents{p, n}
	if err := s.fill(ctx); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return s, nil
}

// fill sends the last event after a restart. A block that has filled just before a stop gets its record with the next write, and
// until then every command hashes that block when it opens the store.
func (s *spreadEvents) fill(ctx context.Context) error {
	if err := s.setUp(ctx, compressStream); err != nil {
		return err
	}
	err := eachPiece(eventLoaders, s.n-1, eventBatch, func(from, to uint64) error { return s.post(s.lines(from, to))(ctx) })
	if err := errors.Join(err, s.stop(ctx)); err != nil {
		return err
	}
	if err := s.restart(ctx); err != nil {
		return err
	}
	return errors.Join(s.post(s.lines(s.n-1, s.n))(ctx), s.stop(ctx))
}

// question is a command with the lines that it must print, in sorted order.
type question struct {
	name   string
	ask    func() (string, cost, error)
	answer []string
}

func sortedLines(text string) []string { return slices.Sorted(strings.Lines(text)) }

func (s *spreadEvents) command(ctx context.Context, remote bool, flags ...string) func() (string, cost, error) {
	return func() (string, cost, error) { return s.search(ctx, remote, flags...) }
}

// query prints the text of the column id for each row.
func (s *spreadEvents) query(ctx context.Context, rest string) func() (string, cost, error) {
	return func() (string, cost, error) {
		text := "SELECT event ->> 'id' AS id FROM graven.events WHERE stream = '" + eventStream + "' " + rest
		out, used, err := s.shell.measure(ctx, s.shell.graven, []string{"sql", "--store", s.store, "-o", "csv", text}, "")
		return strings.TrimPrefix(strings.ReplaceAll(out, "\r", ""), "id\n"), used, err
	}
}

// idsOf returns what [spreadEvents.query] prints for some events, and the last one's request id.
func idsOf(lines []byte) (ids []string, request string, err error) {
	for line := range bytes.Lines(lines) {
		var e struct {
			ID      string
			Request struct{ ID string }
		}
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, "", err
		}
		ids, request = append(ids, e.ID+"\n"), e.Request.ID
	}
	slices.Sort(ids)
	return ids, request, nil
}

func measureQuestions(ctx context.Context, d *driver) (err error) {
	var streams [2]*spreadEvents
	for i, n := range []uint64{max(d.run.Entries/eventGrowth, newestCount), d.run.Entries} {
		if streams[i], err = openSpreadEvents(ctx, filepath.Join(d.dir, strconv.Itoa(i)), n); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, streams[i].Close()) }()
	}
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit) // the build is not counted
	defer cancel()
	if err := compareNewest(ctx, d, streams); err != nil {
		return err
	}
	return streams[1].compareWithGrep(ctx, d)
}

// compareNewest measures the newest events of a short and of a long stream.
func compareNewest(ctx context.Context, d *driver, streams [2]*spreadEvents) error {
	cpu := map[string][]float64{}
	for _, s := range streams {
		newest := s.lines(s.n-newestCount, s.n)
		ids, _, err := idsOf(newest)
		if err != nil {
			return err
		}
		for _, q := range []question{
			{"command", s.command(ctx, false, "--newest", "--limit", strconv.Itoa(newestCount)), sortedLines(string(newest))},
			{"SQL", s.query(ctx, fmt.Sprint("ORDER BY time DESC LIMIT ", newestCount)), ids},
		} {
			used, err := repeatSearch(newestRuns, q.answer, q.ask)
			if err != nil {
				return fmt.Errorf("the newest, %s: %w", q.name, err)
			}
			cpu[q.name] = append(cpu[q.name], used.cpu.Seconds())
		}
	}
	for _, way := range []string{"command", "SQL"} {
		name := fmt.Sprintf("the newest %d, %s, CPU", newestCount, way)
		d.add(less(name, "ms", 1000*cpu[way][1]), less(name+", large / small", "", cpu[way][1]/cpu[way][0]))
	}
	return nil
}

// compareWithGrep measures the searches of all time. It starts the server.
func (s *spreadEvents) compareWithGrep(ctx context.Context, d *driver) error {
	rare := s.lines(s.n/2, s.n/2+1)
	ids, request, err := idsOf(rare)
	if err != nil {
		return err
	}
	grep, err := s.measureGrep(ctx, request, string(rare))
	if err != nil {
		return err
	}
	d.add(less("gzip -dc | grep -F, CPU", "s", grep.Seconds()))
	report := func(name string, used cost) {
		d.add(less(name+", CPU / grep", "", used.cpu.Seconds()/grep.Seconds()), less(name+", peak memory", "MB", used.peakMB))
	}
	condition, found := "request.id="+request, []string{string(rare)}
	served := question{"a rare term, with --server", s.command(ctx, true, "--where", condition), found}
	for _, q := range []question{
		{"a rare term, command", s.command(ctx, false, "--where", condition), found},
		{"a rare term, command with dates", s.command(ctx, false, "--where", condition, "--since", "2026-01-01"), found},
		{"a rare term, SQL", s.query(ctx, "AND event #>> '{request,id}' = '"+request+"'"), ids},
		{"a count by a field, command", s.command(ctx, false, "--count-by", "user"), s.countsByUser()},
		served,
	} {
		if q.name == served.name {
			if err := s.restart(ctx); err != nil {
				return err
			}
		}
		used, err := repeatSearch(scanRuns, q.answer, q.ask)
		if err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		report(q.name, used)
	}
	used, err := s.searchInBrowser(ctx, condition)
	if errors.Is(err, exec.ErrNotFound) {
		fmt.Fprintf(d.run.progress, "%9sthe console is not measured: %v\n", "", err)
		return nil
	}
	if err == nil {
		report("a rare term, console", used)
	}
	return err
}

func (s *spreadEvents) countsByUser() (lines []string) {
	counts := map[string]int{}
	for i := range s.n {
		counts[userOfEvent(i)]++
	}
	for user, count := range counts {
		lines = append(lines, fmt.Sprintf("%d\t%s\n", count, user))
	}
	slices.Sort(lines)
	return lines
}

// measureGrep returns the CPU time of finding a line in the gzip of all events.
func (s *spreadEvents) measureGrep(ctx context.Context, term, line string) (time.Duration, error) {
	name := filepath.Join(s.shell.dir, "events.jsonl")
	file, err := os.Create(name)
	if err != nil {
		return 0, err
	}
	err = eachPiece(1, s.n, batchSize, func(from, to uint64) error {
		_, err := file.Write(s.lines(from, to))
		return err
	})
	if err := errors.Join(err, file.Close()); err != nil {
		return 0, err
	}
	if _, _, err := s.shell.measure(ctx, "gzip", []string{name}, ""); err != nil {
		return 0, err
	}
	used, err := repeatSearch(scanRuns, []string{line}, func() (string, cost, error) {
		return s.shell.measure(ctx, "sh", []string{"-c", `gzip -dc "$0" | grep -F "$1"`, name + ".gz", term}, "")
	})
	return used.cpu, err
}

// searchInBrowser measures the console. Its memory is what the search adds to the idle browser's.
func (s *spreadEvents) searchInBrowser(ctx context.Context, condition string) (cost, error) {
	if _, err := exec.LookPath("chromium"); err != nil {
		return cost{}, err
	}
	root, err := sourceFolder(ctx)
	if err != nil {
		return cost{}, err
	}
	script := filepath.Join(root, "internal", "console", "browser", "searchcost.js")
	driver := exec.CommandContext(ctx, "node", script, s.node.urls[0], s.node.token, eventStream, condition, "1")
	var complaint strings.Builder
	driver.Stderr = &complaint
	out, err := driver.Output()
	if err != nil {
		return cost{}, errors.Join(fmt.Errorf("searching in the console: %w", err), lastLines(complaint.String()))
	}
	var used struct{ CPUSeconds, PeakBytes float64 }
	err = json.Unmarshal(out, &used)
	return cost{cpu: time.Duration(used.CPUSeconds * float64(time.Second)), peakMB: used.PeakBytes / 1e6}, err
}
