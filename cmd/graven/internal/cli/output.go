package cli

import (
	"fmt"
	"io"

	"graven/internal/engine/vault"
	"graven/internal/util/iox"
)

// JSON reports whether output is to be JSON.
func (a *App) JSON() bool { return a.Conf.Output == "json" }

// Print writes v as JSON on one line, or what text writes.
func (a *App) Print(v any, text func(w io.Writer)) error {
	if a.JSON() {
		line, err := MarshalJSON(v)
		if err == nil {
			_, err = a.Out.Write(append(line, '\n'))
		}
		return err
	}
	w := &iox.ErrWriter{W: a.Out}
	text(w)
	return w.Err
}

// PrintStored writes v, which contains stored records, as JSON on one line. Scripts hash these
// records, so their bytes change only on a terminal. A record never has a raw C0, DEL or C1 control, but
// it may have bidirectional controls (docs/format.md, section 2).
func (a *App) PrintStored(v any, terminal bool) error {
	if terminal {
		return a.Print(v, nil)
	}
	line, err := marshalVerbatim(v)
	if err == nil {
		_, err = a.Out.Write(append(line, '\n'))
	}
	return err
}

// Receipt prints what a commit returned. A person gets the words of did instead, such as "stored a.txt, version 2", and
// the number of the record. did is called only then, and must return one line that is safe to print.
func (a *App) Receipt(r *vault.Receipt, did func() string) error {
	return a.Print(ReceiptOf(r), func(w io.Writer) {
		switch {
		case !a.ForPerson():
			fmt.Fprintf(w, "seq=%d size=%d root=%v\n", r.Seq, r.Size, r.Root)
		case r.Replayed:
			fmt.Fprintf(w, "already %s (record %d); nothing new was written\n", did(), r.Seq)
		default:
			fmt.Fprintf(w, "%s (record %d)\n", did(), r.Seq)
		}
	})
}

// ReceiptOf is a receipt's JSON.
func ReceiptOf(r *vault.Receipt) any {
	return struct {
		Seq        uint64   `json:"seq"`
		Size       uint64   `json:"size"`
		Root       string   `json:"root"`
		Time       string   `json:"time"`
		Replayed   bool     `json:"replayed,omitempty"`
		Commit     string   `json:"commit"`
		Checkpoint string   `json:"checkpoint"`
		Warnings   []string `json:"warnings,omitempty"`
	}{r.Seq, r.Size, r.Root.String(), FormatTime(r.Time), r.Replayed, string(r.Commit), string(r.Checkpoint), r.Warnings}
}
