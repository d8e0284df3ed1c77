package data

import (
	"errors"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// shownReason says why a transaction was written. It is the zero value if the transaction has no reason.
type shownReason struct {
	Text string `json:"reason,omitempty"`
	// Missing is "erased", "lost" or "unreadable" if a reason cannot be shown.
	Missing string `json:"reason_missing,omitempty"`
}

// words quotes the text, so that it can pose neither as other output nor as an erased reason.
func (r shownReason) words() string {
	var words []string
	if r.Text != "" {
		words = append(words, cli.OneLine(strconv.Quote(r.Text)))
	}
	if r.Missing != "" {
		words = append(words, "("+r.Missing+")")
	}
	return strings.Join(words, " ")
}

// reason reads the reason of a record, which may be nil. A merged write can have two: the device's and the merger's. A
// failure is reported, but does not hide the record.
func (r *logRecord) reason(a *cli.App) (why shownReason) {
	if r == nil {
		return why
	}
	tx, _ := r.transaction() // the caller reports a record that cannot be parsed
	if tx == nil || r.ops == nil && target.LacksReason(r.view, r.Seq, tx) {
		return why
	}
	report := func(err error) {
		if err != nil && !unreadable(err) && !errors.Is(err, base.ErrDenied) {
			a.Warn("cannot look up the reason of a write: " + err.Error())
		}
	}
	ops, err := r.readOps()
	report(err)
	var texts []string
	for i := range ops {
		if !ops[i].IsReason() {
			continue
		}
		switch text, err := r.reasonText(i); {
		case errors.Is(err, retention.ErrWrittenOff):
			why.Missing = "lost"
		case errors.Is(err, retention.ErrErased):
			why.Missing = "erased"
		case err != nil:
			why.Missing = "unreadable"
			report(err)
		default:
			texts = append(texts, text)
		}
	}
	why.Text = strings.Join(texts, "; ")
	return why
}

func (r *logRecord) reasonText(number int) (string, error) {
	op := &r.ops[number]
	if op.Size > record.MaxReason+encryption.Overhead { // any writer can append a value of this type
		return "", &base.LimitError{Field: "reason", Value: op.Size, Limit: record.MaxReason}
	}
	var text strings.Builder
	v, err := r.view.ValueOf(r.Seq, number, op)
	if err == nil {
		_, err = v.WriteTo(&text)
	}
	return text.String(), err
}

func countReasons(ops []record.Op) (n int) {
	for i := range ops {
		if ops[i].IsReason() {
			n++
		}
	}
	return n
}
