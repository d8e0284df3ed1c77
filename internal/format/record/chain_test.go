package record_test

import (
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// TestChain: two groups in a row follow, and whatever else a commit may say does not. A commit that
// is refused changes nothing.
func TestChain(t *testing.T) {
	root, first, second := merkle.LeafHash([]byte("root")), merkle.LeafHash([]byte("first")), merkle.LeafHash([]byte("second"))
	one := record.Commit{Lines: record.IDOf([]byte("a\nb\n")), Root: root}
	two := record.Commit{Height: 1, Epoch: 1, Prev: &first, Lines: record.IDOf([]byte("c\n")), Root: root}
	for _, c := range []struct {
		want   string
		change func(c *record.Commit)
	}{
		{"height 2, expected 1", func(c *record.Commit) { c.Height = 2 }},
		{"names a previous commit with leaf hash " + second.String(), func(c *record.Commit) { c.Prev = &second }},
		{"epoch 2, expected 0 or one more", func(c *record.Commit) { c.Epoch = 2 }},
		{"lines of its group", func(c *record.Commit) { c.Lines = record.ID{} }},
		{"the preceding records have root", func(c *record.Commit) { c.Root = first }},
	} {
		var chain record.Chain
		chain.Line([]byte("a"))
		chain.Line([]byte("b"))
		if err := chain.Commit(&one, first, root); err != nil {
			t.Fatal(err)
		}
		chain.Line([]byte("c"))
		bad := two
		c.change(&bad)
		if err := chain.Commit(&bad, second, root); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, wanted %q", err, c.want)
		}
		if err := chain.Commit(&two, second, root); err != nil {
			t.Errorf("after %q: %v", c.want, err)
		}
		if chain.Height != 2 || chain.Epoch != 1 || chain.Prev != second {
			t.Errorf("it stands at %+v", chain)
		}
	}
}
