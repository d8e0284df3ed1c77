package layout

import "graven/internal/format/csvcell"

// textIn returns the kind of a text in a version of the format.
func textIn(version int) csvcell.Kind {
	if version > 3 {
		return csvcell.Text
	}
	return csvcell.Typed
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}
