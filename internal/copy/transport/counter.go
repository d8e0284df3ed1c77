package transport

import (
	"bytes"
	"fmt"
)

// counter counts the records in a delta as it passes, for a progress display. It follows only the framing
// (docs/format.md §22) and verifies nothing: that is the mirror's job.
//
// A resumed delta starts inside a frame and cannot be followed. For such a delta, and after anything
// unexpected, the count stays where it is.
type counter struct {
	from, to uint64 // sizes of the log before and after the delta
	at       uint64 // the size that the frames so far lead to

	begun, lost bool
	header      []byte // the part of a header line that has passed
	left        uint64 // bytes of the current frame that are still to come
	inRecords   bool
}

// maxHeader limits the first line of a delta or of a frame, in bytes.
const maxHeader = 128

// scan takes the next bytes of the delta. It reports whether the sizes are known.
func (c *counter) scan(p []byte) bool {
	for len(p) > 0 && !c.lost {
		if c.left > 0 {
			n := min(c.left, uint64(len(p)))
			if c.inRecords {
				c.at = min(c.at+uint64(bytes.Count(p[:n], []byte{'\n'})), c.to)
			}
			c.left, p = c.left-n, p[n:]
			continue
		}
		line, rest, complete := bytes.Cut(p, []byte{'\n'})
		if c.lost = len(c.header)+len(line) > maxHeader; c.lost {
			break
		}
		if c.header, p = append(c.header, line...), rest; complete {
			c.parse(string(c.header))
			c.header = c.header[:0]
		}
	}
	return c.begun
}

func (c *counter) parse(line string) {
	if !c.begun {
		var version, goal, skip uint64
		_, err := fmt.Sscanf(line, "graven-delta %d %d %d %d %d", &version, &c.from, &goal, &c.to, &skip)
		c.at, c.begun, c.lost = c.from, err == nil, err != nil || skip > 0
		return
	}
	var name string
	_, err := fmt.Sscanf(line, "%s %d", &name, &c.left)
	c.inRecords, c.lost = name == "records", err != nil
}
