package main

import (
	"encoding/json"
	"io"
)

// json reports whether output is to be JSON.
func (a *app) json() bool { return a.conf.Output == "json" }

// print writes v as JSON on one line, or what text writes.
func (a *app) print(v any, text func(w io.Writer)) error {
	if a.json() {
		e := json.NewEncoder(a.out)
		e.SetEscapeHTML(false)
		return e.Encode(v)
	}
	w := &errWriter{w: a.out}
	text(w)
	return w.err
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
