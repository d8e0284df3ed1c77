package ledger

// This file finds the features of package formatgate in a vault.

import (
	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
)

// HasMark reports whether a live key shows a feature.
func (w *View) HasMark(m *formatgate.Mark) (bool, error) {
	in := w.In(m.Space)
	for e, err := range in.List(Query{Prefix: []byte(m.Prefix)}) {
		if err != nil {
			return false, err
		}
		if !m.Covers(e.Key, e.Type) {
			continue
		}
		if m.Test == nil {
			return true, nil
		}
		if e.Size > formatgate.MaxMarked {
			continue
		}
		value, err := in.StoredValue(e)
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
