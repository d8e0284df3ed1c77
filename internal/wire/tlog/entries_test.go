package tlog

import (
	"bytes"
	"strings"
	"testing"

	"graven/internal/format/merkle"
)

// TestUploadBytes holds a body against one that was put together by the words of C2SP tlog-mirror.
func TestUploadBytes(t *testing.T) {
	want := "\x00\x03log" + "\x00\x00\x00\x00\x00\x00\x00\xfe" + "\x00\x00\x00\x00\x00\x00\x01\x01" + "\x00\x01t" + "\x00\x02ab\x00\x00" + "\x01\x07" + strings.Repeat("\x00", 31)
	u := Upload{Origin: "log", Start: 254, End: 257, Ticket: []byte("t")}
	if got := (Package{Bundle([][]byte{[]byte("ab"), nil}), []merkle.Hash{{7}}}).Append(u.Append(nil)); string(got) != want || u.PackageEnd(254) != 256 || u.PackageEnd(256) != 257 {
		t.Errorf("%q", got)
	}
}

// FuzzEntries: what parses is written with the same bytes.
func FuzzEntries(f *testing.F) {
	f.Add(Package{Bundle([][]byte{{1}, nil}), []merkle.Hash{{7}}}.Append(Upload{Origin: "log", End: 2}.Append(nil)))
	f.Add(Info{Size: 9, Next: 3, Ticket: []byte("t")}.Encode())
	f.Add(Bundle([][]byte{{1}, nil}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		if u, err := ReadUpload(r); err == nil {
			if p, err := ReadPackage(r, int(u.PackageEnd(u.Start)-u.Start)); err == nil && !bytes.Equal(p.Append(u.Append(nil)), b[:len(b)-r.Len()]) {
				t.Errorf("%+v, %+v", u, p)
			}
		}
		if entries, err := Entries(b); err == nil && !bytes.Equal(Bundle(entries), b) {
			t.Errorf("%q", entries)
		}
		if i, err := ParseInfo(b); err == nil && !bytes.Equal(i.Encode(), b) {
			t.Errorf("%+v", i)
		}
	})
}
