package proof

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// Of a wide transaction a proof shows one op line and its way to the root that the
// record names: one tree more in which a forger could stand somewhere else.

// wideVault has a key whose versions were written by wide and other transactions.
func wideVault(t testing.TB) *vault {
	v := newVault(t, "example.com/log", "wide")
	v.commit()
	v.wideTx(put('k', "a", "1"), put('k', "b", "1"), put('k', "c", "1"), put('k', "key", "first"), put('q', "key", "of another space"))
	v.tx(put('k', "key", "second"))
	v.wideTx(put('k', "key", "third"))
	v.commit()
	v.wideTx(put('k', "a", "2"), del('k', "key"), put('k', "b", "2"))
	v.tx(put('k', "key", "fifth"), put('k', "b", "3"))
	v.commit()
	return v
}

// opProof is the proof file of an op by its number.
func (v *vault) opProof(seq, number uint64) []byte {
	e := Evidence{Record: v.lines[seq]}
	if v.wide[seq] != nil {
		e = v.wideEvidence(seq, number)
	}
	return OpProof{Number: number, Evidence: e, Path: path(seq, v.leaves), Checkpoint: v.checkpointAt(v.size())}.Encode(seq)
}

// TestWideEvidence proves histories, the past and single ops of wide transactions, and
// changes each of these files as all others.
func TestWideEvidence(t *testing.T) {
	tally.FromCI(t)
	v := wideVault(t)
	ver := v.verifier()
	files := map[string][]byte{
		"history":          mustEncode(t, v.chainProof('k', "key", 0)),
		"history, a time":  mustEncode(t, v.chain('k', "key", 0, v.clock(5).Add(time.Second/2), true)),
		"past, by a link":  mustEncode(t, v.chainProof('k', "key", 2)),
		"past, a deletion": mustEncode(t, v.chainProof('k', "key", 6)),
		"an op":            v.opProof(2, 3),
		"the only op":      v.opProof(4, 0),
	}
	for name, file := range files {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			truth := func(res *Result) error { return (kind{v: v}).truth(t, res) }
			res, err := ver.Verify(file)
			if err == nil {
				err = truth(res)
			}
			if err != nil {
				t.Fatalf("%v\n%s", err, file)
			}
			cannotLie(t, ver, file, truth)
		})
	}
}

// TestWrongWideEvidence shows another op than the one that is proven, or the right one
// at another place, with everything else made to fit.
func TestWrongWideEvidence(t *testing.T) {
	v := wideVault(t)
	ver := v.verifier()
	honest := v.wideEvidence(2, 3)
	narrow := Evidence{Record: v.lines[3]}
	tried := 0
	for _, tc := range []struct {
		name   string
		change func(e *Evidence)
		want   error
	}{
		{"as it is", func(*Evidence) {}, nil},
		{"another op of it", func(e *Evidence) { *e = v.wideEvidence(2, 1) }, ErrProof},
		{"the key of another space", func(e *Evidence) { *e = v.wideEvidence(2, 4) }, ErrProof},
		{"an op of another transaction", func(e *Evidence) { e.Op = v.wide[4][0] }, ErrProof},
		{"an op of none", func(e *Evidence) { e.Op = []byte(`{"op":"delete","key":"key","prev":0,"skip":0,"n":1}`) }, ErrProof},
		{"another number", func(e *Evidence) { e.Number-- }, ErrProof},
		{"the number behind the last", func(e *Evidence) { e.Number = 5 }, ErrProof},
		{"the greatest number", func(e *Evidence) { e.Number = record.MaxOps }, ErrProof},
		{"a number that is none", func(e *Evidence) { e.Number = record.MaxOps + 1 }, ErrFormat},
		{"no siblings", func(e *Evidence) { e.Siblings = nil }, ErrProof},
		{"a sibling less", func(e *Evidence) { e.Siblings = e.Siblings[1:] }, ErrProof},
		{"a sibling more", func(e *Evidence) { e.Siblings = append(slices.Clone(e.Siblings), merkle.Hash{}) }, ErrProof},
		{"siblings swapped", func(e *Evidence) {
			e.Siblings = slices.Clone(e.Siblings)
			e.Siblings[0], e.Siblings[1] = e.Siblings[1], e.Siblings[0]
		}, ErrProof},
		{"no op line", func(e *Evidence) { e.Op, e.Siblings = nil, nil }, ErrProof},
		{"an op line beside a record that has its own", func(e *Evidence) { e.Record = v.lines[3] }, ErrProof},
		{"no transaction", func(e *Evidence) { *e = Evidence{Record: v.lines[5]} }, ErrProof},
		{"no record", func(e *Evidence) { e.Record = []byte("{}") }, ErrFormat},
		{"a transaction of the next version", func(e *Evidence) {
			*e = Evidence{Record: fmt.Appendf(nil, `{"v":9,"kind":"tx","seq":2,"time":"2026-01-02T03:04:05.000000006Z"}`)}
		}, ErrUnknownVersion},
	} {
		e := honest
		tc.change(&e)
		tried += 2
		// Version 1 is the last on the way of the whole history.
		p := v.chainProof('k', "key", 0)
		p.Older = slices.Clone(p.Older)
		p.Older[len(p.Older)-1] = e
		if _, err := ver.Verify(mustEncode(t, p)); !errors.Is(err, tc.want) {
			t.Errorf("history, %s: got %v, wanted %v", tc.name, err, tc.want)
		}
		op := OpProof{Number: 3, Evidence: e, Path: path(2, v.leaves), Checkpoint: v.checkpointAt(v.size())}
		if _, err := ver.Verify(op.Encode(2)); !errors.Is(err, tc.want) && (tc.want == nil || !errors.Is(err, ErrProof)) {
			t.Errorf("op, %s: got %v, wanted %v", tc.name, err, tc.want)
		}
	}
	for name, file := range map[string][]byte{
		"another op of it":      OpProof{Number: 3, Evidence: v.wideEvidence(2, 1), Path: path(2, v.leaves), Checkpoint: v.checkpointAt(v.size())}.Encode(2),
		"a number behind a row": OpProof{Number: 1, Evidence: narrow, Path: path(3, v.leaves), Checkpoint: v.checkpointAt(v.size())}.Encode(3),
		"no siblings in it":     forge(t, v.opProof(2, 3), "\nsiblings ", "\nsiblings \nsiblings "),
		"half a hash":           forge(t, v.opProof(2, 3), "\nsiblings ", "\nsiblings AAAA"),
	} {
		tried++
		if _, err := ver.Verify(file); !errors.Is(err, ErrProof) && !errors.Is(err, ErrFormat) || bySum(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	tally.Add(t, tally.Forgeries, tried-2)
}
