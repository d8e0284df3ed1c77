package data

import (
	"errors"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/authorship"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// shownReason says why and for whom a transaction was written. It is the zero value if the transaction says neither.
type shownReason struct {
	Text string `json:"reason,omitempty"`
	// Missing is "erased", "lost" or "unreadable" if a reason cannot be shown.
	Missing string `json:"reason_missing,omitempty"`

	ClaimedActor        string `json:"claimed_actor,omitempty"`
	ClaimedActorMissing string `json:"claimed_actor_missing,omitempty"`
}

// claimLabel precedes a claimed actor.
const claimLabel = "claims to act for"

func (r shownReason) words() string { return quotedOrMissing(r.Text, r.Missing) }
func (r shownReason) claimWords() string {
	return quotedOrMissing(r.ClaimedActor, r.ClaimedActorMissing)
}

// labelled returns the claimed actor and the reason with their labels, and a separator before each.
func (r shownReason) labelled(separator string) (text string) {
	if words := r.claimWords(); words != "" {
		text += separator + claimLabel + ": " + words
	}
	if words := r.words(); words != "" {
		text += separator + "reason: " + words
	}
	return text
}

// quotedOrMissing quotes the text, so that it can pose neither as other output nor as an erased one.
func quotedOrMissing(text, missing string) string {
	var words []string
	if text != "" {
		words = append(words, cli.OneLine(strconv.Quote(text)))
	}
	if missing != "" {
		words = append(words, "("+missing+")")
	}
	return strings.Join(words, " ")
}

// reason reads the reason and the claimed actor of a record, which may be nil. A merged write can have two reasons: the
// device's and the merger's. A failure is reported, but does not hide the record.
func (r *logRecord) reason(a *cli.App) shownReason {
	if r == nil {
		return shownReason{}
	}
	tx, _ := r.transaction() // the caller reports a record that cannot be parsed
	if tx == nil || r.ops == nil && target.LacksReason(r.view, r.Seq, tx) {
		return shownReason{}
	}
	report := func(err error) {
		if err != nil && !unreadable(err) && !errors.Is(err, base.ErrDenied) {
			a.Warn("cannot look up the reason of a write: " + err.Error())
		}
	}
	ops, err := r.readOps()
	report(err)
	var by record.Authorship
	report(authorship.AddReason(&by, ops, func(number int) ([]byte, error) {
		var text strings.Builder
		v, err := r.view.ValueOf(r.Seq, number, &ops[number])
		if err == nil {
			_, err = v.WriteTo(&text)
		}
		if err != nil && !errors.Is(err, retention.ErrWrittenOff) && !errors.Is(err, retention.ErrErased) {
			report(err)
			err = authorship.ErrUnreadable
		}
		return []byte(text.String()), err
	}))
	return shownReason{by.Reason, by.ReasonMissing, by.ClaimedActor, by.ClaimedActorMissing}
}

// countReasons counts the reasons and the claimed actors among some ops.
func countReasons(ops []record.Op) (n int) {
	for i := range ops {
		if ops[i].IsAuthorship() {
			n++
		}
	}
	return n
}
