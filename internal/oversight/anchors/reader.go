package anchors

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/stampkeys"
	"graven/internal/oversight/timestamps"
)

// version is that of every value that this package stores.
const version = 1

const anchorPrefix = stampkeys.Prefix + "anchor/"

func anchorKey(size uint64) []byte { return fmt.Appendf(nil, "%s%016x", anchorPrefix, size) }

// storedSettings is the value of [stampkeys.Anchoring].
type storedSettings struct {
	V int `json:"v"`
	anchoring.Settings
	Reason string `json:"reason,omitempty"`
}

// Stored is an anchor with its evidence, as the ledger keeps it.
type Stored struct {
	V int `json:"v"`
	anchoring.Anchor
	// Checkpoint is the signed note that was submitted, and Proof the other log's C2SP tlog-proof for it.
	Checkpoint string `json:"checkpoint"`
	Proof      string `json:"proof"`
}

// decode reads a stored value into a struct whose field of the version is v.
func decode(w *ledger.View, e ledger.Entry, into any, v *int) error {
	value, err := w.StoredValue(e)
	if err != nil {
		return fmt.Errorf("the key %q of the system space: %w", e.Key, err)
	}
	text, err := value.Bytes()
	if err != nil {
		return err
	}
	switch err := json.Unmarshal(text, into); {
	case *v > version:
		return fmt.Errorf("%w: the key %q of the system space has version %d; use a newer release", base.ErrUnsupported, e.Key, *v)
	case err != nil || *v != version:
		return fmt.Errorf("%w: the key %q of the system space does not hold JSON of version %d", base.ErrDamaged, e.Key, version)
	}
	return nil
}

// settingsOf returns the settings in force and their record, or nil if anchoring is off.
func settingsOf(w *ledger.View) (*anchoring.Settings, uint64, error) {
	w = w.In(record.SpaceSystem)
	e, err := w.Get([]byte(stampkeys.Anchoring))
	if errors.Is(err, base.ErrNotFound) {
		return nil, 0, nil
	}
	var s storedSettings
	if err == nil {
		err = decode(w, e, &s, &s.V)
	}
	if err != nil {
		return nil, 0, err
	}
	return &s.Settings, e.Seq, nil
}

// each calls fn with the anchors that a query selects.
func each(w *ledger.View, q ledger.Query, fn func(*Stored)) error {
	w, q.Prefix = w.In(record.SpaceSystem), []byte(anchorPrefix)
	for e, err := range w.List(q) {
		s := &Stored{}
		if err == nil {
			err = decode(w, e, s, &s.V)
		}
		if err != nil {
			return err
		}
		if !slices.Equal(e.Key, anchorKey(s.Size)) || s.Size > e.Seq {
			return fmt.Errorf("%w: the key %q of the system space holds an anchor of size %d", base.ErrDamaged, e.Key, s.Size)
		}
		f, err := frameOf(w, e.Seq)
		if err != nil {
			return err
		}
		s.Seq, s.Recorded = e.Seq, f.Time
		fn(s)
	}
	return nil
}

func frameOf(w *ledger.View, seq uint64) (record.Frame, error) {
	line, err := w.Record(seq)
	if err != nil {
		return record.Frame{}, err
	}
	return record.ParseFrame(line)
}

// Newest returns the anchor of the largest checkpoint, or nil if the vault has none.
func Newest(w *ledger.View) (newest *Stored, err error) {
	err = each(w, ledger.Query{Reverse: true, Limit: 1}, func(s *Stored) { newest = s })
	return newest, err
}

// Covering returns the first anchor that covers a record, or nil if none does.
func Covering(w *ledger.View, seq uint64) (first *Stored, err error) {
	err = each(w, ledger.Query{From: anchorKey(seq + 1), Limit: 1}, func(s *Stored) { first = s })
	return first, err
}

// StatusOf returns the state of a vault's anchors at a time. Its cost does not grow with their number.
func StatusOf(w *ledger.View, now time.Time) (*anchoring.Status, error) {
	settings, _, err := settingsOf(w)
	if err != nil {
		return nil, err
	}
	newest, err := Newest(w)
	if err != nil {
		return nil, err
	}
	status, anchored := &anchoring.Status{Settings: settings}, uint64(0)
	if newest != nil {
		status.Newest, anchored = &newest.Anchor, newest.Size
	}
	if settings == nil {
		return status, nil
	}
	if status.Waiting, err = timestamps.Waiting(w, anchored); err != nil {
		return nil, err
	}
	if !status.Waiting.IsZero() && now.Sub(status.Waiting) > 2*settings.Every()+time.Minute {
		status.Warnings = []notice.Notice{notice.Anchors.Sprintf(`records since %s have no anchor; run "%s"`, status.Waiting.UTC().Format(time.RFC3339), notice.Run("graven anchor now"))}
	}
	return status, nil
}
