package tables

import "graven/internal/engine/ledger"

// Unwrap undoes [Stored]. It returns nil for any other view.
func Unwrap(v View) *ledger.View {
	w, _ := v.(stored)
	return w.View
}
