package timestamps

import (
	"bytes"
	"context"
	"fmt"

	"graven/internal/format/record/stamping"
	"graven/internal/format/retain"
)

// checkPages compares each page of an initial stamp with the log, and with the pages of its renewals.
func (c *checker) checkPages(ctx context.Context, t *tree) error {
	for seq := t.From; seq < t.To; seq = t.page.to {
		if err := c.openPage(ctx, t, seq); err != nil {
			return err
		}
		// All objects of a page have the same tokens, so one of them stands for all in the renewals of tokens.
		if _, err := c.evidence(ctx, t, 0); err != nil {
			return err
		}
		for i, renewal := range c.renewals {
			if renewal.Kind != stamping.HashRenewal || !renewal.covers(seq) {
				continue
			}
			if err := c.checkRehashed(ctx, t, i); err != nil {
				return err
			}
		}
		c.tell(t.page.to)
	}
	return nil
}

func (c *checker) tell(done uint64) {
	if c.options.Progress != nil {
		c.options.Progress(done, c.view.Size())
	}
}

// checkRehashed makes the leaves of a hash renewal again, for the current page of an initial stamp.
func (c *checker) checkRehashed(ctx context.Context, initial *tree, number int) error {
	t, p := c.renewals[number], initial.page
	if err := c.openPage(ctx, t, p.from); err != nil {
		return err
	}
	stored, size := t.page.stored, t.hash().Size()
	section := stored.find(p.from)
	if stored.width(section) != len(p.objects) {
		return malformed(t.key, fmt.Sprintf("it does not cover the objects of record %d", p.from))
	}
	var fresh []byte
	if !c.options.Quick {
		again := &renewal{
			reader: &Reader{view: c.view, loaded: true, renewals: c.renewals[:number]}, report: &stamping.Report{}, made: t.seal, objects: c.objects,
			progress: func(stamping.Progress) { c.tell(p.from) },
		}
		var err error
		if fresh, err = again.rehashPage(ctx, initial); err != nil {
			return err
		}
	}
	gone := make([]byte, size)
	for i, o := range p.objects {
		switch leaf := t.page.lower.Leaf(stored.firsts[section] + i); {
		case bytes.Equal(leaf, gone):
			// The bytes may be here nevertheless: written again since, or in a copy that still has their block.
			disposed, err := c.view.NextWritten([]byte(retain.DisposePrefix))
			if err != nil {
				return err
			}
			if o.kind != valueObject || !bytes.HasPrefix(disposed, []byte(retain.DisposePrefix)) {
				return malformed(t.key, fmt.Sprintf("it leaves out data of record %d that was not disposed of", o.seq))
			}
		case fresh != nil && !bytes.Equal(fresh[i*size:][:size], leaf) && !bytes.Equal(fresh[i*size:][:size], gone):
			return malformed(t.key, fmt.Sprintf("it does not cover the data of record %d as it is", o.seq))
		}
	}
	return nil
}
