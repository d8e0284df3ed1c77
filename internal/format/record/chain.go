package record

import (
	"crypto/sha256"
	"fmt"
	"hash"

	"graven/internal/format/merkle"
)

// Chain is the chain of commits as far as a log was read, and the lines behind the newest
// one. Whoever reads a log gives it every line: a commit to [Chain.Commit], all others to
// [Chain.Line]. The zero value stands before the first. It is not safe for concurrent use,
// and a copy shares the lines of the group with the original.
type Chain struct {
	Height uint64      // of the next commit
	Epoch  uint64      // of the newest
	Prev   merkle.Hash // leaf hash of the newest one's line
	lines  hash.Hash   // SHA-256 of the lines behind it; nil: there was none yet
}

// Line takes a line that is no commit, without its line feed.
func (c *Chain) Line(line []byte) {
	if c.lines == nil {
		c.lines = sha256.New()
	}
	c.lines.Write(line)
	c.lines.Write([]byte{'\n'})
}

// Commit holds a commit against the lines before it, and takes it if it follows from them. leaf
// is the leaf hash of its line, root that of the tree of all records before it. What the commit
// says of the state is not looked at.
func (c *Chain) Commit(b *Commit, leaf, root merkle.Hash) error {
	if b.Height != c.Height {
		return fmt.Errorf("commit of height %d, expected %d", b.Height, c.Height)
	}
	if c.Height > 0 && *b.Prev != c.Prev {
		return fmt.Errorf("it names a previous commit with leaf hash %v, but the log has %v", *b.Prev, c.Prev)
	}
	if b.Epoch != c.Epoch && (b.Epoch != c.Epoch+1 || c.Height == 0) {
		return fmt.Errorf("epoch %d, expected %d or one more", b.Epoch, c.Epoch)
	}
	if c.lines == nil {
		c.lines = sha256.New()
	}
	if got := ID(c.lines.Sum(nil)); got != b.Lines {
		return fmt.Errorf("the lines of its group have SHA-256 %v, but the commit says %v", got, b.Lines)
	}
	if root != b.Root {
		return fmt.Errorf("the preceding records have root %v, but the commit says %v", root, b.Root)
	}
	c.Height, c.Epoch, c.Prev = b.Height+1, b.Epoch, leaf
	c.lines.Reset()
	return nil
}
