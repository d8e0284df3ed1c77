package vault

import (
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// opLines are the op lines of a transaction with their links, and their hashes.
type opLines struct {
	chain   []rules.Link
	joined  []byte
	digests []merkle.Hash

	wide     *record.Wide   // nil if the lines fit into the record
	artifact block.Artifact // of wide lines
}

// finishLines adds links to the lines of a request. Any goroutine may call it.
func (c *committer) finishLines(r *Request, chain []rules.Link) opLines {
	full, joined := ledger.FinishOps(r.lines, chain)
	l := opLines{chain: chain, joined: joined, digests: merkle.LeafHashes(full)}
	if size := uint64(len(joined)); size > c.ledger.Genesis.OpLines {
		content := Bytes(joined)
		l.artifact = content.artifact()
		l.wide = &record.Wide{Lines: content.id, Size: size, Count: uint64(len(full)), Root: merkle.RootOf(l.digests)}
	}
	return l
}

// finishAhead hashes the op lines of a large transaction in its caller's goroutine, on the guess that all its keys are
// new. That takes about a fifth of a load's work from the committer, which limits its rate. A wrong guess only costs
// time, and is not repeated until a large transaction has had only new keys again.
func (c *committer) finishAhead(r *Request) {
	const longQueue = 16 // the lines take memory while they wait
	if len(r.Ops) < ledger.MinBulk || !c.newKeys.Load() || len(c.queue) >= longQueue {
		return
	}
	chain := make([]rules.Link, len(r.Ops))
	for i := range r.Ops {
		if r.Ops[i].Kind.WritesKey() {
			chain[i].N = 1
		}
	}
	r.guessed = new(c.finishLines(r, chain))
}

// linesOf returns the op lines of a request with the links that the committer has found.
func (c *committer) linesOf(r *Request, chain []rules.Link) opLines {
	if len(r.Ops) >= ledger.MinBulk {
		c.newKeys.Store(!slices.ContainsFunc(chain, func(l rules.Link) bool { return l.N > 1 }))
	}
	if r.guessed != nil && slices.Equal(r.guessed.chain, chain) {
		return *r.guessed
	}
	return c.finishLines(r, chain)
}
