package ledger

import (
	"bytes"
	"context"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
	"graven/internal/util/pipeline"
)

// Prepared is a line of the log, with all that a replay can compute without the records before it. Preparing reports
// nothing: [Replayer.Apply] repeats what has failed, and returns the error at its place in the log.
type Prepared struct {
	Seq    uint64
	Line   []byte
	Record *record.Record // nil if the line does not parse

	// These are for a check.
	At   journal.Pos
	Leaf merkle.Hash

	ops        []record.Op
	lines      [][]byte // of the ops; nil if they are not prepared
	digests    []merkle.Hash
	reqMatches bool // the request's digest was verified
}

// Prepare parses a line, and reads, verifies and hashes its op lines. It is safe for concurrent use, also during a
// replay. The result refers to line.
func (l *Ledger) Prepare(seq uint64, line []byte) *Prepared {
	p := &Prepared{Seq: seq, Line: line}
	l.prepare(p)
	return p
}

func (l *Ledger) prepare(p *Prepared) {
	if l.Audit != nil {
		p.Leaf = merkle.LeafHash(p.Line)
	}
	p.parse()
	tx := p.Tx()
	if tx == nil {
		return
	}
	if tx.Wide != nil {
		p.OpenWide(l.UnverifiedArtifact(tx.Wide.Lines, tx.Wide.Size))
	} else if lines, err := record.InlineOps(p.Line); err == nil {
		p.ops, p.lines, p.digests = tx.Ops, lines, merkle.LeafHashes(lines)
	}
	p.reqMatches = l.Audit != nil && p.lines != nil && tx.VerifyReq(p.lines) == nil
}

func (p *Prepared) parse() {
	if p.Record != nil {
		return
	}
	if rec, err := record.Parse(p.Line); err == nil {
		p.Record = rec
	}
}

// Tx returns the record's transaction, or nil.
func (p *Prepared) Tx() *record.Tx {
	if p.Record == nil {
		return nil
	}
	tx, _ := p.Record.Body.(*record.Tx)
	return tx
}

// OpenWide prepares a wide transaction from its op lines, if they are those that it names.
func (p *Prepared) OpenWide(artifact []byte) {
	if ops, lines, digests, err := p.Tx().Wide.OpenWithDigests(artifact); err == nil {
		p.ops, p.lines, p.digests = ops, lines, digests
	}
}

// UnverifiedArtifact returns what is stored on this disk in the place of an artifact of at most limit bytes, or nil.
// The caller must hash it. It registers no damage, and asks neither the archive nor another replica.
func (l *Ledger) UnverifiedArtifact(id record.ID, limit uint64) []byte {
	if b, ok := l.Arriving.Load(id); ok {
		return b.([]byte)
	}
	ref, found, err := l.Blocks.LookupAny(id)
	if err != nil || !found || uint64(ref.Size()) > limit {
		return nil
	}
	b, _ := l.Blocks.ReadPart(ref, 0, int(ref.Size()))
	return b
}

const (
	// batchBytes of log lines and op lines are one step of the pipeline.
	batchBytes = 128 << 10
	// preparedFactor is roughly the memory that a byte of them takes when it is prepared.
	preparedFactor = 4
)

// Lookahead prepares the lines of a replay on other cores.
type Lookahead struct {
	ledger *Ledger
	queue  *pipeline.Queue
	apply  func([]Prepared) error
	batch  []Prepared
	bytes  int64 // of batch
}

// PrepareAhead calls read, which adds lines in their order. It passes them to apply in batches, in the caller's
// goroutine. An error of read is returned only after the lines before it were applied.
func (l *Ledger) PrepareAhead(ctx context.Context, read func(*Lookahead) error, apply func([]Prepared) error) error {
	return pipeline.Run(ctx, l.Options.StateBytes/2, func(q *pipeline.Queue) error {
		a := &Lookahead{ledger: l, queue: q, apply: apply}
		err := read(a)
		if failed := a.submit(); failed != nil {
			return failed
		}
		return err
	})
}

// Add takes the next line, which must not change any more. It may apply earlier lines, but never this one.
func (a *Lookahead) Add(seq uint64, line []byte, at journal.Pos) error {
	if a.bytes >= batchBytes {
		if err := a.submit(); err != nil {
			return err
		}
	}
	p := Prepared{Seq: seq, Line: line, At: at}
	if bytes.Contains(line, []byte(`"wide":`)) { // only its record says how much memory it needs
		p.parse()
	}
	if tx := p.Tx(); tx != nil && tx.Wide != nil {
		a.bytes += int64(tx.Wide.Size)
	}
	a.batch, a.bytes = append(a.batch, p), a.bytes+int64(len(line))
	return nil
}

func (a *Lookahead) submit() error {
	batch, size := a.batch, preparedFactor*a.bytes
	if len(batch) == 0 {
		return nil
	}
	a.batch, a.bytes = make([]Prepared, 0, len(batch)), 0
	prepare := func(context.Context) {
		for i := range batch {
			a.ledger.prepare(&batch[i])
		}
	}
	return a.queue.Add(size, prepare, func() error { return a.apply(batch) })
}
