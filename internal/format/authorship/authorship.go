// Package authorship reads the reason and the claimed actor of a transaction, for readers with and without the engine.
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

// EndsWithoutReason reports whether the last op of a transaction shows that it has neither a reason nor a claimed actor.
// Only a lane's receipt follows them.
func EndsWithoutReason(last *record.Op) bool {
	return !last.IsAuthorship() && retain.KindOf(last) != retain.LaneOrigin
}

// AddReason sets the reason and the claimed actor from the ops of a transaction. read returns the verified plaintext of one
// of them.
func AddReason(a *record.Authorship, ops []record.Op, read func(number int) ([]byte, error)) (err error) {
	if a.Reason, a.ReasonMissing, err = Text(record.TypeReason, ops, read); err == nil {
		a.ClaimedActor, a.ClaimedActorMissing, err = Text(record.TypeClaimedActor, ops, read)
	}
	return err
}

// Text returns the reason or the claimed actor, by its media type, and why it cannot be shown. See [record.Authorship].
func Text(mediaType string, ops []record.Op, read func(number int) ([]byte, error)) (text, missing string, err error) {
	var texts []string
	for i := range ops {
		if ops[i].Kind != record.OpAppend || ops[i].Type != mediaType {
			continue
		}
		if ops[i].Size > record.MaxReason+encryption.Overhead { // any writer can append a value of this type
			missing = Unreadable
			continue
		}
		switch text, err := read(i); {
		case errors.Is(err, retention.ErrWrittenOff):
			missing = "lost"
		case errors.Is(err, retention.ErrErased):
			missing = "erased"
		case errors.Is(err, retention.ErrNoKey), errors.Is(err, ErrUnreadable):
			missing = Unreadable
		case err != nil:
			return "", "", err
		default:
			texts = append(texts, string(text))
		}
	}
	return strings.Join(texts, "; "), missing, nil
}
