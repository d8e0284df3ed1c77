package ledger

// This file finds the features of package formatgate in a vault.

import (
	"iter"

	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
)

// DocumentFeatures returns the features that the policy, the authority and the witnesses show.
func (w *View) DocumentFeatures(inCluster bool) (features []*formatgate.Feature) {
	for _, name := range w.policy.Features {
		features = append(features, formatgate.OfPolicy(name))
	}
	if w.head.Origin != w.ledger.Genesis.Origin {
		features = append(features, formatgate.NewOrigin)
	}
	if inCluster && w.authority.Number > 0 {
		features = append(features, formatgate.ClusterAuthority)
	}
	if inCluster && w.witnesses.Any() {
		features = append(features, formatgate.ClusterWitnesses)
	}
	if inCluster && w.policy.Reads == "bounded" {
		features = append(features, formatgate.ReadWindows)
	}
	return features
}

// HasMark reports whether a live key shows a feature.
func (w *View) HasMark(m *formatgate.Mark) (bool, error) {
	in := w.In(m.Space)
	return in.anyShows(m, in.List(Query{Prefix: []byte(m.Prefix)}))
}

func (w *View) anyShows(m *formatgate.Mark, entries iter.Seq2[Entry, error]) (bool, error) {
	for e, err := range entries {
		if err != nil {
			return false, err
		}
		if !m.Covers(e.Key) || !m.CoversType(e.Type) {
			continue
		}
		if m.Test == nil {
			return true, nil
		}
		if e.Size > formatgate.MaxMarked {
			continue
		}
		value, err := w.StoredValue(e)
		if err != nil {
			return false, err
		}
		text, err := value.Bytes()
		if err != nil || m.Test(text) {
			return err == nil, err
		}
	}
	return false, nil
}

// Supported returns [base.ErrUnsupported] if a newer release has written the vault's rules or its SQL tables.
func (w *View) Supported() error {
	if err := w.ledger.Newer(); err != nil {
		return err
	}
	later, err := w.HasMark(formatgate.LaterSQL.Mark)
	if later {
		return base.Newer("the SQL tables")
	}
	return err
}
