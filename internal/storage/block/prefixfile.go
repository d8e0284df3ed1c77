package block

import (
	"fmt"

	"graven/internal/format/record"
)

// A list of prefixes is text (docs/format.md §16):
//
//	graven-prefixes 1 <vault id, 32 hex>\n
//	<class> <number> <count> <end> sha256:<64 hex digits>\n    one line a prefix

const magicPrefixes = "graven-prefixes"

// AppendPrefixes appends the text of a vault's list of prefixes to dst.
func AppendPrefixes(dst []byte, vault record.VaultID, prefixes []Prefix) []byte {
	dst = fmt.Appendf(dst, "%s 1 %v\n", magicPrefixes, vault)
	for _, p := range prefixes {
		dst = fmt.Appendf(dst, "%s %d %d %d %v\n", p.Class, p.Number, p.Count, p.End, p.Last)
	}
	return dst
}

// ParsePrefixes reads what AppendPrefixes wrote for a vault. The error matches ErrUnknownVersion or ErrSyntax.
func ParsePrefixes(b []byte, vault record.VaultID) ([]Prefix, error) {
	c := cursor{what: "prefixes", b: b}
	c.version(magicPrefixes)
	c.text(vault.String() + "\n")
	var prefixes []Prefix
	for c.err == nil && c.at < len(b) {
		p := Prefix{Class: c.class()}
		c.text(" ")
		p.Number = c.number()
		c.text(" ")
		p.Count = c.positive()
		c.text(" ")
		p.End = int64(c.positive())
		c.text(" ")
		p.Last = c.id()
		c.text("\n")
		prefixes = append(prefixes, p)
	}
	if c.err != nil {
		return nil, c.err
	}
	return prefixes, nil
}
