package eventfiling

// A batch takes about a kilobyte besides its events, in the store and in each search. So the data subjects that have only a few
// events in an hour share a batch, whose lines the vault encrypts by themselves.

import (
	"bytes"
	"time"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
)

const (
	// A draft is worth a batch of its own from so many lines or bytes on.
	ownLines, ownBytes = 8, 16 << 10
	// fewestSharing is how many drafts make up for the records that a shared batch needs.
	fewestSharing = 4
	// sharedSize keeps a shared batch within the default value limit, when its lines are encrypted.
	sharedSize = 128 << 10
)

// sharing is the drafts that are to become one batch.
type sharing struct {
	drafts      []*draft
	lines, size int
}

// shared returns the drafts, with one in the place of each group that can share a batch. All in a group have the same span.
func (f *Filer) shared() []*draft {
	rules := f.rules.Rules
	rules.Version, rules.Compress, rules.Shared = events.StoredTimes, false, true
	if !f.stream.Shares || len(f.drafts) < fewestSharing || len(rules.MediaType(f.rules.Settings)) > events.MaxType {
		return f.drafts
	}
	type name struct {
		hour int64
		span string
	}
	var groups []*sharing
	open := map[name]*sharing{}
	for _, d := range f.drafts {
		lines, size := bytes.Count(d.lines, []byte("\n")), len(d.lines)+d.timeBytes
		if d.subject == "" || lines >= ownLines || size >= ownBytes {
			groups = append(groups, &sharing{drafts: []*draft{d}})
			continue
		}
		b := events.Batch{Hour: time.Unix(d.hour*3600, 0), Rules: rules}
		b.Stored = d.span(b.Hour)
		at := name{d.hour, b.Notes()}
		if g := open[at]; g == nil || g.lines+lines > encryption.MaxLines || g.size+size > sharedSize {
			open[at] = &sharing{}
			groups = append(groups, open[at])
		}
		g := open[at]
		g.drafts, g.lines, g.size = append(g.drafts, d), g.lines+lines, g.size+size
	}
	var drafts []*draft
	for _, g := range groups {
		drafts = append(drafts, g.merged()...)
	}
	return drafts
}

func (g *sharing) merged() []*draft {
	if len(g.drafts) < fewestSharing {
		return g.drafts
	}
	all := &draft{place: place{hour: g.drafts[0].hour}, lines: make([]byte, 0, g.size), storesTimes: true, isShared: true}
	for _, d := range g.drafts {
		all.lines, all.timings, all.timeBytes = append(all.lines, d.lines...), append(all.timings, d.timings...), all.timeBytes+d.timeBytes
	}
	return []*draft{all}
}
