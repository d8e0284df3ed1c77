package delta

import (
	"bytes"
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/format/record"
	"graven/internal/util/pipeline"
)

const (
	// aheadBytes bounds the artifacts of a stretch that are hashed ahead, and likewise its records with their op lines. A
	// stretch usually has about a megabyte. The rest of a larger one is parsed and hashed when it is applied.
	aheadBytes = 4 << 20
	// batchBytes make one step of the pipeline.
	batchBytes = 64 << 10
)

// prepare hashes the artifacts of a stretch, and parses the records of its groups, on all cores. It judges nothing:
// the mirror meets each fault when it applies the record. The error is that of ctx.
func (t *stretch) prepare(ctx context.Context, l *ledger.Ledger, groups []*logscan.Group) error {
	if pipeline.Workers(ctx) == 1 || len(groups) == 0 {
		return nil
	}
	t.prepared = map[*logscan.Group][]*ledger.Prepared{}
	return pipeline.Run(ctx, aheadBytes, func(q *pipeline.Queue) error {
		if err := t.artifacts.hashAhead(q, aheadBytes); err != nil {
			return err
		}
		opLines := t.artifacts.largerThan(l.Genesis.OpLines)
		for _, batch := range batchesOf(groups) {
			records := make([][]*ledger.Prepared, len(batch))
			parse := func(context.Context) {
				for i, g := range batch {
					records[i] = prepareGroup(l, g, opLines)
				}
			}
			collect := func() error {
				for i, g := range batch {
					t.prepared[g] = records[i]
				}
				return nil
			}
			if err := q.Add(0, parse, collect); err != nil { // batchesOf has bounded their memory
				return err
			}
		}
		return nil
	})
}

// batchesOf divides the first groups, up to aheadBytes, into steps.
func batchesOf(groups []*logscan.Group) (batches [][]*logscan.Group) {
	var total, batchEnd uint64
	for _, g := range groups {
		size := bytesWithOpLines(g)
		if total+size > aheadBytes {
			break
		}
		if total >= batchEnd {
			batches, batchEnd = append(batches, nil), total+batchBytes
		}
		total += size
		batches[len(batches)-1] = append(batches[len(batches)-1], g)
	}
	return batches
}

// bytesWithOpLines returns the size of a group, or something above aheadBytes if it is larger than that.
func bytesWithOpLines(g *logscan.Group) uint64 {
	size := uint64(len(g.Lines))
	for i := 0; i < len(g.Ends) && size <= aheadBytes; i++ {
		if !bytes.Contains(g.Line(i), []byte(`"wide":`)) {
			continue
		}
		rec, err := record.Parse(g.Line(i))
		if err != nil {
			continue
		}
		if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil {
			size += tx.Wide.Size
		}
	}
	return size
}

func prepareGroup(l *ledger.Ledger, g *logscan.Group, opLines map[record.ID][]byte) []*ledger.Prepared {
	records := make([]*ledger.Prepared, len(g.Ends)-1)
	for i := range records {
		records[i] = l.Prepare(g.First+uint64(i), g.Line(i))
		if tx := records[i].Tx(); tx != nil && tx.Wide != nil {
			records[i].OpenWide(opLines[tx.Wide.Lines])
		}
	}
	return records
}

// Prepared returns the records of a group without its commit, or nil if they were not prepared.
func (t *stretch) Prepared(g *logscan.Group) []*ledger.Prepared { return t.prepared[g] }
