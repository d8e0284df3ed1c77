package retain

// A writer refuses a new rule whose key or prefix is probably a mistake. Verifiers accept such rules.

import (
	"fmt"

	"graven/internal/format/keyprefix"
	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

func namesKeys(s retention.Scope) bool {
	return (s.Kind == retention.OfKey || s.Kind == retention.OfPrefix) && s.Value != ""
}

// CheckEvent returns a [keyprefix.Mistake] if the scope of an event selects other keys than it seems to.
func CheckEvent(s retention.Scope, keys keyprefix.Keys) error {
	if !namesKeys(s) {
		return nil
	}
	if err := keyprefix.CheckRule(s.Value, keys, nil); err != nil || s.Kind == retention.OfKey {
		return err
	}
	return keyprefix.CheckSegment(s.Value, keys)
}

// CheckKept is [CheckEvent] for a hold or an extension, which also cover other Unicode spellings. empty is set for a key or a
// prefix that selects nothing. future says that the rule is meant for later values.
func CheckKept(s retention.Scope, keys keyprefix.Keys, future bool) (empty bool, err error) {
	if s, _ = s.Dates(); !namesKeys(s) {
		return false, nil
	}
	others, err := spelling.Others(s.Value, keys.Begins)
	if err != nil {
		return false, err
	}
	for _, name := range append(others, s.Value) {
		if key, err := keys(name, ""); err != nil || key == name || key != "" && s.Kind == retention.OfPrefix {
			return false, err
		}
	}
	return true, keyprefix.CheckRule(s.Value, keys, func(string) bool { return future })
}

// CheckOnce is [CheckEvent] for a new write-once prefix. covered reports whether the policy with it makes a prefix write-once.
func CheckOnce(prefix string, keys keyprefix.Keys, covered func(string) bool) error {
	if prefix == "" {
		return keyprefix.Mistake("the empty prefix would leave SQL tables open; name each prefix, and give tables the option append_only")
	}
	others, err := spelling.Others(prefix, keys.Begins)
	if err != nil {
		return err
	}
	for _, other := range append(others, spelling.Usual(prefix)) {
		if other != "" && !covered(other) {
			return keyprefix.Mistake(fmt.Sprintf("keys can begin with %+.80q, which looks like %+.80q but is another Unicode spelling; make both write-once", other, prefix))
		}
	}
	return keyprefix.CheckRule(prefix, keys, covered)
}

// NothingSelected returns the error for a hold or an extension that selects nothing. It matches notFound.
func NothingSelected(s retention.Scope, notFound error) error {
	return fmt.Errorf("a value of %v: %w; check the spelling, or add --future (in the API, future) if this is only for later values", s, notFound)
}
