package disposal

import (
	"cmp"
	"slices"
	"time"
	"unicode/utf8"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// keptBlock is what a memo has of a [surveyed] block. The fields have the same meanings.
type keptBlock struct {
	Class  string  `json:"class"`
	Number *uint64 `json:"number,omitempty"`
	Met    uint64  `json:"met"`

	Record uint64 `json:"record,omitempty"`
	ID     textID `json:"id,omitzero"`
	Size   uint64 `json:"size,omitempty"`
	Count  uint64 `json:"count,omitempty"`

	List  textID `json:"list,omitzero"`
	Copy  textID `json:"copy,omitzero"`
	Value textID `json:"value,omitzero"`

	Stays *keptReason `json:"stays,omitempty"` // nil if the block must be read again
}

// keptReason is what the values of a block have added to it.
type keptReason struct {
	To       uint64           `json:"to"`
	Values   uint64           `json:"values"`
	Due      uint64           `json:"due"`
	Bytes    uint64           `json:"bytes"`
	Rules    []retention.Rule `json:"rules,omitempty"`
	Selected bool             `json:"selected,omitempty"`
	Shared   bool             `json:"shared,omitempty"`
	Held     bool             `json:"held,omitempty"`
	Open     bool             `json:"open,omitempty"`
	Forced   bool             `json:"forced,omitempty"`
	Bound    string           `json:"bound,omitempty"`
	Prunable bool             `json:"prunable,omitempty"`
	Until    time.Time        `json:"until,omitzero"`

	Survivors *keptSurvivors `json:"survivors,omitempty"` // nil unless a move would pay
}

// keptSurvivors serves only the advice to allow moves.
type keptSurvivors struct {
	Prefixes []uint32 `json:"prefixes"`
	Count    uint64   `json:"count"`
	Bytes    uint64   `json:"bytes"`
}

// textID is an id that JSON has as a string.
type textID record.ID

// MarshalText implements [encoding.TextMarshaler].
func (id textID) MarshalText() ([]byte, error) { return []byte(record.ID(id).String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (id *textID) UnmarshalText(text []byte) error {
	parsed, err := record.ParseID(string(text))
	*id = textID(parsed)
	return err
}

// keptOf returns what the next disposal needs of a block. One that may go, as a whole or by a move, is always read again.
func (s *survey) keptOf(b *surveyed) keptBlock {
	k := keptBlock{
		Class: b.report.Class, Number: b.report.Number, Met: cmp.Or(b.From, b.met),
		Record: b.Record, ID: textID(b.Block.ID), Size: b.Block.Size, Count: b.Block.Count,
		List: textID(b.List), Copy: textID(b.Value), Value: textID(b.value),
	}
	mayGo := !b.shared && !b.held && !b.open
	movePays := k.Number != nil && !b.survivors.dropped && s.pays(b)
	needsValues := movePays && (s.view.Policy().Moves() || len(b.pruned) > 0)
	if mayGo || needsValues || b.outlook.stale || slices.ContainsFunc(b.report.Rules, isLostInJSON) {
		return k
	}
	k.Stays = &keptReason{
		To: b.To, Values: b.report.Values, Due: b.report.Due, Bytes: b.report.Bytes, Rules: slices.Clone(b.report.Rules),
		Selected: b.selected, Shared: b.shared, Held: b.held, Open: b.open, Forced: b.forced, Bound: b.bound,
		Prunable: b.outlook.prunable, Until: b.outlook.until,
	}
	if movePays {
		k.Stays.Survivors = &keptSurvivors{slices.Clone(b.survivors.prefixes), b.survivors.count, b.survivors.bytes}
	}
	return k
}

func isLostInJSON(r retention.Rule) bool {
	const lastYear = 9999
	return !utf8.ValidString(r.Scope.Value) || !utf8.ValidString(r.Text) || r.Until.Year() > lastYear
}

// surveyed returns the block. Whatever the memo says, the block cannot go without being read again. moves says whether the
// policy allows them.
func (k *keptBlock) surveyed(moves bool) *surveyed {
	b := &surveyed{
		Target:  retain.Target{Disposal: retain.Disposal{Record: k.Record, List: record.ID(k.List), Value: record.ID(k.Copy)}},
		report:  retention.BlockReport{Class: k.Class, Number: k.Number},
		outlook: outlook{known: true, stale: true},
		wanted:  true, met: k.Met, value: record.ID(k.Value),
	}
	if k.Record != 0 {
		b.Block = record.Block{Class: k.Class, Number: k.Number, ID: record.ID(k.ID), Size: k.Size, Count: k.Count}
		b.report.Block = b.Block.ID.String()
	}
	r := k.Stays
	if r == nil || !r.Shared && !r.Held && !r.Open {
		return b
	}
	b.From, b.To = k.Met, r.To
	b.report.Values, b.report.Due, b.report.Bytes = r.Values, r.Due, r.Bytes
	b.report.Rules = r.Rules
	b.selected, b.bound = r.Selected, r.Bound
	b.forced = r.Forced
	b.shared, b.held, b.open = r.Shared, r.Held, r.Open
	b.outlook = outlook{known: true, prunable: r.Prunable, until: r.Until}
	b.survivors = survivors{dropped: true}
	if live := r.Survivors; live != nil && !moves {
		b.survivors = survivors{prefixes: live.Prefixes, count: live.Count, bytes: live.Bytes}
	}
	return b
}
