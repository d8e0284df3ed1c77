package zipped

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
)

// stored returns the one entry of an archive, and its directory.
func stored(t *testing.T, name string) (entry, directory []byte) {
	var out bytes.Buffer
	archive, text := zip.NewWriter(&out), []byte("text")
	w, err := archive.CreateRaw(&zip.FileHeader{Name: name, CRC32: crc32.ChecksumIEEE(text), CompressedSize64: 4, UncompressedSize64: 4})
	if err == nil {
		_, err = w.Write(text)
	}
	if err = errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	end := localSize + len(name) + len(text)
	return out.Bytes()[:end], out.Bytes()[end:]
}

func TestNothingFollowsAnEntry(t *testing.T) {
	unlisted, _ := stored(t, "unlisted")
	for name, c := range map[string]struct {
		gap  []byte
		want error
	}{
		"no gap":                {nil, nil},
		"one byte":              {[]byte{0}, ErrUnreadable},
		"an entry":              {unlisted, errHidden},
		"one byte and an entry": {append([]byte{0}, unlisted...), ErrUnreadable},
	} {
		entry, directory := stored(t, "listed")
		binary.LittleEndian.PutUint32(directory[len(directory)-6:], uint32(len(entry)+len(c.gap))) // where the directory begins
		archive := slices.Concat(entry, c.gap, directory)
		_, err := Open(t.Context(), bytes.NewReader(archive), int64(len(archive)), 1<<20)
		if !errors.Is(err, c.want) || c.want == ErrUnreadable && !strings.Contains(err.Error(), `the header of "listed"`) {
			t.Errorf("%s gives %v, expected %v", name, err, c.want)
		}
	}
}
