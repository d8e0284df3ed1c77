package eventlog

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"graven"
	"graven/internal/service/eventlog/eventfiling"
	"graven/internal/testkit/retentiontest"
	"graven/record/events"
	"graven/record/retention"
)

var censusStart = time.Date(2021, 3, 1, 0, 0, 0, 0, time.UTC)

func censusHour(n int) time.Time { return censusStart.Add(time.Duration(n) * time.Hour) }

// filedEvent is a batch of one event.
type filedEvent struct {
	hour              int
	untimed, zoneless bool
	old               bool // its key is as 0.3.0 writes it
	subject           string
}

func (e filedEvent) put(f *retentiontest.Fixture, suffix uint32) {
	at := censusHour(e.hour)
	line, arrived := at.Format(`{"time":"2006-01-02T15:04:05Z"}`), at.Add(time.Duration(suffix%2)*time.Hour)
	switch {
	case e.untimed:
		line, arrived = `{}`, at
	case e.zoneless:
		line = at.Format(`{"time":"2006-01-02T15:04:05"}`)
	}
	filer := eventfiling.NewFiler(&events.Stream{Name: "app"}, arrived)
	filer.Add([]byte(line))
	b := filer.Finish()[0]
	if e.old {
		b.Key = fmt.Appendf(nil, "events/app/%s/%s-A%d", at.Format("2006-01-02T15"), arrived.Format("20060102T150405.000000000Z"), suffix)
	}
	tx := &graven.Tx{DataSubject: e.subject}
	if e.subject != "" {
		tx.Class = "people"
	}
	tx.Put(b.Key, graven.Bytes(b.Value), graven.PutOptions{Type: b.Type})
	_, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
}

func plainCount(filed []filedEvent, from, before int) (sum events.Elsewhere) {
	for _, e := range filed {
		switch {
		case e.hour >= from && e.hour < before:
		case e.untimed:
			sum.Untimed++
		case e.zoneless && e.hour >= from-12 && e.hour < before+14:
			sum.Zoneless++
		}
	}
	return sum
}

// The census gets so little effort that batches arrive on both sides of what it has listed and read.
func TestCensusEqualsAPlainCount(t *testing.T) {
	t.Parallel()
	f, random := retentiontest.New(t, graven.Options{}), rand.New(rand.NewPCG(5, 1))
	var filed []filedEvent
	var slow *Census
	partial := 0
	for step := range 240 {
		if step%60 == 0 {
			slow = &Census{}
		}
		e := filedEvent{hour: random.IntN(40), untimed: random.IntN(3) == 0, zoneless: random.IntN(2) == 0, old: random.IntN(2) == 0}
		f.Clock.Pass(time.Second)
		e.put(f, random.Uint32())
		filed = append(filed, e)
		written := f.Clock.Now()
		f.Clock.Pass(time.Second)
		f.Put("other", nil, "", "")

		from := random.IntN(40)
		q, want := &events.Query{Stream: "app", From: censusHour(from), Before: censusHour(from + 3)}, plainCount(filed, from, from+3)
		got, err := slow.elsewhere(t.Context(), f.Vault.View, q, &effort{keys: 7, bytes: 8 * readCost})
		f.Must(err)
		overcounts := got.Untimed > want.Untimed || got.Zoneless > want.Zoneless
		if overcounts || got.Untimed+got.Zoneless+got.Unexamined < want.Untimed+want.Zoneless {
			t.Fatalf("step %d counts %+v, expected %+v", step, got, want)
		}
		if got.Unexamined > 0 {
			partial++
		}
		for _, c := range []*Census{slow, {}} {
			last, err := c.LastArrival(t.Context(), f.Vault.View, "app")
			if err != nil || last.Sub(written).Abs() >= time.Second {
				t.Fatalf("step %d: the last arrival is %v, expected %v: %v", step, last, written, err)
			}
			if step%60 < 59 {
				continue
			}
			if got, err := c.Elsewhere(t.Context(), f.Vault.View, q); err != nil || *got != want {
				t.Fatalf("step %d counts %+v in the end, expected %+v: %v", step, got, want, err)
			}
		}
	}
	if partial < 20 || partial > 200 {
		t.Errorf("%d answers were partial, so the effort bounds nothing, or no call resumes another", partial)
	}
}

func TestCensusOfLostBatchesAndOfAnEarlierHistory(t *testing.T) {
	t.Parallel()
	f, q := retentiontest.New(t, graven.Options{}), &events.Query{Stream: "app", Before: censusStart}
	f.Class("people", "none", retention.Governance, true)
	filedEvent{untimed: true, old: true}.put(f, 1)
	earlier := f.Restored(f.Backup())
	f.Lose(func() { filedEvent{untimed: true, old: true, subject: "ann"}.put(f, 2) })
	var c Census
	for i, v := range []*graven.Vault{f.Vault, earlier.Vault} {
		want := events.Elsewhere{Untimed: 1, Unexamined: uint64(1 - i)}
		if got, err := c.Elsewhere(t.Context(), v.View, q); err != nil || *got != want {
			t.Errorf("the count is %+v, expected %+v: %v", got, want, err)
		}
	}
}
