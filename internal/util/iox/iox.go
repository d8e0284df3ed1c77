// Package iox has the small readers and writers that package io lacks. None is safe for concurrent use.
package iox

import (
	"context"
	"io"
)

// ReaderFunc is a function that is an [io.Reader].
type ReaderFunc func(p []byte) (int, error)

func (f ReaderFunc) Read(p []byte) (int, error) { return f(p) }

// WriterFunc is a function that is an [io.Writer].
type WriterFunc func(p []byte) (int, error)

func (f WriterFunc) Write(p []byte) (int, error) { return f(p) }

// ContextReader reads from r until ctx ends, and then fails with the context's error. It interrupts no read.
func ContextReader(ctx context.Context, r io.Reader) io.Reader {
	return ReaderFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Read(p)
	})
}

// ContextWriter writes to w until ctx ends, and then fails with the context's error. It interrupts no write.
func ContextWriter(ctx context.Context, w io.Writer) io.Writer {
	return WriterFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return w.Write(p)
	})
}

// SkipFirst drops the first n bytes, and writes the rest to w.
func SkipFirst(w io.Writer, n int64) io.Writer {
	return WriterFunc(func(p []byte) (int, error) {
		skipped := int(min(n, int64(len(p))))
		if n -= int64(skipped); skipped == len(p) {
			return skipped, nil
		}
		written, err := w.Write(p[skipped:])
		return skipped + written, err
	})
}

// KeepFirst writes the first n bytes to w, and drops the rest.
func KeepFirst(w io.Writer, n int64) io.Writer {
	return WriterFunc(func(p []byte) (int, error) {
		written, err := w.Write(p[:min(n, int64(len(p)))])
		n -= int64(written)
		return len(p), err
	})
}

// Count is a writer that drops its input, and reports the length of each write. Use it with [io.MultiWriter] or
// [io.TeeReader].
type Count func(n int)

func (count Count) Write(p []byte) (int, error) {
	count(len(p))
	return len(p), nil
}

// Counter is a writer that drops its input, and adds up the lengths.
type Counter int64

func (c *Counter) Write(p []byte) (int, error) {
	*c += Counter(len(p))
	return len(p), nil
}

// ErrWriter keeps the first error of W, and writes nothing after it. So text can be printed line by line, and a
// copy can tell the failure of its target from that of its source.
type ErrWriter struct {
	W   io.Writer
	Err error
}

func (e *ErrWriter) Write(p []byte) (n int, err error) {
	if e.Err == nil {
		n, e.Err = e.W.Write(p)
	}
	return n, e.Err
}
