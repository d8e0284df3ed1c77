package object

import (
	"bytes"
	"iter"
	"unicode/utf8"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// maxSteps is how many names a [hiddenCursor] passes before it seeks instead.
const maxSteps = 32

// hiddenCursor walks the names of hidden versions along with the keys of a listing. That saves a lookup for each key, and
// a listing over many delete markers would spend most of its time on those.
type hiddenCursor struct {
	bucket *Bucket
	prefix []byte
	next   func() (ledger.Entry, error, bool) // nil before the first seek
	stop   func()
	name   []byte // the first that is not passed; nil at the end
}

func (c *hiddenCursor) close() {
	if c.stop != nil {
		c.stop()
	}
}

func (c *hiddenCursor) step() error {
	e, err, _ := c.next()
	c.name = e.Key
	return err
}

// reach passes the names before a key.
func (c *hiddenCursor) reach(key []byte) error {
	for steps := 0; c.next == nil || c.name != nil && bytes.Compare(c.name, key) < 0; steps++ {
		if c.next == nil || steps == maxSteps {
			c.close()
			c.next, c.stop = iter.Pull2(c.bucket.view.In(record.SpaceHidden).List(ledger.Query{Prefix: c.prefix, From: key}))
		}
		if err := c.step(); err != nil {
			return err
		}
	}
	return nil
}

// hides reports whether a version is hidden. The keys of the calls must ascend.
func (c *hiddenCursor) hides(e ledger.Entry) (bool, error) {
	if len(e.Key) > maxNamedKey || !utf8.Valid(e.Key) {
		return c.bucket.hidden(e)
	}
	if err := c.reach(e.Key); err != nil || !bytes.HasPrefix(c.name, e.Key) {
		return false, err
	}
	own := hiddenKey(e)
	for range maxSteps {
		if !bytes.HasPrefix(c.name, e.Key) {
			return false, nil
		}
		if !bytes.Equal(bytes.TrimRight(c.name, "0123456789"), own[:len(e.Key)+1]) { // it is of a key that is still to come
			break
		}
		if bytes.Equal(c.name, own) {
			return true, nil
		}
		if err := c.step(); err != nil {
			return false, err
		}
	}
	return c.bucket.hidden(e)
}

// maxNamedKey is the longest key that the name of a version begins with; see [retention.VersionScope].
const maxNamedKey = 800
