package data

// This file says in words what the facts of retention mean; see package retain.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// factWords are the prefixes of facts, each with the words that go before the rest of its key.
var factWords = []struct{ prefix, words string }{
	{retain.ClassPrefix, "set the rules of class "},
	{retain.ReleasePrefix, "the reason for releasing the legal hold "},
	{retain.ShredPrefix, "shred data key "},
	{retain.GoneKey(retention.LostKey, ""), "write off the lost data key "},
	{retain.GoneKey(retention.LostShred, ""), "a lost record has shredded data key "},
	{retain.WriteOffKey, "the reason for a write-off"},
	{retain.OverrideKey, "override governance mode"},
	{retain.ApproversKey, "set the approvers"},
	{retain.ErasureKey, "the reason for an erasure"},
	{retain.PseudonymKey, "create the key for the pseudonyms of data subjects"},
	{retain.PruningKey, "allow pruning"},
	{retain.LimitsKey, "use upper limits in the retention rules"},
	{retain.RecordsKey, "use version 2 of the retention rules"},
	{retain.LifecycleKey, "set the rules that prune prefixes"},
	{retain.ClockConfirmKey, "confirm the host's clock"},
}

// factText describes an op that writes a fact. It is empty for any other op, and for a fact that it does not know.
func factText(op *record.Op) string {
	if successor, is := ending.Closes(op); is {
		return "close the vault; successor: " + cmp.Or(successor, "none")
	}
	if _, is := ending.Removes(op); is {
		return "remove the vault"
	}
	if !retain.IsFact(op) {
		return ""
	}
	key, put := string(op.Key), op.Kind == record.OpPut
	choose := func(ifPut, ifDeleted string) string { return map[bool]string{true: ifPut, false: ifDeleted}[put] }
	if matter, scope, err := retain.ParseHoldKey(key); err == nil && strings.HasPrefix(key, retain.HoldPrefix) {
		return fmt.Sprintf("%s the legal hold %q on %v", choose("place", "release"), matter, scope)
	}
	if b, err := retain.ParseMarker(key); err == nil && strings.HasPrefix(key, retain.MarkerPrefix) {
		return fmt.Sprintf("%s data key %v of class %s", choose("use", "retire"), b.ID, b.Class)
	}
	if b, _, err := retain.ParseListing(key); err == nil && strings.HasPrefix(key, retain.SubjectPrefix) {
		return fmt.Sprintf("list data key %v under pseudonym %s", b.ID, b.Pseudonym)
	}
	if strings.HasPrefix(key, retain.SharedPrefix) {
		return "list the data keys of a shared batch of events"
	}
	if scope, ok := strings.CutPrefix(key, retain.UntilPrefix); ok {
		return "extend the retention of " + scopeText(scope)
	}
	if scope, ok := strings.CutPrefix(key, retain.BindPrefix); ok {
		return choose("bind a class to ", "remove the binding of ") + scopeText(scope)
	}
	if rest, ok := strings.CutPrefix(key, retain.ApprovalPrefix); ok {
		kind, _, _ := strings.Cut(rest, "/")
		return choose("approve one ", "withdraw the approval of one ") + kind
	}
	if name, _, err := retain.ParseTableMarker(key); err == nil && strings.HasPrefix(key, retain.TablePrefix) {
		return fmt.Sprintf("follow the rows of table %q", name)
	}
	if scope, ok := strings.CutPrefix(key, retain.LockPrefix); ok {
		return choose("lock ", "unlock ") + scopeText(scope)
	}
	if scope, ok := strings.CutPrefix(key, retain.EventPrefix); ok {
		return "the event that starts the period of " + scopeText(scope)
	}
	if scope, ok := strings.CutPrefix(key, retain.ReopenPrefix); ok {
		return "reopen " + scopeText(scope)
	}
	if _, version, ok := retain.ParseDestroyKey(key); ok {
		return "destroy " + version.String()
	}
	switch key {
	case retain.ClockJumpKey:
		return choose("the host's clock has jumped", "the host's clock is trusted again")
	case retain.ClockBehindKey:
		return choose("the host's clock is behind", "the host's clock has caught up")
	}
	for _, f := range factWords {
		if rest, ok := strings.CutPrefix(key, f.prefix); ok && put {
			return f.words + rest
		}
	}
	return ""
}

func scopeText(stored string) string {
	kind, value, _ := strings.Cut(stored, ":")
	return retention.Scope{Kind: retention.ScopeKind(kind), Value: value}.String()
}

// factsSummary sums up a transaction that shreds, or that is the vault's own bookkeeping. It is empty for any other.
func factsSummary(ops []record.Op) string {
	shreds, lost, others := 0, 0, 0
	for i := range ops {
		switch op := &ops[i]; {
		case retain.IsFact(op) && bytes.HasPrefix(op.Key, []byte(retain.ShredPrefix)):
			shreds++
		case retain.IsFact(op) && bytes.HasPrefix(op.Key, []byte(retain.LostPrefix)):
			lost++
		case !retain.IsFact(op) && op.Kind != record.OpIf:
			others++
		}
	}
	switch {
	case lost > 0 && others == 0:
		return "write off " + cli.CountOf(lost, "data key")
	case shreds > 0 && others > 0:
		return fmt.Sprintf("shred %s, and %d more", cli.CountOf(shreds, "data key"), others)
	case shreds > 0:
		return "shred " + cli.CountOf(shreds, "data key")
	case len(ops) > 0 && retain.OnlyBookkeeping(ops):
		return "retention bookkeeping: " + opText(&ops[0])
	}
	return ""
}

// factValue returns the JSON that a fact holds, such as the reason for a hold. It is empty if there is none, or if the
// caller may not read it.
func factValue(w target.View, seq uint64, number int, op *record.Op) (string, error) {
	if !retain.IsFact(op) || !op.HasValue() || op.Size == 0 || op.Size > retain.MaxFact {
		return "", nil
	}
	var text strings.Builder
	v, err := w.ValueOf(seq, number, op)
	if err == nil {
		_, err = v.WriteTo(&text)
	}
	if errors.Is(err, base.ErrDenied) {
		return "", nil
	}
	return text.String(), err
}
