package export

import (
	"fmt"
	"slices"

	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

// RespelledNote is among the notes of a matter's package that has a held key in another Unicode spelling.
const RespelledNote = "The package also has keys that look like those of a hold, but have another Unicode spelling. " +
	"NOT PROVEN: that none of those is missing."

// noteSpellings tells the recipient which names of the selection have other spellings. It does not say whether the vault
// has such keys, which are outside what the exporter has asked to disclose.
func (w *writer) noteSpellings() {
	names := []string{string(w.report.Selection.Prefix)}
	if !w.attaches() {
		names = append(names, w.heldNames()...)
	}
	if w.hasRespelled {
		w.report.Notes = append(w.report.Notes, RespelledNote)
	}
	if i := slices.IndexFunc(names, func(name string) bool { return spelling.Usual(name) != "" }); i >= 0 {
		w.report.Notes = append(w.report.Notes, fmt.Sprintf("Names are compared byte by byte. So a selected name does not select the keys that look the same "+
			"but have another Unicode spelling, such as %+.80q for %+.80q.", spelling.Usual(names[i]), names[i]))
	}
}

// heldNames returns the keys and the prefixes of the matter's holds.
func (w *writer) heldNames() (names []string) {
	for _, s := range w.plan.Scopes {
		if s, _ = s.Dates(); s.Kind == retention.OfPrefix || s.Kind == retention.OfKey {
			names = append(names, s.Value)
		}
	}
	return names
}
