package layout

import "graven/internal/format/csvcell"

// textIn returns the kind of a text in a version of the format.
func textIn(version int) csvcell.Kind {
	if version > 3 {
		return csvcell.Text
	}
	return csvcell.Typed
}

// IsMisread reports whether a spreadsheet would take a text for a value, as versions before 4 spell it.
func IsMisread(s string) bool { return csvcell.Text.IsMisread(s) }

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}
