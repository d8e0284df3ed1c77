package fsx

import "io"

// Reading makes a file of so many bytes that can be read somewhere. Every change is ErrReadOnly.
func Reading(r io.ReaderAt, size int64) File { return reading{r, size} }

type reading struct {
	io.ReaderAt
	size int64
}

func (r reading) Size() (int64, error)             { return r.size, nil }
func (reading) Close() error                       { return nil }
func (reading) WriteAt([]byte, int64) (int, error) { return 0, ErrReadOnly }
func (reading) Truncate(int64) error               { return ErrReadOnly }
func (reading) Sync() error                        { return ErrReadOnly }
func (reading) Reserve(int64, int64) error         { return ErrReadOnly }
