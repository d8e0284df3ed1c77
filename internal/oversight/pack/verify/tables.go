package verify

import (
	"bytes"
	"fmt"
	"hash"

	"graven/internal/oversight/pack/layout"
)

// readTables compares the CSV files of the tables with the latest rows of the trail.
func (c *checker) readTables() error {
	for _, table := range c.plan.Tables {
		name, header := table.File(c.plan.Version), table.Header(c.plan.Version)
		lines := &csvLines{checker: c, table: table, header: header}
		if _, _, err := c.files.copy(name, lines); err != nil {
			return err
		}
		if lines.wrongHeader || len(lines.header) > 0 {
			return wrong(name, "its first line is not %.400q", header)
		}
		if lines.line != nil {
			return wrong(name, "its last line is incomplete")
		}
		c.counts.Tables++
	}
	if c.counts.Rows = c.rows.removed; !c.rows.balanced() {
		return wrong("tables", "the %d rows of the CSV files are not the %d latest rows of the trail", c.rows.removed, c.rows.added)
	}
	return nil
}

// rowElement begins the element of the tally for a line of a table's file.
func (c *checker) rowElement(table *layout.Table) hash.Hash {
	h := c.rows.element()
	fmt.Fprintf(h, "%d ", table.Number)
	return h
}

// csvLines takes the file of a table, and removes each of its rows from the tally.
type csvLines struct {
	*checker
	table       *layout.Table
	header      []byte // what is still to come of it
	wrongHeader bool
	line        hash.Hash // of the row so far; nil between rows
	quoted      bool
}

func (l *csvLines) Write(p []byte) (int, error) {
	n := min(len(p), len(l.header))
	l.wrongHeader, l.header = l.wrongHeader || !bytes.Equal(p[:n], l.header[:n]), l.header[n:]
	for rest := p[n:]; len(rest) > 0; {
		if l.line == nil {
			l.line = l.rowElement(l.table)
		}
		i := bytes.IndexAny(rest, "\"\n")
		if i < 0 {
			l.line.Write(rest)
			break
		}
		l.line.Write(rest[:i+1])
		if rest[i] == '"' {
			l.quoted = !l.quoted
		} else if !l.quoted {
			l.rows.remove(l.line.Sum(nil))
			l.line = nil
		}
		rest = rest[i+1:]
	}
	return len(p), nil
}
