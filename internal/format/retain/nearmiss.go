package retain

// Nothing in this file is part of the rule that verifiers apply. It serves only to warn a writer.

import (
	"strings"

	"graven/internal/format/keyprefix"
	"graven/record/retention"
)

// NearMiss returns an encrypted binding that would cover a key if that were spelled a little differently, or nil. A key
// whose own binding is as specific misses none. Do not change the result.
func (s Classes) NearMiss(key []byte) (missed *retention.Binding) {
	if len(s.bound.prefixes) == 0 {
		return nil
	}
	loose, longest := keyprefix.Loose(string(key)), 0
	if own := s.KeyBinding(key); own != nil {
		longest = len(keyprefix.LoosePrefix(own.Scope.Value))
	}
	for _, p := range s.bound.prefixes {
		if len(p.loose) <= longest || !strings.HasPrefix(loose, p.loose) {
			continue
		}
		if b := p.history.at(upcoming); b != nil && s.Encrypts(b.Class) {
			missed, longest = b, len(p.loose)
		}
	}
	return missed
}

// LossAgainst says what a value lacks that an encrypted binding would have given to it, or returns "".
func (s Classes) LossAgainst(b *retention.Binding, class string, hasSubject bool) string {
	switch {
	case !s.Encrypts(class):
		return "in clear text"
	case b.NeedsSubject() && !hasSubject:
		return "without a data subject"
	}
	return ""
}
