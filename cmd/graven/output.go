package main

import (
	"fmt"
	"io"

	"graven"
)

// json reports whether output is to be JSON.
func (a *app) json() bool { return a.conf.Output == "json" }

// print writes v as JSON on one line, or what text writes.
func (a *app) print(v any, text func(w io.Writer)) error {
	if a.json() {
		line, err := marshalJSON(v)
		if err == nil {
			_, err = a.out.Write(append(line, '\n'))
		}
		return err
	}
	w := &errWriter{w: a.out}
	text(w)
	return w.err
}

// printStored writes v, which contains stored records, as JSON on one line. Scripts hash these
// records, so their bytes change only on a terminal. A record never has a raw C0, DEL or C1 control, but
// it may have bidirectional controls (docs/format.md, section 2).
func (a *app) printStored(v any, terminal bool) error {
	if terminal {
		return a.print(v, nil)
	}
	line, err := marshalVerbatim(v)
	if err == nil {
		_, err = a.out.Write(append(line, '\n'))
	}
	return err
}

// errWriter keeps the first error, so that text may be printed line by line.
type errWriter struct {
	w   io.Writer
	err error
}

func (e *errWriter) Write(p []byte) (n int, err error) {
	if e.err == nil {
		n, e.err = e.w.Write(p)
	}
	return n, e.err
}

// receipt prints what a commit returned.
func (a *app) receipt(r *graven.Receipt) error {
	return a.print(receiptOf(r), func(w io.Writer) { fmt.Fprintf(w, "seq=%d size=%d root=%v\n", r.Seq, r.Size, r.Root) })
}

// receiptOf is a receipt's JSON.
func receiptOf(r *graven.Receipt) any {
	return struct {
		Seq        uint64 `json:"seq"`
		Size       uint64 `json:"size"`
		Root       string `json:"root"`
		Time       string `json:"time"`
		Replayed   bool   `json:"replayed,omitempty"`
		Commit     string `json:"commit"`
		Checkpoint string `json:"checkpoint"`
	}{r.Seq, r.Size, r.Root.String(), formatTime(r.Time), r.Replayed, string(r.Commit), string(r.Checkpoint)}
}
