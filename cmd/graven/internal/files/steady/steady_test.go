package steady_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/cmd/graven/internal/files/steady"
)

const content = "0123456789"

// open returns a reader for a new file, and a second handle to change the file with.
func open(t *testing.T) (*steady.Reader, *os.File) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "live")
	must(t, os.WriteFile(name, []byte(content), 0o600))
	writer, err := os.OpenFile(name, os.O_RDWR, 0)
	must(t, err)
	f, err := os.Open(name)
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(f.Close(), writer.Close())) })
	return steady.NewReader(f), writer
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeAt(f *os.File, offset int64) error {
	_, err := f.WriteAt([]byte("x"), offset)
	return err
}

func TestChangeDuringRead(t *testing.T) {
	longAgo := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		change func(f *os.File) error
		want   error
	}{
		"nothing":         {func(*os.File) error { return nil }, nil},
		"mode":            {func(f *os.File) error { return f.Chmod(0o400) }, nil},
		"name removed":    {func(f *os.File) error { return os.Remove(f.Name()) }, nil},
		"bytes read":      {func(f *os.File) error { return writeAt(f, 0) }, steady.ErrChanged},
		"bytes to come":   {func(f *os.File) error { return writeAt(f, 9) }, steady.ErrChanged},
		"appended":        {func(f *os.File) error { return writeAt(f, 10) }, steady.ErrChanged},
		"truncated":       {func(f *os.File) error { return f.Truncate(7) }, steady.ErrChanged},
		"time kept as is": {func(f *os.File) error { return errors.Join(writeAt(f, 0), os.Chtimes(f.Name(), longAgo, longAgo)) }, steady.ErrChanged},
	} {
		// pass reads half of the file, changes it, and reads the rest.
		pass := func(t *testing.T, r io.Reader, writer *os.File) ([]byte, error) {
			head := make([]byte, 5)
			_, err := io.ReadFull(r, head)
			must(t, err)
			must(t, c.change(writer))
			rest, err := io.ReadAll(r)
			return append(head, rest...), err
		}
		t.Run(name+"/stream", func(t *testing.T) {
			r, writer := open(t)
			must(t, os.Chtimes(writer.Name(), longAgo, longAgo))
			got, err := pass(t, r, writer)
			if !errors.Is(err, c.want) || err == nil && string(got) != content {
				t.Fatalf("read %q, %v; expected the error %v", got, err, c.want)
			}
		})
		t.Run(name+"/section", func(t *testing.T) {
			r, writer := open(t)
			must(t, os.Chtimes(writer.Name(), longAgo, longAgo))
			section, err := r.Section()
			must(t, err)
			got, err := pass(t, section, writer)
			must(t, err)
			if err := r.Confirm(sha256.Sum256(got)); !errors.Is(err, c.want) {
				t.Fatalf("got %v, expected %v", err, c.want)
			}
		})
	}
}

func TestChangeBeforeFirstRead(t *testing.T) {
	r, writer := open(t)
	must(t, writeAt(writer, 10))
	if got, err := io.ReadAll(r); err != nil || string(got) != content+"x" {
		t.Fatalf("read %q, %v", got, err)
	}
}

// A shell may have read a part of the file that it redirects to standard input.
func TestStartsAtOffset(t *testing.T) {
	_, f := open(t)
	_, err := f.Seek(4, io.SeekStart)
	must(t, err)
	if got, err := io.ReadAll(steady.NewReader(f)); err != nil || string(got) != content[4:] {
		t.Fatalf("read %q, %v", got, err)
	}
}

func TestGeneratedFile(t *testing.T) {
	f, err := os.Open("/proc/self/io") // reading it changes it
	if err != nil {
		t.Skip("no /proc:", err)
	}
	defer f.Close()
	if section, err := steady.NewReader(f).Section(); section != nil || err != nil {
		t.Errorf("a file of unknown size has the section %v, %v", section, err)
	}
	if got, err := io.ReadAll(steady.NewReader(f)); err != nil || !bytes.HasPrefix(got, []byte("rchar")) {
		t.Errorf("read %q, %v", got, err)
	}
}
