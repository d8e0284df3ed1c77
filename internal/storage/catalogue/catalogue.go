package catalogue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"sync"
	"sync/atomic"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
)

// Catalogue has the block records before [Catalogue.End]. Later updates do not change it. It is safe for concurrent use.
//
// A lookup that meets damage reads all these records from the log, once, and keeps them in memory. So its error is always
// one of the log.
type Catalogue struct {
	source Source
	end    uint64
	totals Totals
	files  chain

	rebuilding sync.Mutex
	rebuilt    atomic.Pointer[chain] // in memory; nil until damage is met
}

// Open returns the catalogue of the records before end, or of fewer if its files end earlier or cannot be used.
func Open(source Source, end uint64) *Catalogue {
	c := &Catalogue{source: source, files: source.openChain()}
	c.end = min(end, c.files.to())
	var err error
	if c.totals, err = c.files.totalsBefore(c.end); err != nil {
		c.Close()
		return &Catalogue{source: source, totals: Totals{}}
	}
	return c
}

func (c chain) totalsBefore(end uint64) (Totals, error) {
	totals, err := c.totals()
	if err != nil {
		return nil, err
	}
	for e, err := range c.entries(end) {
		if err != nil {
			return nil, err
		}
		totals.remove(e.Block)
	}
	return totals, nil
}

// Close closes the files. No lookup may follow.
func (c *Catalogue) Close() {
	c.files.close()
	if rebuilt := c.rebuilt.Load(); rebuilt != nil {
		rebuilt.close()
	}
}

// End returns the first record that the catalogue does not cover.
func (c *Catalogue) End() uint64 { return c.end }

// Totals sums up the blocks. The caller must not change the result.
func (c *Catalogue) Totals() Totals { return c.totals }

// MetDamage reports whether a lookup has found the files unusable.
func (c *Catalogue) MetDamage() bool { return c.rebuilt.Load() != nil }

// Numbered returns the record of a block that [Catalogue.Totals] counts.
func (c *Catalogue) Numbered(class string, number uint64) (rec Entry, err error) {
	err = c.use(func(files chain) error {
		row, err := c.numberedRow(files, class, number)
		if err == nil {
			rec, err = c.confirmed(files, row.Seq)
		}
		if err == nil && (rec.Class != class || rec.Number == nil || *rec.Number != number) {
			return errRow
		}
		return err
	})
	return rec, err
}

// Count returns the number of artifacts in such a block, without reading the log.
func (c *Catalogue) Count(class string, number uint64) (count uint64, err error) {
	err = c.use(func(files chain) error {
		row, err := c.numberedRow(files, class, number)
		if err == nil {
			_, err = readNumbers(row.Value, &count)
		}
		return err
	})
	return count, err
}

func (c *Catalogue) numberedRow(files chain, class string, number uint64) (segment.Row, error) {
	row, found, err := files.find(numberedKey(class, number))
	if err == nil && (!found || row.Seq >= c.end) {
		err = fmt.Errorf("the catalogue lacks block %d of class %s", number, class)
	}
	return row, err
}

// Chunks returns the record of a chunk block, and how many chunk blocks precede it.
func (c *Catalogue) Chunks(id record.ID) (rec Entry, ordinal uint64, found bool, err error) {
	err = c.use(func(files chain) error {
		row, has, err := files.find(chunksKey(id))
		if found = has && row.Seq < c.end; !found {
			return err
		}
		if _, err := readNumbers(row.Value, &ordinal); err != nil {
			return err
		}
		if rec, err = c.confirmed(files, row.Seq); err == nil && (rec.ID != id || rec.Number != nil) {
			return errRow
		}
		return err
	})
	return rec, ordinal, found && err == nil, err
}

// confirmed returns a block record after comparing it with the log. If that line cannot be read now, the checksums of
// the row must do: damage to one line of the log should not take a block's values with it.
func (c *Catalogue) confirmed(files chain, seq uint64) (Entry, error) {
	row, found, err := files.find(recordKey(seq))
	if err != nil || !found {
		return Entry{}, errors.Join(err, errRow)
	}
	e, err := parseRecord(row)
	if err != nil {
		return Entry{}, err
	}
	line, _ := c.source.Log.Line(seq) // what was not read does not parse
	if rec, err := record.Parse(line); err == nil {
		if b, isBlock := rec.Body.(*record.Block); !isBlock || !e.Equals(Entry{rec.Seq, *b}) {
			return Entry{}, fmt.Errorf("the catalogue and the log differ at record %d", seq)
		}
	}
	return e, nil
}

// All yields the block records from a seq on, in order. Only their checksums are verified. An error is the last thing that
// it yields.
func (c *Catalogue) All(from uint64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		next := from
		err := c.use(func(files chain) error {
			for e, err := range files.entries(next) {
				if err != nil || e.Seq >= c.end || !yield(e, nil) {
					return err
				}
				next = e.Seq + 1
			}
			return nil
		})
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

// use calls read with the files, and if that fails, with what the log gives in their place.
func (c *Catalogue) use(read func(chain) error) error {
	if c.rebuilt.Load() == nil && read(c.files) == nil {
		return nil
	}
	if err := c.rebuild(); err != nil {
		return err
	}
	return read(*c.rebuilt.Load())
}

func (c *Catalogue) rebuild() error {
	c.rebuilding.Lock()
	defer c.rebuilding.Unlock()
	if c.rebuilt.Load() != nil {
		return nil
	}
	var image bytes.Buffer
	all, err := c.source.collect(context.Background(), span{0, c.end}, math.MaxInt)
	if err == nil {
		err = c.source.write(&image, nil, 0, all)
	}
	if err != nil {
		return err
	}
	f, err := c.source.read(span{0, c.end}, inMemory(image.Bytes()))
	if err != nil {
		return err
	}
	c.rebuilt.Store(&chain{f})
	return nil
}

func inMemory(image []byte) fsx.File {
	size := int64(len(image))
	return fsx.Reading(io.NewSectionReader(bytes.NewReader(image), 0, size), size)
}
