package wal

import (
	"bytes"
	"reflect"
	"testing"

	"graven/internal/format/record"
)

// FuzzUnpack holds that what is read packs to the same bytes, and that no byte of it may differ.
func FuzzUnpack(f *testing.F) {
	vault := record.VaultID{1, 2, 3}
	g := Group{
		Height: 3, First: 7, LogFile: 0, LogOffset: 99, Records: 2, Lines: []byte("one\ntwo\n"),
		Sections: []Section{{Class: "main", Number: 1, Offset: 5, Count: 1, Bytes: []byte("x")}},
	}
	frame, err := g.Pack(nil, vault, 12)
	if err != nil {
		f.Fatal(err)
	}
	if v, term, got, err := Unpack(frame); err != nil || v != vault || term != 12 || !reflect.DeepEqual(got, g) {
		f.Fatalf("%v %d %+v %v", v, term, got, err)
	}
	for i := range frame {
		bad := bytes.Clone(frame)
		bad[i] ^= 1
		if _, _, _, err := Unpack(bad); err == nil {
			f.Errorf("a flipped bit of byte %d goes unnoticed", i)
		}
	}
	f.Add(frame)
	f.Add(frame[:len(frame)-1])
	f.Fuzz(func(t *testing.T, b []byte) {
		vault, term, g, err := Unpack(b)
		if err != nil {
			return
		}
		if again, err := g.Pack(nil, vault, term); err != nil || !bytes.Equal(again, b) {
			t.Errorf("%q packs to %q, %v", b, again, err)
		}
	})
}
