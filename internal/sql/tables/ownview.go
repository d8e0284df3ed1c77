package tables

import "graven"

// Unwrap undoes [Stored]. It returns nil for any other view.
func Unwrap(v View) *graven.View {
	w, _ := v.(stored)
	return w.View
}
