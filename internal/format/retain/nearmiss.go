package retain

// Nothing in this file is part of the rule that verifiers apply. A writer applies it to new values.

import (
	"bytes"
	"strings"

	"graven/internal/format/keyprefix"
	"graven/internal/format/spelling"
	"graven/record/retention"
)

// MeantBinding is [Classes.KeyBinding], but a bound prefix also covers its other Unicode spellings.
func (s Classes) MeantBinding(key []byte) *retention.Binding {
	meant := s.KeyBinding(key)
	if len(s.bound.prefixes) == 0 || !spelling.MayVary(string(key)) || bytes.HasPrefix(key, []byte(LanePrefix)) {
		return meant
	}
	for _, p := range s.bound.prefixes {
		b := p.history.at(upcoming)
		if b != nil && SelectsRespelled(b.Scope, string(key)) && (meant == nil || !spelling.HasPrefix(meant.Scope.Value, b.Scope.Value)) {
			meant = b
		}
	}
	return meant
}

// NearMiss returns an encrypted binding that would cover a key if that were spelled a little differently, or nil. A key
// whose own binding is as specific misses none. Do not change the result.
func (s Classes) NearMiss(key []byte) (missed *retention.Binding) {
	if len(s.bound.prefixes) == 0 {
		return nil
	}
	loose, longest := keyprefix.Loose(string(key)), 0
	if own := s.MeantBinding(key); own != nil {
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
