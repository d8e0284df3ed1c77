package retain

// Nothing in this file is part of the rule that verifiers apply. A writer applies it to new values.

import (
	"bytes"
	"iter"
	"slices"

	"graven/internal/format/keyprefix"
	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

// prefixIndex has bindings by some form of their prefixes. A search costs one lookup for each length of those.
type prefixIndex struct {
	bindings map[string][]*retention.Binding
	lengths  []int // sorted
}

// add ignores nil, which is a removed binding.
func (x *prefixIndex) add(form string, b *retention.Binding) {
	if b == nil {
		return
	}
	if x.bindings == nil {
		x.bindings = map[string][]*retention.Binding{}
	}
	x.bindings[form] = append(x.bindings[form], b)
	if i, found := slices.BinarySearch(x.lengths, len(form)); !found {
		x.lengths = slices.Insert(x.lengths, i, len(form))
	}
}

// longest returns the length of the longest form.
func (x *prefixIndex) longest() int {
	if len(x.lengths) == 0 {
		return 0
	}
	return x.lengths[len(x.lengths)-1]
}

// of yields the bindings whose form begins a text, each with the length of that form, the shortest first.
func (x *prefixIndex) of(text string) iter.Seq2[int, *retention.Binding] {
	return func(yield func(int, *retention.Binding) bool) {
		for _, length := range x.lengths {
			if length > len(text) {
				return
			}
			for _, b := range x.bindings[text[:length]] {
				if !yield(length, b) {
					return
				}
			}
		}
	}
}

// MeantBinding is [Classes.KeyBinding], but a bound prefix also covers its other Unicode spellings.
func (s Classes) MeantBinding(key []byte) *retention.Binding {
	meant := s.KeyBinding(key)
	if len(s.bound.prefixes) == 0 || !spelling.MayVary(string(key)) || bytes.HasPrefix(key, []byte(LanePrefix)) {
		return meant
	}
	text := string(key)
	letters := text[:min(len(text), s.bound.byLetters.longest())]
	if spelling.MayVary(letters) {
		letters = spelling.Letters(text)
	}
	for _, b := range s.bound.byLetters.of(letters) {
		if SelectsRespelled(b.Scope, text) && (meant == nil || !spelling.HasPrefix(meant.Scope.Value, b.Scope.Value)) {
			meant = b
		}
	}
	return meant
}

// NearMiss returns an encrypted binding that would cover a key if that were spelled a little differently, or nil. A key
// whose own binding is as specific misses none. Do not change the result.
func (s Classes) NearMiss(key []byte) (missed *retention.Binding) {
	if len(s.bound.prefixes) == 0 || !s.HasEncrypted() {
		return nil
	}
	longest := 0
	if own := s.MeantBinding(key); own != nil {
		longest = len(keyprefix.LoosePrefix(own.Scope.Value))
	}
	if longest >= s.bound.byLoose.longest() {
		return nil
	}
	for length, b := range s.bound.byLoose.of(keyprefix.Loose(string(key))) {
		if length > longest && s.Encrypts(b.Class) {
			missed, longest = b, length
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
