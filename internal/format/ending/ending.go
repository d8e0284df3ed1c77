// Package ending is the rule for the end of a vault (docs/format.md §51). The committer, replicas, mirrors, check and the
// auditor all apply it.
//
// A policy with [record.FeatureClosed] closes a vault. The vault then writes the closing marker, whose key repeats the
// policy's successor. So the proof of one op shows the closing, and an auditor needs no policy. The removal marker is the
// last transaction. Package retain decides whether anything still keeps the vault's values.
//
// # Invariants
//
//   - Each marker is the only op of its transaction, and is written once.
//   - After the closing, transactions write only to the system space.
//   - The removal names the closing, and no transaction follows it.
package ending

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
)

// The prefixes of the markers' keys in the system space.
const (
	Prefix        = "vault-end/"
	ClosedPrefix  = Prefix + "closed/"  // + the successor's verifier key, if there is one
	RemovedPrefix = Prefix + "removed/" // + the record of the closing marker, in decimal
)

// Refusal begins the text of the error for data that comes after the closing.
const Refusal = "the vault is closed"

// RemovedKey returns the key of the removal marker for a vault that record closed has closed.
func RemovedKey(closed uint64) string { return RemovedPrefix + strconv.FormatUint(closed, 10) }

func puts(op *record.Op, prefix string) (rest string, ok bool) {
	if op.Kind != record.OpPut || op.Space != record.SpaceSystem || !bytes.HasPrefix(op.Key, []byte(prefix)) {
		return "", false
	}
	return string(op.Key[len(prefix):]), true
}

// Closes reports whether an op is the closing marker, and returns the successor that it names.
func Closes(op *record.Op) (successor string, ok bool) { return puts(op, ClosedPrefix) }

// Removes reports whether an op is the removal marker, and returns the record of the closing that it names.
func Removes(op *record.Op) (closed uint64, ok bool) {
	text, ok := puts(op, RemovedPrefix)
	if !ok {
		return 0, false
	}
	closed, err := strconv.ParseUint(text, 10, 63)
	return closed, err == nil && closed > 0 && !strings.HasPrefix(text, "0")
}

// IsRemoval reports whether a transaction is the removal.
func IsRemoval(ops []record.Op) bool {
	if len(ops) != 1 {
		return false
	}
	_, ok := Removes(&ops[0])
	return ok
}

// HasMarker reports whether a transaction writes a key under [Prefix].
func HasMarker(ops []record.Op) bool {
	for i := range ops {
		if op := &ops[i]; op.Space == record.SpaceSystem && op.Kind.WritesKey() && bytes.HasPrefix(op.Key, []byte(Prefix)) {
			return true
		}
	}
	return false
}

var (
	errData = errreason.VaultClosed.Errorf("%s, and accepts no new or changed data; write to another vault", Refusal)
	// ErrMarker is the error for a marker in the wrong place.
	ErrMarker = fmt.Errorf("the keys under %q in the system space are only for the closing of a vault, and then its removal", Prefix)
	// ErrRemoved is the error for what follows the removal.
	ErrRemoved = errors.New("nothing can follow the removal of a vault")
)

// AfterClosing returns an error unless a closed vault accepts a transaction.
func AfterClosing(ops []record.Op) error {
	system := func(op record.Op) bool { return op.Space == record.SpaceSystem && op.Kind.WritesKey() }
	data := func(op record.Op) bool { return !system(op) && op.Kind != record.OpIf && !op.IsAuthorship() }
	if slices.ContainsFunc(ops, data) || !slices.ContainsFunc(ops, system) {
		return errData
	}
	return nil
}

// State has the records of a vault's markers. A marker that does not exist has 0.
type State struct {
	Closed  uint64 `json:"closed,omitempty"`
	Removed uint64 `json:"removed,omitempty"`
}

// Next decides whether a transaction may be record seq, and returns the state after it.
func (s State) Next(seq uint64, ops []record.Op) (State, error) {
	switch {
	case s.Removed != 0:
		return s, ErrRemoved
	case !HasMarker(ops) && s.Closed != 0:
		return s, AfterClosing(ops)
	case !HasMarker(ops):
		return s, nil
	case len(ops) != 1:
		return s, ErrMarker
	}
	if _, ok := Closes(&ops[0]); ok && s.Closed == 0 {
		return State{Closed: seq}, nil
	}
	if closed, ok := Removes(&ops[0]); ok && closed == s.Closed {
		return State{Closed: closed, Removed: seq}, nil
	}
	return s, ErrMarker
}
