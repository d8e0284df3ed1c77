package witness

import (
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	ours "graven/internal/wire/tlog"
)

// TestSignSubtree: a subtree of what was cosigned is cosigned, as torchwood verifies it, and nothing else.
func TestSignSubtree(t *testing.T) {
	const size = 21
	a, w := newHistory(t, "a.example/log", size, size, ""), open(t, fsx.NewMem(), noon(), "a.example/log")
	lines, err := w.Submit(a.body(0, size))
	check(t, err)
	signed := withLines(a.note(size), lines)
	subtree := func(start, end uint64) ours.Subtree {
		var tree merkle.Tree
		for i := start; i < end; i++ {
			tree.Append(a.nodes[merkle.NodeID{Index: i}])
		}
		path, err := merkle.SubtreeProof(start, end, size, a)
		check(t, err)
		return ours.Subtree{Start: start, End: end, Root: tree.Root(), Path: path, Note: signed}
	}
	known := func(origin string) bool { return w.logs[origin] != nil }
	verifier, err := torchwood.NewCosignatureVerifier(w.vkeys[1].String())
	check(t, err)
	for _, r := range [][2]uint64{{0, 1}, {0, size}, {8, 16}, {8, 13}, {16, size}, {20, size}} {
		s := subtree(r[0], r[1])
		lines, err := SignSubtree(s.Encode(), w.cosigners, known)
		check(t, err)
		if !verifier.VerifySubtree("a.example/log", int64(r[0]), int64(r[1]), tlog.Hash(s.Root), lines) {
			t.Errorf("[%d, %d): torchwood refuses %.80s", r[0], r[1], lines)
		}
	}
	change := func(with func(*ours.Subtree)) []byte {
		s := subtree(8, 13)
		with(&s)
		return s.Encode()
	}
	onlyEd25519, err := proof.ParseSignatures(lines)
	check(t, err)
	for name, c := range map[string]struct {
		body []byte
		want int
	}{
		"nothing":                     {nil, 400},
		"no subtree":                  {change(func(s *ours.Subtree) { s.Start = 7 }), 400},
		"one beyond the checkpoint":   {change(func(s *ours.Subtree) { s.Start, s.End = 16, 22 }), 400},
		"no checkpoint":               {change(func(s *ours.Subtree) { s.Note = []byte("x\n\nx\n") }), 400},
		"an unknown log":              {change(func(s *ours.Subtree) { s.Note = newHistory(t, "b.example/log", 9, 9, "").note(9) }), 404},
		"a checkpoint that we lack":   {change(func(s *ours.Subtree) { s.Note = a.note(size) }), 403},
		"one without ML-DSA-44":       {change(func(s *ours.Subtree) { s.Note = withLines(a.note(size), onlyEd25519[0].Line()) }), 403},
		"another root":                {change(func(s *ours.Subtree) { s.Root[0] ^= 1 }), 422},
		"a proof that lacks a hash":   {change(func(s *ours.Subtree) { s.Path = s.Path[1:] }), 422},
		"the root of another subtree": {change(func(s *ours.Subtree) { s.Root = subtree(8, 12).Root }), 422},
		"signatures of another history": {change(func(s *ours.Subtree) {
			s.Note = withLines(newHistory(t, "a.example/log", 21, 3, " other").note(size), lines)
		}), 403},
	} {
		if lines, err := SignSubtree(c.body, w.cosigners, known); status(err) != c.want || lines != nil {
			t.Errorf("%s: %d, %v, wanted %d", name, status(err), err, c.want)
		}
	}
}
