package engine

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/kept"
)

// caches returns the caches of the running statement.
func (c *Conn) caches() *kept.Caches {
	return Local(c, kept.Key{}, func() *kept.Caches { return kept.New(&c.engine.Memory) })
}

// lastTexts are the last long texts that a function got, by argument.
type lastTexts map[int]string

// Clear implements [kept.Cache].
func (l *lastTexts) Clear() { *l = nil }

// own replaces arguments that point into SQLite's memory by copies. A long text that is repeated shares the last copy,
// so that the function can recognize it in constant time.
func (c *call) own(args []driver.Value) {
	for i, a := range args {
		switch x := a.(type) {
		case []byte:
			args[i] = slices.Clone(x)
		case string:
			args[i] = c.ownText(i, x)
		}
	}
}

func (c *call) ownText(i int, text string) string {
	if len(text) < kept.Worthwhile {
		return strings.Clone(text)
	}
	if last := c.last[i]; last == text {
		return last
	}
	if c.last == nil {
		c.last = lastTexts{}
	}
	text = strings.Clone(text)
	c.last[i] = text
	size := 0
	for _, last := range c.last {
		size += len(last)
	}
	c.conn.caches().Keep(&c.last, size)
	return text
}
