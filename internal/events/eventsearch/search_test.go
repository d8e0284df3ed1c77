package eventsearch

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/events/eventfiling"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/testkit/eventgen"
)

var firstHour = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

// memory is a source that has the batches of the stream app.
type memory struct {
	batches []eventfiling.Batch // by key
	read    atomic.Int64
}

func (m *memory) file(compress bool, lines ...string) {
	filer := eventfiling.NewFiler(&events.Stream{Name: "app", Rules: events.Rules{Version: events.Version, Compress: compress}}, firstHour)
	for _, line := range lines {
		filer.Add([]byte(line))
	}
	m.add(filer.Finish()...)
}

func (m *memory) add(batches ...eventfiling.Batch) {
	m.batches = append(m.batches, batches...)
	slices.SortFunc(m.batches, func(a, b eventfiling.Batch) int { return bytes.Compare(a.Key, b.Key) })
}

func (m *memory) Prove(_ context.Context, _ string, s record.RangeSubject) (proof.Claim, error) {
	var page proof.Listed
	for _, b := range m.batches {
		if bytes.Compare(b.Key, s.From) >= 0 && bytes.Compare(b.Key, s.To) < 0 {
			var p proof.Present
			p.Key, p.N, p.Type, p.Size = b.Key, 1, b.Type, uint64(len(b.Value))
			page.Entries = append(page.Entries, p)
		}
	}
	if s.Reverse {
		slices.Reverse(page.Entries)
	}
	if page.More = uint64(len(page.Entries)) > s.Limit; page.More {
		page.Entries = page.Entries[:s.Limit]
	}
	return page, nil
}

func (*memory) Declaration(context.Context, string) (proof.Claim, error) { return nil, nil }

func (m *memory) Read(_ context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, p := range list {
			m.read.Add(1)
			at, _ := slices.BinarySearchFunc(m.batches, p.Key, func(b eventfiling.Batch, key []byte) int { return bytes.Compare(b.Key, key) })
			if !yield(m.batches[at].Value, nil) {
				return
			}
		}
	}
}

