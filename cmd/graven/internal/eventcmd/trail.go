package eventcmd

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
)

// mark is the CRC-32 of a file's first Size bytes.
type mark struct {
	Size int64  `json:"size"`
	Sum  uint32 `json:"crc"`
}

func (m *mark) Write(p []byte) (int, error) {
	m.Size, m.Sum = m.Size+int64(len(p)), crc32.Update(m.Sum, crc32.IEEETable, p)
	return len(p), nil
}

// trail has marks of the bytes that were written to it. The last covers them all, and shows an edit. The others are at ends of
// lines, and tell a shorter copy from another file. Their number grows with the logarithm of the size.
type trail []mark

func (t trail) end() mark {
	if len(t) == 0 {
		return mark{}
	}
	return t[len(t)-1]
}

// markGap is the distance of the marks near an offset. They are dense where a header ends, and where a copy most likely does.
func markGap(offset, size int64) int64 { return min(offset/4, (size-offset)/8) }

// add extends the trail by lines.
func (t trail) add(lines []byte) trail {
	at := t.end()
	size := at.Size + int64(len(lines))
	for len(lines) > 0 {
		n := int(markGap(at.Size, size))
		if i := bytes.IndexByte(lines[n:], '\n'); i >= 0 {
			n += i + 1
		} else {
			n = len(lines)
		}
		_, _ = at.Write(lines[:n]) // it never fails
		t, lines = append(t, at), lines[n:]
	}
	var kept trail
	for i, m := range t {
		if i == len(t)-1 || t[i+1].Size-kept.end().Size > markGap(m.Size, size) {
			kept = append(kept, m)
		}
	}
	return kept
}

// startsWith reports whether content ends before the trail does, and agrees with every mark up to there. It returns the last
// of these marks, and that of the entire content.
func (t trail) startsWith(content io.Reader) (agreed, all mark, ok bool) {
	for _, m := range t {
		if _, err := io.CopyN(&all, content, m.Size-all.Size); err != nil {
			return agreed, all, errors.Is(err, io.EOF)
		}
		if all != m {
			break
		}
		agreed = m
	}
	return agreed, all, false
}
