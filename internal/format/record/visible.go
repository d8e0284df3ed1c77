package record

import (
	"strings"
	"unicode"
)

// Visible reports whether a character shows where it stands. The plain space counts, and other spaces do not.
func Visible(r rune) bool {
	const blankBraille = '\u2800'
	return unicode.IsPrint(r) && r != blankBraille && !unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// IsBlank reports whether a text shows nothing. It is only for writers: the answer depends on the version of Unicode, and
// stored records can have such texts.
func IsBlank(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r != ' ' && Visible(r) })
}
