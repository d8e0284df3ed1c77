package check

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/util/pipeline"
)

func (c *checker) addDamage(d *block.Damage) {
	c.add(BlockFinding(d))
}

// tableBytes is roughly the memory for verifying a block of so many artifacts.
func tableBytes(artifacts uint64) int64 { return 128<<10 + 100*int64(artifacts) }

// checkSealed loads and verifies the sealed blocks, several at a time.
func (c *checker) checkSealed(blocks *block.Store) error {
	return pipeline.Run(c.ctx, c.forSteps(), func(q *pipeline.Queue) error {
		for _, rec := range c.blocks {
			if err := c.addSealed(q, blocks, rec); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *checker) addSealed(q *pipeline.Queue, blocks *block.Store, rec record.Block) error {
	c.report.Blocks++
	loaded := blocks.LoadSealed(rec) // the verification says in detail what is wrong
	if loaded == nil {
		c.limitTables(rec)
	}
	switch where := blocks.Where(rec.ID); {
	case where == block.Stubbed:
		return nil // see checkStubs
	case where == block.Evicted:
		return q.Add(0, nil, func() error { return c.checkEvicted(blocks, rec, loaded) })
	case c.opts.Quick:
		return q.Add(0, nil, func() error {
			if loaded != nil {
				c.find("", -1, "%v", loaded)
			}
			return nil
		})
	case loaded == nil && c.verifiedBefore(rec):
		c.meter.add(2 * int64(rec.Size))
		return c.ctx.Err()
	}
	var found []*block.Damage
	verify := func(ctx context.Context) {
		blocks.CheckSealedThrough(rec, c.meter.watch(ctx), func(d *block.Damage) { found = append(found, d) })
	}
	return q.Add(tableBytes(rec.Count), verify, func() error {
		if loaded == nil && c.verifiedBefore(rec) {
			return nil // the log records it twice
		}
		for _, d := range found {
			c.addDamage(d)
		}
		c.report.Bytes += int64(rec.Size)
		defer c.meter.add(0)
		if loaded != nil || len(found) > 0 {
			return nil
		}
		return c.verifiedNow(rec)
	})
}

// openResult is what the verification of an open block found.
type openResult struct {
	bytes int64
	found []*block.Damage
}

// openBlocks verifies the open blocks during the replay, with all the artifacts that their files hold.
type openBlocks struct {
	*pipeline.Task
	results map[block.OpenBlock]openResult
}

func (c *checker) startOpenBlocks(blocks *block.Store) *openBlocks {
	o := &openBlocks{results: map[block.OpenBlock]openResult{}}
	all := blocks.OpenBlocks()
	o.Task = c.startTask(func(ctx context.Context) {
		for _, b := range all {
			o.results[b] = c.verifyOpen(ctx, blocks, b)
		}
	})
	return o
}

// checkOpen reports on the open blocks. One that holds more than the log accounts for is verified again without that.
func (c *checker) checkOpen(blocks *block.Store, ahead *openBlocks) error {
	if err := ahead.Wait(); err != nil {
		return err
	}
	for _, b := range blocks.OpenBlocks() {
		c.report.Blocks++
		result, same := ahead.results[b]
		if !same {
			result = c.verifyOpen(c.ctx, blocks, b)
		}
		if err := c.ctx.Err(); err != nil {
			return err
		}
		for _, d := range result.found {
			c.addDamage(d)
		}
		c.report.Bytes += result.bytes
		c.meter.add(0)
	}
	return nil
}

// verifyOpen may run in any goroutine.
func (c *checker) verifyOpen(ctx context.Context, blocks *block.Store, b block.OpenBlock) (result openResult) {
	if c.opts.Quick {
		return result
	}
	name := block.OpenFile(b.Class, b.Number)
	// A writer verifies a block when it seals it.
	sealedMeanwhile := func(err error) bool { return c.limit != base.NoLimit && errors.Is(err, fs.ErrNotExist) }
	info, err := c.dir.Stat(name)
	if sealedMeanwhile(err) {
		return result
	}
	result.bytes = info.Size
	blocks.CheckOpenThrough(b.Class, b.Number, b.Count, c.meter.watch(ctx), func(d *block.Damage) {
		if ctx.Err() != nil {
			return
		}
		if _, err := c.dir.Stat(name); !sealedMeanwhile(err) {
			result.found = append(result.found, d)
		}
	})
	return result
}

// maxValueAhead is the largest value that a worker assembles. A larger one must report progress while it is read.
const maxValueAhead = 64 << 20

// checkChunked assembles the chunked values, because intact chunks may still not make the value that a record names.
func (c *checker) checkChunked(v *ledger.Ledger) error {
	if c.opts.Quick {
		return c.ctx.Err()
	}
	records := v.Audit.Chunked
	values := slices.SortedFunc(maps.Keys(records), func(x, y ledger.ChunkedValue) int {
		return cmp.Or(cmp.Compare(records[x], records[y]), slices.Compare(x.Whole[:], y.Whole[:]), slices.Compare(x.List[:], y.List[:]), cmp.Compare(x.Size, y.Size))
	})
	return pipeline.Run(c.ctx, c.forSteps(), func(q *pipeline.Queue) error {
		for _, it := range values {
			if err := c.addChunked(q, v, it); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *checker) addChunked(q *pipeline.Queue, v *ledger.Ledger, it ledger.ChunkedValue) error {
	if it.Size > maxValueAhead || v.Blocks.HasEvicted() { // the archive is asked in order; see archiveReader
		return q.Add(0, nil, func() error {
			_, err := assemble(v.Blocks, it, reading{c})
			return c.judgeChunked(v, it, err)
		})
	}
	var n int64
	var err error
	work := func(context.Context) { n, err = assemble(v.Blocks, it, io.Discard) }
	buffers := 2 * int64(c.genesis.ChunkSize)
	return q.Add(min(int64(it.Size), buffers), work, func() error {
		return cmp.Or(c.read(n), c.judgeChunked(v, it, err))
	})
}

func assemble(blocks *block.Store, it ledger.ChunkedValue, w io.Writer) (int64, error) {
	value, err := blocks.OpenValue(it.List, it.Whole, it.Size)
	if err != nil {
		return 0, err
	}
	return value.WriteTo(w)
}

// judgeChunked reports why a value could not be assembled, if err says so.
func (c *checker) judgeChunked(v *ledger.Ledger, it ledger.ChunkedValue, err error) error {
	if err == nil || c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	leftInArchive := c.opts.Rebuild && errors.Is(err, block.ErrUnavailable)
	if leftInArchive || c.archive.missed(err) {
		return nil
	}
	if d, is := errors.AsType[*block.Damage](err); is {
		c.chunked = append(c.chunked, base.Findingf(d.File, d.Offset, "value %v: %s", flaw.Value(it.Whole), damageText(d)))
	}
	if !errors.Is(err, block.ErrDamaged) && !block.IsDisposed(err) { // those were found in their blocks
		c.find("", -1, "record %d: value %v: %v", v.Audit.Chunked[it], flaw.Value(it.Whole), err)
	}
	return nil
}