func newSearch(t *testing.T, q events.Query) *events.Search {
	t.Helper()
	q.Stream = "app"
	s, err := events.NewSearch(q)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func linesTo(lines *[]string) func(*Match) error {
	return func(m *Match) error {
		*lines = append(*lines, m.Time.Format("15:04:05.000000 ")+string(m.Line))
		return nil
	}
}

// randomQuery returns a query, and its meaning for generated events.
func randomQuery(g eventgen.Generator) (q events.Query, matches func(*eventgen.Event) bool) {
	condition := func() string { return g.Pick(eventgen.Fields...) + g.Pick("=", "=", "=", "!=") + g.Term() }
	text := func() string { return cmp.Or(g.Term(), `"`) }
	for range 1 + g.IntN(4)/3 {
		switch g.IntN(4) {
		case 0:
			q.Where = append(q.Where, condition())
		case 1:
			q.Text = append(q.Text, text())
		case 2:
			q.Any = append(q.Any, []string{condition(), condition(), condition()})
		case 3:
			q.AnyText = append(q.AnyText, []string{text(), text()})
		}
	}
	if g.IntN(5) == 0 {
		q.From = firstHour.Add(time.Duration(g.IntN(12)) * 11 * time.Minute)
	}
	return q, func(e *eventgen.Event) bool {
		all := !e.Time.Before(q.From)
		for _, group := range slices.Concat(q.Any, slices.Collect(slices.Chunk(q.Where, 1))) {
			all = all && slices.ContainsFunc(group, e.Has)
		}
		for _, group := range slices.Concat(q.AnyText, slices.Collect(slices.Chunk(q.Text, 1))) {
			all = all && slices.ContainsFunc(group, e.Contains)
		}
		return all
	}
}

func savedSearch(t *testing.T, q events.Query) *events.Search {
	t.Helper()
	q.Stream = "app"
	q.AddAlias("Records.user", "user")
	s, err := events.NewVerbatimSearch(q, true)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func distinctValues(line, field string) (values []string) {
	for value := range (&events.Event{Line: []byte(line)}).ValuesSeq(field) {
		values = append(values, string(value))
	}
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

// compareFullSearches requires the same matches of the fast search as of the plain one, or that both are undecided.
func compareFullSearches(t *testing.T, from *memory, q events.Query) {
	t.Helper()
	q.Stream = "app"
	s, err := events.NewSearch(q)
	if err != nil { // a value begins with a line feed
		return
	}
	plain, _, plainErr := plainScan(from, s)
	var fast []string
	_, err = Search(t.Context(), from, s, linesTo(&fast))
	if errors.Is(err, events.ErrUndecided) && errors.Is(plainErr, events.ErrUndecided) {
		return
	}
	if err != nil || plainErr != nil || !slices.Equal(fast, plain) {
		t.Fatalf("%s\nfast:  %v %q\nplain: %v %q", &q, err, fast, plainErr, plain)
	}
}

func plainScan(from *memory, s *events.Search) (lines []string, tally events.Tally, _ error) {
	for _, b := range from.batches {
		if needs, _ := s.Needs(b.Key, b.Type); !needs {
			continue
		}
		err := s.Scan(b.Key, b.Type, b.Value, &tally, func(e *events.Event) error { return linesTo(&lines)(&Match{Event: *e}) })
		if err != nil {
			return nil, tally, err
		}
	}
	return lines, tally, nil
}

func TestEveryFastSearchEqualsThePlainScan(t *testing.T) {
	t.Parallel()
	var passed, matched uint64
	for seed := range uint64(60) {
		g, from := eventgen.New(seed), &memory{}
		var stored []eventgen.Event
		for batch := range 12 {
			var lines []string
			for range 1 + g.IntN(20) {
				e := g.Event(firstHour.Add(time.Duration(g.IntN(3))*time.Hour), batch%3*6)
				stored, lines = append(stored, e), append(lines, e.Line)
			}
			from.file(batch%2 == 0, lines...)
		}
		for range 25 {
			tally := compareSearches(t, g, from, stored)
			passed, matched = passed+tally.Events-tally.Matches, matched+min(tally.Matches, 1)
		}
	}
	if passed < 10_000 || matched < 700 {
		t.Errorf("only %d events did not match, and %d searches had a match", passed, matched)
	}
}

func compareSearches(t *testing.T, g eventgen.Generator, from *memory, stored []eventgen.Event) events.Tally {
	t.Helper()
	q, matches := randomQuery(g)
	field := g.Pick(eventgen.Fields[:5]...)
	var known []string
	knownCounts := map[string]uint64{}
	for _, e := range stored {
		if matches(&e) {
			known = append(known, e.Time.Format("15:04:05.000000 ")+e.Line)
			for _, value := range distinctValues(e.Line, field) {
				knownCounts[value]++
			}
		}
	}
	plainSearch, fastSearch := savedSearch(t, q), savedSearch(t, q) // the generator knows the fields of a saved proof
	plain, plainTally, err := plainScan(from, plainSearch)
	if err != nil {
		t.Fatal(err)
	}
	compareFullSearches(t, from, q)
	var fast []string
	tally, err := Search(t.Context(), from, fastSearch, linesTo(&fast))
	if err != nil || !slices.Equal(fast, plain) || !slices.Equal(slices.Sorted(slices.Values(fast)), slices.Sorted(slices.Values(known))) {
		t.Fatalf("%s: %v\nfast:  %q\nplain: %q\nknown: %q", &q, err, fast, plain, known)
	}
	if tally != plainTally || !slices.Equal(fastSearch.UnknownFields(), plainSearch.UnknownFields()) {
		t.Fatalf("%s counts %+v and misses %q, and the plain scan %+v and %q", &q, tally, fastSearch.UnknownFields(), plainTally, plainSearch.UnknownFields())
	}

	counts := NewCounts(field)
	if _, err := Count(t.Context(), from, fastSearch, counts); err != nil || !maps.Equal(maps.Collect(counts.Largest()), knownCounts) || counts.Matches != tally.Matches {
		t.Fatalf("%s by %s: %v\ncounted: %v\nknown:   %v", &q, field, err, maps.Collect(counts.Largest()), knownCounts)
	}

	slices.Reverse(plain)
	slices.SortStableFunc(plain, func(a, b string) int { return strings.Compare(b[:15], a[:15]) })
	options := SortOptions{Limit: uint64(g.IntN(3) * g.IntN(40)), Room: g.IntN(3) * 1500}
	if options.Limit > 0 {
		plain = plain[:min(len(plain), int(options.Limit))]
	}
	var newest []string
	if err := Sort(t.Context(), &provenReader{from: from, search: fastSearch, ranges: []events.KeyRange{AllHours("app")}}, options, linesTo(&newest)); err != nil || !slices.Equal(newest, plain) {
		t.Fatalf("%s with %+v: %v\nnewest: %q\nplain:  %q", &q, options, err, newest, plain)
	}
	return tally
}

func TestTheNewestCostTheSameInALongStream(t *testing.T) {
	t.Parallel()
	var read []int64
	for _, hours := range []int{100, 1500} {
		from := &memory{}
		var lines []string
		for i := range 10 * hours {
			lines = append(lines, fmt.Sprintf(`{"time":%d}`, firstHour.Unix()-360*int64(i+1)))
		}
		from.file(false, lines...)
		var newest []string
		if _, err := Newest(t.Context(), from, newSearch(t, events.Query{}), nil, 20, linesTo(&newest)); err != nil || len(newest) != 20 {
			t.Fatalf("%d matches: %v", len(newest), err)
		}
		read = append(read, from.read.Load())
		newest = nil
		if _, err := Newest(t.Context(), from, newSearch(t, events.Query{}), nil, 0, linesTo(&newest)); err != nil || len(newest) != len(lines) {
			t.Fatalf("%d of %d matches without a limit: %v", len(newest), len(lines), err)
		}
	}
	if read[0] != read[1] || read[0] > 4 {
		t.Errorf("the newest two hours take %d batches of a short stream, and %d of a long one", read[0], read[1])
	}
}

func TestASearchChecksTheHoursThatItReliesOn(t *testing.T) {
	t.Parallel()
	from := &memory{}
	b := events.Batch{Stream: "app", Hour: firstHour, Arrived: firstHour}
	from.add(eventfiling.Batch{
		Key: b.Key("A" + b.Notes()), Type: events.MediaType,
		Value: []byte(`{"time":"2027-03-01T00:00:00Z","user":"ann"}` + "\n" + `{"time":"2020-01-01T00:00:00Z","user":"eve"}` + "\n"),
	})
	for _, q := range []events.Query{{}, {Where: []string{"user=eve"}}, {Where: []string{"user=ann"}, From: firstHour}, {Where: []string{"user!=eve"}}} {
		if _, err := Search(t.Context(), from, newSearch(t, q), linesTo(new([]string))); !errors.Is(err, events.ErrMisfiled) {
			t.Errorf("%s overlooks a misfiled event: %v", &q, err)
		}
	}
}

// A search and the verifier of its proof use different code for gzip, and must accept the same values.
func FuzzBothGunzipsAgree(f *testing.F) {
	g := eventgen.New(1)
	for _, level := range []int{gzip.NoCompression, gzip.HuffmanOnly, gzip.BestSpeed, gzip.BestCompression} {
		var value bytes.Buffer
		w, _ := gzip.NewWriterLevel(&value, level)
		for range 1 + g.IntN(9) {
			fmt.Fprintln(w, g.Event(firstHour, 0).Line)
		}
		_ = w.Close()
		f.Add(value.Bytes())
		f.Add(append(slices.Clone(value.Bytes()), value.Bytes()...))
		for range 100 {
			changed := slices.Clone(value.Bytes())
			changed[g.IntN(len(changed))] ^= 1 << g.IntN(8)
			f.Add(changed)
		}
	}
	b := events.Batch{Stream: "app", Hour: firstHour, Arrived: firstHour, Rules: events.Rules{Version: events.Version, Compress: true}}
	f.Fuzz(func(t *testing.T, value []byte) {
		from, s := &memory{}, newSearch(t, events.Query{})
		from.add(eventfiling.Batch{Key: b.Key(b.Notes()), Type: b.MediaType(b.Settings), Value: value})
		var plain events.Tally
		plainErr := s.Scan(from.batches[0].Key, from.batches[0].Type, value, &plain, func(*events.Event) error { return nil })
		fast, fastErr := Search(t.Context(), from, s, linesTo(new([]string)))
		if (plainErr == nil) != (fastErr == nil) || plainErr == nil && plain != fast {
			t.Errorf("plain: %+v, %v; fast: %+v, %v", plain, plainErr, fast, fastErr)
		}
	})
}
