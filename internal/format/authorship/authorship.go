// Package authorship reads the reason of a transaction, for readers with and without the engine.
package authorship

import (
	"errors"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Unreadable is the [record.Authorship.ReasonMissing] of a reason that exists, but not for this reader.
const Unreadable = "unreadable"

// ErrUnreadable is what a reader returns for a value that it may not see.
var ErrUnreadable = errors.New("the value may not be read")

// EndsWithoutReason reports whether the last op of a transaction shows that it has no reason. Only a lane's receipt follows one.
func EndsWithoutReason(last *record.Op) bool {
	return !last.IsReason() && retain.KindOf(last) != retain.LaneOrigin
}

// AddReason sets the reason from the ops of a transaction. read returns the verified plaintext of one of them.
func AddReason(a *record.Authorship, ops []record.Op, read func(number int) ([]byte, error)) error {
	var texts []string
	for i := range ops {
		if !ops[i].IsReason() {
			continue
		}
		if ops[i].Size > record.MaxReason+encryption.Overhead { // any writer can append a value of this type
			a.ReasonMissing = Unreadable
			continue
		}
		switch text, err := read(i); {
		case errors.Is(err, retention.ErrWrittenOff):
			a.ReasonMissing = "lost"
		case errors.Is(err, retention.ErrErased):
			a.ReasonMissing = "erased"
		case errors.Is(err, retention.ErrNoKey), errors.Is(err, ErrUnreadable):
			a.ReasonMissing = Unreadable
		case err != nil:
			return err
		default:
			texts = append(texts, string(text))
		}
	}
	a.Reason = strings.Join(texts, "; ")
	return nil
}
