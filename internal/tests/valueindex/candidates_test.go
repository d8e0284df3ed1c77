package valueindex_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// The log is longer than a search's first window, and has fewer keys than a window has records.
func TestCandidatesAreWhatAScanSelects(t *testing.T) {
	random := rand.New(rand.NewPCG(tally.Seed(0), 1))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	s := vaulttest.NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.RunRecords = 200 })
	defer s.Close()
	for i := range 700 {
		tx := &vault.Tx{Actor: pick(oddActors...)}
		if key := []byte(pick("a", "a/1", "a/2", "b", "\xff")); random.IntN(5) == 0 {
			tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
		} else {
			tx.Put(key, vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
		}
		if s.Group(tx); i%100 == 0 {
			must(t, s.Vault.Publish())
		}
	}
	w := s.Vault.View()
	var log []*record.Record
	for seq := range w.Size() {
		rec, _, err := w.Ledger().RecordAt(seq)
		must(t, err)
		log = append(log, rec)
	}
	for range 100 {
		q := ledger.RecordQuery{First: random.Uint64N(3) * random.Uint64N(50), Last: 1300 + random.Uint64N(300), Reverse: random.IntN(2) == 0}
		for range 1 + random.IntN(2) {
			switch part := pick("a", `"`, "ë", "nobody"); random.IntN(5) {
			case 0:
				q.Actors = append(q.Actors, pick(oddActors...))
			case 1:
				q.MatchActor = func(actor string) bool { return strings.Contains(actor, part) }
			case 2:
				q.Keys = append(q.Keys, []byte(pick("a", "a/", "\xff")))
			case 3:
				q.Prefixes = append(q.Prefixes, []byte(pick("a", "a/", "c", "\xff")))
			default:
				q.Kinds = append(q.Kinds, pick(record.KindGenesis, record.KindSegment, record.KindPolicy))
			}
		}
		var got, want []uint64
		for seq, err := range w.Candidates(t.Context(), q) {
			must(t, err)
			got = append(got, seq)
		}
		for _, rec := range log {
			if q.First <= rec.Seq && rec.Seq <= q.Last && selects(q, rec) {
				want = append(want, rec.Seq)
			}
		}
		if q.Reverse {
			slices.Reverse(want)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%+v gives %v, expected %v", q, got, want)
		}
	}
}

func selects(q ledger.RecordQuery, rec *record.Record) bool {
	tx, isTx := rec.Body.(*record.Tx)
	if !isTx {
		return slices.Contains(q.Kinds, rec.Kind)
	}
	key := tx.Ops[0].Key
	return slices.Contains(q.Actors, tx.Actor) || q.MatchActor != nil && q.MatchActor(tx.Actor) ||
		slices.ContainsFunc(q.Keys, func(k []byte) bool { return bytes.Equal(key, k) }) ||
		slices.ContainsFunc(q.Prefixes, func(p []byte) bool { return bytes.HasPrefix(key, p) })
}
