// Package flaw describes damage as data: its file, its offset, its record and its value.
//
// Whoever finds damage gives these types to the arguments of its message. They print as the plain values do, so the
// message and the data cannot disagree, and nobody has to parse the message.
//
//	err := flaw.Errorf("%s, offset %d: record %d has changed", flaw.File(name), flaw.Offset(at), flaw.Record(seq))
//	seq = flaw.Of(fmt.Errorf("reading: %w", err)).Record
package flaw

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

type (
	// File marks the path of the damaged file.
	File string
	// Offset marks a position, in bytes, in the [File] before it.
	Offset int64
	// Record marks the damaged record, or the last of several.
	Record uint64
	// Value marks the affected artifact or chunked value.
	Value record.ID
)

func (v Value) String() string { return record.ID(v).String() }

// Facts are what is known about damage apart from its place.
type Facts struct {
	Record     uint64    // 0 if unknown
	Value      record.ID // zero if unknown
	Unreadable bool      // this process could not open a file, which may be intact
	NoHandles  bool      // the reason for Unreadable is that the process has too many open files
	Salvaged   bool      // a salvage has marked the bytes as lost
	InArchive  bool      // the archive's copy is at fault, and nothing on this disk
}

// Damage is one piece of damage.
type Damage struct {
	File   string // empty if unknown
	Offset int64  // -1 if unknown
	Facts
}

// Describer is an error that knows its damage.
type Describer interface{ Flaw() Damage }

// Of collects the damage from the marked values and the errors among args. The first to give a field decides it.
func Of(args ...any) Damage {
	d := Damage{Offset: -1}
	for _, arg := range args {
		d.add(arg)
		if err, is := arg.(error); is && Unreadable(err) {
			d.Unreadable = true
			d.NoHandles = d.NoHandles || errors.Is(err, fsx.ErrTooManyFiles)
		}
	}
	return d
}

// Unreadable reports whether an error only shows that this process could not open a file.
func Unreadable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, fsx.ErrTooManyFiles)
}

func (d *Damage) add(arg any) {
	switch arg := arg.(type) {
	case File:
		d.File = cmp.Or(d.File, string(arg))
	case Offset:
		d.merge(Damage{File: d.File, Offset: int64(arg)})
	case Record:
		d.Record = cmp.Or(d.Record, uint64(arg))
	case Value:
		d.Value = cmp.Or(d.Value, record.ID(arg))
	case Describer:
		d.merge(arg.Flaw())
	case *fs.PathError:
		d.add(File(arg.Path))
	case interface{ Unwrap() error }:
		d.add(arg.Unwrap())
	case interface{ Unwrap() []error }:
		for _, err := range arg.Unwrap() {
			d.add(err)
		}
	}
}

func (d *Damage) merge(other Damage) {
	d.File = cmp.Or(d.File, other.File)
	if d.File == other.File && d.Offset < 0 {
		d.Offset = other.Offset
	}
	d.Record, d.Value = cmp.Or(d.Record, other.Record), cmp.Or(d.Value, other.Value)
	d.Unreadable = d.Unreadable || other.Unreadable
	d.NoHandles = d.NoHandles || other.NoHandles
	d.Salvaged = d.Salvaged || other.Salvaged
	d.InArchive = d.InArchive || other.InArchive
}

// Errorf is [fmt.Errorf] for an error that describes the damage in its arguments.
func Errorf(format string, args ...any) error { return With(fmt.Errorf(format, args...), args...) }

// With returns an error like err that describes the damage in args, and then its own.
func With(err error, args ...any) error {
	d := Of(args...)
	d.merge(Of(err))
	return &describedError{err, d}
}

type describedError struct {
	error
	damage Damage
}

func (e *describedError) Unwrap() error { return e.error }
func (e *describedError) Flaw() Damage  { return e.damage }
