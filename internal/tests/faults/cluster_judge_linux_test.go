package faults

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// judge holds what clients saw against the log that all replicas have in the end. Every write
// that was acknowledged is in it where the receipt says, under the root that was signed; none is
// in it twice; and there is an order of what happened to each key that explains all answers.
func judge(acts []*act, lines []string) error {
	var tree merkle.Tree
	roots, written := []merkle.Hash{tree.Root()}, map[string]uint64{}
	for seq, line := range lines {
		tree.Append(merkle.LeafHash([]byte(line)))
		roots = append(roots, tree.Root())
		rec, err := record.Parse([]byte(line))
		if err != nil {
			return fmt.Errorf("record %d: %w", seq, err)
		}
		tx, ok := rec.Body.(*record.Tx)
		if !ok || tx.ID == "" {
			continue
		}
		if first, twice := written[tx.ID]; twice {
			return fmt.Errorf("%s happened twice: as record %d and %d", tx.ID, first, seq)
		}
		written[tx.ID] = uint64(seq)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, a := range acts {
		back := a.back.Nanoseconds()
		if a.id != "" {
			seq, happened := written[a.id]
			switch {
			case !a.refused:
				if !happened || seq != a.seq {
					return fmt.Errorf("%w: %v; the log has it as record %d, %v", errLost, a, seq, happened)
				}
				if size := a.covered.Size; size >= uint64(len(roots)) || roots[size] != a.covered.Root {
					return fmt.Errorf("%v: size %d was signed with another root than the log has", a, size)
				}
			case happened && a.sent == 1:
				return fmt.Errorf("%v, and it is record %d", a, seq)
			case happened: // what was sent first came last, maybe long after the client had its answer
				done := *a
				done.refused = false
				a, back = &done, math.MaxInt64
			}
		}
		byKey[a.key] = append(byKey[a.key], porcupine.Operation{ClientId: a.client, Input: a, Call: a.call.Nanoseconds(), Return: back})
	}
	for key, ops := range byKey {
		if err := ordered(ops); err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
	}
	return nil
}

// ordered looks for an order of what happened to one key.
func ordered(ops []porcupine.Operation) error {
	result := porcupine.CheckOperationsTimeout(register, ops, time.Minute)
	if result == porcupine.Ok {
		return nil
	}
	text := ""
	for _, o := range ops {
		text += fmt.Sprintf("\n%v", o.Input)
	}
	return fmt.Errorf("what clients saw has no order (%v):%s", result, text)
}

// register is one key: its state is the value, "" if there is none.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		a := input.(*act)
		switch {
		case a.id == "":
			return a.value == state, state
		case a.cond != nil && (a.wanted == state) == a.refused:
			return false, state
		case a.refused:
			return true, state
		}
		return true, a.value
	},
}

// TestOrdered has the judge see what no order explains.
func TestOrdered(t *testing.T) {
	first, second := &act{id: "1", value: "1"}, &act{id: "2", value: "2"}
	onFirst := &record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte("1"))}
	for _, c := range []struct {
		what string
		last *act // begins when the second put has ended
		ok   bool
	}{
		{"a new value", &act{value: "2"}, true},
		{"an old value", &act{value: "1"}, false},
		{"no value", &act{}, false},
		{"a condition that did not hold", &act{id: "3", value: "3", cond: onFirst, wanted: "1"}, false},
		{"a condition that was refused", &act{id: "3", value: "3", cond: onFirst, wanted: "1", refused: true}, true},
	} {
		var ops []porcupine.Operation
		for i, a := range []*act{first, second, c.last} {
			ops = append(ops, porcupine.Operation{ClientId: i, Input: a, Call: int64(2 * i), Return: int64(2*i + 1)})
		}
		if err := ordered(ops); (err == nil) != c.ok {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}
