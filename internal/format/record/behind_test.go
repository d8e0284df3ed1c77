package record

import (
	"bytes"
	"testing"
)

func TestKeyBehind(t *testing.T) {
	long := bytes.Repeat([]byte("k"), MaxKey)
	for _, c := range []struct{ key, next []byte }{
		{[]byte("a"), []byte("a\x00")},
		{[]byte("\xff"), []byte("\xff\x00")},
		{long, append(bytes.Clone(long[:MaxKey-1]), 'l')},
		{append(bytes.Clone(long[:MaxKey-2]), 0xff, 0xff), append(bytes.Clone(long[:MaxKey-3]), 'l')},
		{bytes.Repeat([]byte{0xff}, MaxKey), nil},
	} {
		if next, ok := KeyBehind(c.key); !bytes.Equal(next, c.next) || ok != (c.next != nil) {
			t.Errorf("behind %d bytes …%x: %d bytes, %v", len(c.key), c.key[max(0, len(c.key)-3):], len(next), ok)
		}
	}
}
