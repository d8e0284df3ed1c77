package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/files/steady"
)

// Every command gets its files from these two functions.
func TestInputNoticesChange(t *testing.T) {
	name := filepath.Join(t.TempDir(), "live")
	for _, argv := range [][]string{{name}, {"-"}} {
		if err := os.WriteFile(name, []byte("before"), 0o600); err != nil {
			t.Fatal(err)
		}
		stdin, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer stdin.Close()
		in, err := (&App{In: stdin}).Input(t.Context(), argv, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		_, readErr := in.Read(make([]byte, 3))
		_, writeErr := stdin.WriteAt([]byte("BEFORE"), 0)
		if err := errors.Join(readErr, writeErr); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(in); !errors.Is(err, steady.ErrChanged) {
			t.Errorf("%v: got %v, expected that the change is noticed", argv, err)
		}
	}
}
