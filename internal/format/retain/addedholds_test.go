package retain

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// listedHolds is a log that has only facts, and counts how often they are listed.
type listedHolds struct {
	Log
	facts    map[string]Fact
	listings int
}

func (l *listedHolds) Fact(key string) (Fact, error) { return l.facts[key], nil }

func (l *listedHolds) Facts(prefix string) iter.Seq2[Fact, error] {
	l.listings++
	return func(yield func(Fact, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(l.facts)) {
			if strings.HasPrefix(key, prefix) && !yield(l.facts[key], nil) {
				return
			}
		}
	}
}

func TestAddedHoldsEqualThoseRead(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	log, cache := &listedHolds{facts: map[string]Fact{}}, &holdCache{}
	var sets [][2]*holdSet // from the cache, and read
	onlyNew := false       // since the last look at the cache
	for seq := uint64(1); seq < 400; seq++ {
		s := retention.Scope{Kind: retention.OfPseudonym, Value: fmt.Sprintf("%032d", r.IntN(5))}
		if kind := r.IntN(4); kind < 3 {
			s.Kind = []retention.ScopeKind{retention.OfPrefix, retention.OfKey, retention.OfClass}[kind]
			s.Value = fmt.Sprint([]string{"a", "é"}[r.IntN(2)*min(1, 2-kind)], r.IntN(8))
		}
		if seq > 100 && s.Kind == retention.OfPrefix && r.IntN(3) == 0 {
			s = s.During(retention.Dates{From: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)})
		}
		key := HoldKey(fmt.Sprint("m", r.IntN(10)), s)
		wasLive := log.facts[key].Live
		onlyNew = onlyNew && !wasLive
		log.facts[key] = Fact{Key: key, Seq: seq, Live: !wasLive || r.IntN(4) == 0}
		cache = cache.after([]record.Op{{Kind: record.OpPut, Space: record.SpaceSystem, Key: []byte(key)}})
		if r.IntN(3) == 0 {
			continue
		}
		log.listings = 0
		got, err := cache.holdsAt(log)
		if err != nil || onlyNew && log.listings > 0 {
			t.Fatalf("record %d: %d listings, and the error %v", seq, log.listings, err)
		}
		want, err := readHolds(log)
		if err != nil {
			t.Fatal(err)
		}
		sets, onlyNew = append(sets, [2]*holdSet{got, want}), true
	}
	for i, pair := range sets { // at the end, because a later set must not change an earlier one
		slices.Sort(pair[0].subjects)
		slices.Sort(pair[1].subjects)
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Fatalf("set %d is %+v, expected %+v", i, pair[0], pair[1])
		}
	}
}
