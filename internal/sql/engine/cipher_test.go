package engine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"

	"modernc.org/libc"
)

// memoryFile is a rawFile in memory.
type memoryFile []byte

func (m *memoryFile) read(p []byte, at int64) int32 {
	copy(p, (*m)[at:])
	return 0
}

func (m *memoryFile) write(p []byte, at int64) int32 {
	*m = append(*m, make([]byte, max(0, int(at)+len(p)-len(*m)))...)
	copy((*m)[at:], p)
	return 0
}

func TestCipherFile(t *testing.T) {
	random, f := rand.New(rand.NewPCG(1, 2)), new(fileKeys).newFile()
	var raw, plain memoryFile
	for step := range 120 {
		at := int64(len(plain))
		if random.IntN(3) > 0 {
			at = random.Int64N(at + 1)
		}
		p := bytes.Repeat([]byte{byte(step)}, 32+random.IntN(2*sectorSize))
		f.write(&raw, p, at)
		first := bytes.Clone(raw[at:][:len(p)])
		if f.write(&raw, p, at); bytes.Contains(raw, first[:16]) || bytes.Contains(raw, p[:16]) {
			t.Fatalf("step %d: the file has plaintext, or the same ciphertext for a second write", step)
		}
		plain.write(p, at)
		from := random.IntN(len(plain))
		got := make([]byte, len(plain)-from)
		if f.read(&raw, got, int64(from)); !bytes.Equal(got, plain[from:]) || len(raw) != len(plain) {
			t.Fatalf("step %d: the file reads differently from offset %d on", step, from)
		}
	}
}

func TestFileKeys(t *testing.T) {
	var a, b fileKeys
	a.next([]byte("one seed"))
	b.next([]byte("another"))
	if first := a.next(nil); bytes.Equal(first, a.next(nil)) || bytes.Equal(first, b.next(nil)) {
		t.Error("two files, or two seeds, have the same key")
	}
}

func TestSpilledRowsAreEncrypted(t *testing.T) {
	e, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := e.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const rows = 2800
	run := func(query string) {
		s, err := c.Prepare(fmt.Sprintf("WITH RECURSIVE n(n) AS (SELECT %d UNION ALL SELECT n - 1 FROM n WHERE n > 1), g AS (SELECT printf('secret%%0900d', n * 7919 %% %[1]d) AS t FROM n) %s", rows, query))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		found, err := s.Run(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer found.Close()
		for i := range rows {
			if row, err := found.Next(); err != nil || len(row) != 1 || row[0] != fmt.Sprintf("secret%0900d", i) {
				t.Fatalf("%s: row %d is %.20q, %v", query, i, row, err)
			}
		}
	}
	queries := []string{"SELECT t FROM g ORDER BY t", "SELECT DISTINCT t FROM g ORDER BY t || '' LIMIT 1000000"}
	run(queries[0]) // the first file tells how files are written
	write, written := e.disk.before.write, 0
	e.disk.before.write = func(tls *libc.TLS, file, from uintptr, n int32, at int64) int32 {
		if written += int(n); bytes.Contains(unsafe.Slice(inC[byte](from), n), []byte("secret")) {
			t.Error("plaintext is written to a temporary file")
		}
		return write(tls, file, from, n, at)
	}
	for _, query := range queries {
		written = 0
		if run(query); written == 0 {
			t.Errorf("%s wrote no temporary file", query)
		}
	}
}
