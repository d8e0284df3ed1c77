// Package unrecorded finds the periods about which a read ledger says nothing: those in which the vault's policy did
// not record reads, and those that a restore of the ledger may have lost. A report of reads must name them, because
// "no reads" does not hold there. The gaps that a crash leaves are in the ledger itself; see [graven/internal/server/reads.Gaps].
package unrecorded

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Cause says why reads have no records.
type Cause string

// The causes.
const (
	NotYetOn Cause = "notYetOn"
	Off      Cause = "off"
	Restored Cause = "restored"
)

// Period is a time in which reads may have left no record.
type Period struct {
	Cause Cause     `json:"cause"`
	From  time.Time `json:"from"`
	To    time.Time `json:"to,omitzero"` // zero: it has not ended
	Text  string    `json:"text"`        // says the same to a person
}

func newPeriod(cause Cause, from, to time.Time) Period {
	p := Period{Cause: cause, From: from, To: to}
	start, end := from.UTC().Format(time.RFC3339), to.UTC().Format(time.RFC3339)
	switch {
	case to.IsZero():
		p.Text = "reads have not been recorded since " + start
	case cause == NotYetOn:
		p.Text = "reads were not recorded before " + end
	case cause == Off:
		p.Text = fmt.Sprintf("reads were not recorded between %s and %s", start, end)
	default:
		p.Text = fmt.Sprintf("the read ledger was restored or recovered, so reads between %s and %s may be missing", start, end)
	}
	return p
}

// Periods returns those of a vault and its read ledger, the oldest first. Without an error, the list is not nil.
func Periods(of, ledger *vault.Vault) ([]Period, error) {
	periods, err := switchedOff(of.View())
	if err != nil {
		return nil, err
	}
	for before := range ledger.Status().Epoch {
		p, err := restoredAfter(ledger.View(), before)
		if err != nil {
			return nil, err
		}
		periods = append(periods, p)
	}
	slices.SortStableFunc(periods, func(a, b Period) int { return a.From.Compare(b.From) })
	return periods, nil
}

// restoredAfter returns the time between the last record of an epoch and the adoption that began the next.
func restoredAfter(w *ledger.View, epoch uint64) (Period, error) {
	last, err := LastOfEpoch(w, epoch)
	if err != nil {
		return Period{}, err
	}
	from, fromErr := timeOf(w, last)
	to, toErr := timeOf(w, last+1)
	return newPeriod(Restored, from, to), errors.Join(fromErr, toErr)
}

// switchedOff follows the vault's policies from its first record on.
func switchedOff(w *ledger.View) ([]Period, error) {
	policies := []uint64{0}
	for seq, err := range w.OfKind(record.KindPolicy) {
		if err != nil {
			return nil, err
		}
		policies = append(policies, seq)
	}
	slices.Sort(policies)
	periods, cause := []Period{}, NotYetOn
	var offSince time.Time
	for _, seq := range policies {
		on, at, err := recordsReads(w, seq)
		switch {
		case err != nil:
			return nil, err
		case on && !offSince.IsZero():
			periods = append(periods, newPeriod(cause, offSince, at))
		case !on && offSince.IsZero():
			offSince = at
		}
		if on {
			cause, offSince = Off, time.Time{}
		}
	}
	if !offSince.IsZero() {
		periods = append(periods, newPeriod(Off, offSince, time.Time{}))
	}
	return periods, nil
}

// recordsReads reports whether the policy of a record does, and when it came into force.
func recordsReads(w *ledger.View, seq uint64) (on bool, at time.Time, err error) {
	text, err := w.PolicyText(seq)
	if err != nil {
		return false, at, err
	}
	policy, err := record.ParsePolicy(text)
	if err != nil {
		return false, at, fmt.Errorf("the policy of record %d: %w", seq, err)
	}
	at, err = timeOf(w, seq)
	return policy.Reads != "", at, err
}

func timeOf(w *ledger.View, seq uint64) (time.Time, error) {
	then, err := w.At(seq)
	if err != nil {
		return time.Time{}, err
	}
	return then.Time()
}
