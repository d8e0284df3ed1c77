package spool_test

import (
	"bytes"
	"io"
	"os"
	"testing"
	"testing/iotest"

	"graven/internal/util/spool"
)

func TestFileIsEncryptedAndReadsAtAnyOffset(t *testing.T) {
	t.Parallel()
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s, text := spool.New(file), bytes.Repeat([]byte("secret "), 50)
	if _, err := io.Copy(s, iotest.OneByteReader(bytes.NewReader(text))); err != nil {
		t.Fatal(err)
	}
	if stored, err := os.ReadFile(file.Name()); len(stored) != len(text) || bytes.Contains(stored, []byte("secret")) {
		t.Errorf("the file has %q: %v", stored, err)
	}
	if err := iotest.TestReader(s.Reader(), text); err != nil {
		t.Error(err)
	}
}
