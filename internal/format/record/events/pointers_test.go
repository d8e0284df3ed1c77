package events

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"graven/internal/format/record/retention"
)

func TestPointerVectors(t *testing.T) {
	type vector struct {
		Name, Key, Type string
		Valid, Touches  bool
	}
	day := time.Date(2027, 3, 2, 0, 0, 0, 0, time.UTC)
	for _, v := range vectorsOf[vector](t, "pointers") {
		touches, err := NewHours(&Query{Stream: "app", From: day, Before: day.AddDate(0, 0, 1)}).Add([]byte(v.Key), v.Type)
		if touches != v.Touches || errors.Is(err, ErrMisfiled) == v.Valid {
			t.Errorf("%s: touches %t: %v", v.Name, touches, err)
		}
	}
}

func inRanges(ranges []KeyRange, key []byte) bool {
	return slices.ContainsFunc(ranges, func(r KeyRange) bool { return string(key) >= string(r.From) && string(key) < string(r.To) })
}

// Whatever the span and the dates, a search lists each pointer that touches them, and then the hour of its batch.
func TestPointersLeadToEachSpan(t *testing.T) {
	random, hour := rand.New(rand.NewPCG(114, 1)), time.Date(2027, 3, 1, 14, 0, 0, 0, time.UTC)
	dates := func(hours int) (d retention.Dates) {
		at := hour.Add(time.Duration(random.IntN(4*hours)-2*hours)*30*time.Minute + time.Duration(random.IntN(3)-1))
		if random.IntN(8) > 0 {
			d.From = at
		}
		if random.IntN(8) > 0 {
			d.Before = at.Add(1 + time.Duration(random.IntN(3))*time.Hour)
		}
		return d
	}
	for range 20_000 {
		exact := Span{retention.Instant(hour)}
		for range random.IntN(7) {
			exact = append(exact, dates(33))
		}
		p := Pointer{Stream: "app", Hour: hour, Arrived: hour, Span: exact.Rounded(time.Hour)}
		d := dates(40)
		q := &Query{Stream: "app", From: d.From, Before: d.Before}
		hours := NewHours(q)
		touches, err := hours.Add(p.Key("A"), PointerType)
		if err != nil || !p.Span.Covers(exact) || exact.Touches(d) && !touches {
			t.Fatalf("%s for %v and %v: touches %t: %v", p.Key("A"), exact, d, touches, err)
		}
		batch := (&Batch{Stream: "app", Hour: hour, Arrived: hour}).Key("A")
		if touches && !inRanges(q.PointerKeys(), p.Key("A")) || touches != inRanges(hours.Keys(), batch) {
			t.Fatalf("%s touches %v: %t, but the ranges are %s and %s", p.Key("A"), d, touches, q.PointerKeys(), hours.Keys())
		}
	}
}
