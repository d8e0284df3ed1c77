package ledger

// This file finds the features of package formatgate in a vault.

import (
	"iter"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
	"graven/record"
)

// noteMarks remembers a record that may add a feature, so that [View.Raised] costs nothing after other writes.
func (l *Ledger) noteMarks(seq uint64, ops []record.Op) {
	for i := range ops {
		if formatgate.Watches(&ops[i]) {
			l.lastMarked.Store(seq)
			return
		}
	}
}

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

// Raised returns a notice if the vault needs a later release in this view than in an earlier one, which is nil
// for a new vault.
func (w *View) Raised(earlier *View) string {
	inCluster := w.ledger.Host.Share != nil
	if earlier == nil {
		return w.RaisedSince(0, nil, w.DocumentFeatures(inCluster))
	}
	sameDocuments := w.policy == earlier.policy && w.authority == earlier.authority && w.witnesses == earlier.witnesses
	if sameDocuments && w.ledger.lastMarked.Load() <= earlier.pos {
		return ""
	}
	return w.RaisedSince(earlier.pos, earlier.DocumentFeatures(inCluster), w.DocumentFeatures(inCluster))
}

// RaisedSince is [View.Raised] for a position. had and has are the features without a mark, then and now. Keys that
// cannot be read show no feature: the write has succeeded, and the read has registered the damage.
func (w *View) RaisedSince(seq uint64, had, has []*formatgate.Feature) string {
	earlier, err := w.At(seq)
	if err != nil {
		return ""
	}
	sure := slices.DeleteFunc(slices.Clone(formatgate.Marked), func(f *formatgate.Feature) bool { return f.Mark.Unsure })
	before, _ := formatgate.Needs(had)
	for _, f := range sure {
		if w.ledger.lastMarked.Load() <= seq || !before.Before(f.Since) {
			continue
		}
		in := w.In(f.Mark.Space)
		if added, _ := in.anyShows(f.Mark, in.ListChanged(earlier, Query{Prefix: []byte(f.Mark.Prefix)})); added {
			has = append(has, f)
		}
	}
	now, because := formatgate.Needs(has)
	if !before.Before(now) {
		return ""
	}
	for _, f := range slices.Concat(because, sure) { // the vault most likely had the same feature before
		if f.Mark == nil || f.Since.Before(now) {
			continue
		}
		if there, _ := earlier.HasMark(f.Mark); there {
			return ""
		}
	}
	return formatgate.VaultNotice(w.ledger.Name, because...)
}
