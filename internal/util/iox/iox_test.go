package iox

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestContextEndsReadsAndWrites(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out strings.Builder
	r, w := ContextReader(ctx, strings.NewReader("abcd")), ContextWriter(ctx, &out)
	if _, err := io.CopyN(w, r, 2); err != nil {
		t.Fatal(err)
	}
	cancel()
	if n, err := r.Read(make([]byte, 1)); n != 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("a read after the end: %d, %v", n, err)
	}
	if n, err := w.Write([]byte("x")); n != 0 || !errors.Is(err, context.Canceled) || out.String() != "ab" {
		t.Errorf("a write after the end: %d, %v, and the output is %q", n, err, out.String())
	}
}

func TestSplitAndCountAtEveryOffset(t *testing.T) {
	const text = "abcdef"
	for at := range len(text) + 2 {
		var head, tail strings.Builder
		var total Counter
		reported := 0
		w := io.MultiWriter(KeepFirst(&head, int64(at)), SkipFirst(&tail, int64(at)), &total, Count(func(n int) { reported += n }))
		for _, piece := range []string{"ab", "", "cde", "f"} {
			if _, err := io.WriteString(w, piece); err != nil {
				t.Fatal(err)
			}
		}
		if cut := min(at, len(text)); head.String() != text[:cut] || tail.String() != text[cut:] {
			t.Errorf("at %d: %q and %q", at, head.String(), tail.String())
		}
		if int(total) != len(text) || reported != len(text) {
			t.Errorf("counted %d and %d bytes", total, reported)
		}
	}
}

func TestErrWriterStopsAtTheFirstError(t *testing.T) {
	calls := 0
	w := &ErrWriter{W: WriterFunc(func([]byte) (int, error) {
		calls++
		return 0, io.ErrClosedPipe
	})}
	for range 2 {
		if _, err := w.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) || !errors.Is(w.Err, io.ErrClosedPipe) || calls != 1 {
			t.Errorf("after %d calls: %v, %v", calls, err, w.Err)
		}
	}
}
