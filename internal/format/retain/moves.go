package retain

// A disposal of version 2 moves the survivors of a numbered block into copies, or disposes of such a copy
// (docs/format.md §52.4).

import (
	"encoding/hex"
	"slices"
	"sort"
	"strings"

	"graven/internal/format/record"
)

// Moved selects artifacts by the first eight hex digits of their ids, which are sorted and separated by spaces. Whole
// ids would not fit a fact. An artifact that shares a survivor's digits is moved too, so a collision loses nothing.
type Moved string

const (
	movedDigits = 8
	// MovedSize is the number of bytes that each survivor adds to a disposal.
	MovedSize = movedDigits + 1
)

func movedPrefix(id record.ID) string { return hex.EncodeToString(id[:movedDigits/2]) }

// MovedOf selects some artifacts.
func MovedOf(ids ...record.ID) Moved {
	prefixes := make([]string, len(ids))
	for i, id := range ids {
		prefixes[i] = movedPrefix(id)
	}
	slices.Sort(prefixes)
	return Moved(strings.Join(slices.Compact(prefixes), " "))
}

func (m Moved) valid() bool {
	if m == "" {
		return true
	}
	last := ""
	for prefix := range strings.SplitSeq(string(m), " ") {
		if len(prefix) != movedDigits || prefix <= last || strings.Trim(prefix, "0123456789abcdef") != "" {
			return false
		}
		last = prefix
	}
	return true
}

// Moves reports whether an artifact of the disposal's block survives in a copy.
func (d Disposal) Moves(id record.ID) bool {
	if d.Moved == "" {
		return false
	}
	prefix := movedPrefix(id)
	_, found := sort.Find((len(d.Moved)+1)/MovedSize, func(i int) int {
		return strings.Compare(prefix, string(d.Moved[i*MovedSize:][:movedDigits]))
	})
	return found
}

// OfCopy reports whether the block is the copy of a value without chunks.
func (d Disposal) OfCopy() bool { return d.Value != record.ID{} }

// Spares reports whether the disposal leaves a value alone, whatever its record: it moves the value, or it is that of
// another value's copy. A verifier must not accept it as the cause of that value's erasure.
func (d Disposal) Spares(value record.ID) bool {
	if d.OfCopy() {
		return d.Value != value
	}
	return d.Moves(value)
}

// Version returns that of the disposal's format.
func (d Disposal) Version() int {
	if d.OfCopy() || d.Moved != "" {
		return 2
	}
	return 1
}

// Moving is a [Log] that knows whether its policy lists [MoveFeature]. Any other is judged as if it did, which only allows more.
type Moving interface{ Moves() bool }

func moves(log Log) bool {
	m, knows := log.(Moving)
	return !knows || m.Moves()
}

// Moves implements [Moving].
func (w *watchedLog) Moves() bool { return moves(w.VaultLog) }

// Survivor is an artifact that a disposal moves within its class.
type Survivor struct {
	Class string
	ID    record.ID
}

// Survivors returns the artifacts that a transaction moves, in the order of their copies. value returns that of an op.
// It leaves a malformed disposal for [Classes.Judge] to refuse.
func Survivors(log VaultLog, ops []record.Op, value func(op int) ([]byte, error)) (all []Survivor, err error) {
	for i := range ops {
		if !IsFact(&ops[i]) || !ops[i].HasValue() {
			continue
		}
		block, disposes := ParseDisposeKey(string(ops[i].Key))
		if !disposes {
			continue
		}
		text, err := value(i)
		if err != nil {
			return nil, err
		}
		if d, malformed := ParseDisposal(text); malformed == nil && d.Moved != "" {
			if all, err = d.appendSurvivors(all, log, block); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

func (d Disposal) appendSurvivors(all []Survivor, log VaultLog, block record.ID) ([]Survivor, error) {
	t, err := TargetOf(log, block, d)
	if err != nil {
		return nil, err
	}
	artifacts, _, err := log.Table(t.Block)
	for _, id := range artifacts {
		if d.Moves(id) {
			all = append(all, Survivor{t.Block.Class, id})
		}
	}
	return all, err
}

// JudgeCopies is the part of the rule that needs the blocks of a transaction's own group. It returns a [*Breach] unless
// each survivor is among the copies that are admitted with the transaction.
func JudgeCopies(survivors []Survivor, copies map[Survivor]bool) error {
	for _, s := range survivors {
		if !copies[s] {
			return breach("a disposal moves the value %v of class %s, but no copy of it is admitted", s.ID, s.Class)
		}
	}
	return nil
}
