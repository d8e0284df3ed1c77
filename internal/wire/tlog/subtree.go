package tlog

import (
	"bytes"
	"fmt"

	"graven/internal/format/merkle"
)

// SignSubtreePath is where a witness cosigns subtrees.
const SignSubtreePath = "/sign-subtree"

// Subtree is the body of sign-subtree:
//
//	subtree <start> <end>       leaves, decimal; see merkle.VerifySubtree
//	<base64>                    its root
//	<base64>                    hashes from there to the root of the checkpoint, 0 to 63
//	                            an empty line
//	<signed checkpoint>         which the witness has cosigned
type Subtree struct {
	Start, End uint64
	Root       merkle.Hash
	Path       []merkle.Hash
	Note       []byte
}

// Encode returns the body.
func (s Subtree) Encode() []byte {
	return appendPath(fmt.Appendf(nil, "subtree %d %d\n%v\n", s.Start, s.End, s.Root), s.Path, s.Note)
}

// ParseSubtree parses the body. The note is not looked at. Errors wrap ErrFormat.
func ParseSubtree(body []byte) (s Subtree, err error) {
	line, rest, ok := bytes.Cut(body, []byte{'\n'})
	leaves, isSubtree := bytes.CutPrefix(line, []byte("subtree "))
	start, end, isRange := bytes.Cut(leaves, []byte{' '})
	if !ok || !isSubtree || !isRange {
		return s, fmt.Errorf("%w: the request begins with %.60q, expected `subtree <start> <end>`", ErrFormat, line)
	}
	if s.Start, err = ParseSize(start); err != nil {
		return s, err
	}
	if s.End, err = ParseSize(end); err != nil {
		return s, err
	}
	line, rest, _ = bytes.Cut(rest, []byte{'\n'})
	if s.Root, err = merkle.ParseHash(string(line)); err != nil {
		return s, fmt.Errorf("%w: the subtree's root %.60q: %w", ErrFormat, line, err)
	}
	s.Path, s.Note, err = cutPath(rest)
	return s, err
}
