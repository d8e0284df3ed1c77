package vaulttest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// ReportsAsScan requires that the indexes propose each value that a scan would count: for an expiry report up to a time,
// and for the effect of one change of the rules, which depends on the view's position.
func ReportsAsScan(w *ledger.View, now, expiry time.Time) error {
	facts, err := w.Retention()
	if err != nil || facts.IsZero() {
		return err
	}
	search := w.Search(context.Background())
	defer search.Close()
	reader, err := retain.NewReader(search, facts.Classes)
	if err != nil {
		return err
	}
	ending, err := reader.EndingBy(expiry)
	if err != nil {
		return err
	}
	err = proposesAll(search, ending, "the expiry report", func(u retain.Use) (bool, error) {
		p, err := reader.Protection(u)
		periods := slices.DeleteFunc(p.Rules, func(r retention.Rule) bool { return r.Kind == retention.ByHold })
		return len(periods) > 0 && len(retain.AppendBinding(nil, periods, expiry)) == 0 && !p.Kind.IsCompanion(), err
	})
	if err != nil {
		return err
	}
	return effectAsScan(search, facts.Classes, now)
}

func effectAsScan(search *ledger.Search, classes retain.Classes, now time.Time) error {
	var changes []retention.Action
	for _, c := range classes.All() {
		c.Keep = retention.Period{Seconds: 1}
		changes = append(changes, retain.OverrideAction(retain.ClassPrefix+c.Name, &retain.Note{Class: &c}))
	}
	for f, err := range search.Facts(retain.HoldPrefix) {
		if err != nil {
			return err
		}
		if f.Live {
			changes = append(changes, retention.Action{Kind: retention.ActionRelease, Target: f.Key[len(retain.Prefix):]})
		}
	}
	change := changes[search.Next()%uint64(len(changes))]
	proposal, err := retain.ParseProposal(change)
	if err != nil {
		return err
	}
	forecast, err := classes.Forecast(search, proposal, nil, now)
	if err != nil {
		return err
	}
	reach, err := forecast.Reach()
	if err != nil {
		return err
	}
	return proposesAll(search, reach, "the change of "+change.Target, func(u retain.Use) (bool, error) {
		outcome, err := forecast.Of(u)
		return outcome != retain.Unaffected, err
	})
}

// proposesAll requires that no value outside a selection counts.
func proposesAll(search *ledger.Search, selection retain.Selection, job string, counts func(retain.Use) (bool, error)) error {
	records, err := search.Propose(selection, 1, search.Next()-1)
	if err != nil {
		return err
	}
	proposed := slices.Collect(records.All())
	for u, err := range retain.Values(search, search.DefaultClass(), nil, 1, search.Next()-1) {
		missed := false
		if err == nil && !slices.Contains(proposed, u.Seq) {
			missed, err = counts(u)
		}
		if err != nil {
			return err
		}
		if missed {
			return fmt.Errorf("%s counts the value %q of record %d, but reads only %v", job, u.Op.Key, u.Seq, proposed)
		}
	}
	return nil
}
