package record

import (
	"encoding/base64"
	"slices"
	"strings"
)

// FeatureClosed is the policy feature of a vault that accepts no new data. Like all features it cannot be removed.
const FeatureClosed = "closed/1"

// Closed reports whether the policy has [FeatureClosed].
func (y *Policy) Closed() bool { return slices.Contains(y.Features, FeatureClosed) }

// Closing returns the policy with which the vault is closed. successor is the verifier key of the log that continues the
// vault, or empty. The result shares its actors, classes and prefixes with y.
func (y *Policy) Closing(successor string) Policy {
	next := *y
	next.Features = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(y.Features), FeatureClosed))))
	next.Successor = successor
	return next
}

func (y *Policy) checkSuccessor() *FieldError {
	if y.Successor == "" {
		return nil
	}
	if !y.Closed() {
		return invalidText("successor", y.Successor, "the feature "+FeatureClosed+" as well")
	}
	if e := checkVKey(y.Successor); e != nil {
		return e.in("successor")
	}
	key, _ := base64.StdEncoding.DecodeString(strings.SplitN(y.Successor, "+", 3)[2]) // it was checked
	if len(key) != 33 || key[0] != 1 {
		return invalidText("successor", y.Successor, "the verifier key of a log, which has type 1 (Ed25519)")
	}
	return nil
}
