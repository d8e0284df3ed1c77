package timestamps

import (
	"crypto/x509"
	"errors"
	"fmt"
	"iter"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// Reader reads the time stamps of one view. It keeps the pages that it used last, so ask it in the order of records. It
// is for one goroutine.
type Reader struct {
	view   *ledger.View // in the system space
	loaded bool
	// renewals are in the order in which they were made.
	renewals []*tree
	initial  *tree // the initial stamp that was used last
}

// NewReader returns a reader of the stamps that a view has. Use the vault's newest view also for earlier records, because
// a stamp is always later than what it covers.
func NewReader(w *ledger.View) *Reader { return &Reader{view: w.In(record.SpaceSystem)} }

func (r *Reader) bytesOf(e ledger.Entry) ([]byte, error) {
	value, err := r.view.StoredValue(e)
	if err != nil {
		return nil, fmt.Errorf("the key %q of the system space: %w", e.Key, err)
	}
	return value.Bytes()
}

// get returns the value of a key, or nil if it is absent.
func (r *Reader) get(key string) (value []byte, seq uint64, err error) {
	e, err := r.view.Get([]byte(key))
	if errors.Is(err, base.ErrNotFound) {
		return nil, 0, nil
	}
	if err == nil {
		value, err = r.bytesOf(e)
	}
	return value, e.Seq, err
}

// Settings returns the settings in force. They have no authority if the vault is not stamped.
func (r *Reader) Settings() (stamping.Settings, error) {
	text, _, err := r.get(stampkeys.Settings)
	if err != nil || text == nil {
		return stamping.Settings{Authorities: []stamping.Authority{}}, err
	}
	return parseSettings(text)
}

// Roots returns every root certificate that the settings have ever named.
func (r *Reader) Roots() (roots []*x509.Certificate, err error) {
	for e, err := range r.view.History([]byte(stampkeys.Settings)) {
		if errors.Is(err, base.ErrNotFound) || err == nil && !e.Live {
			continue
		}
		if err == nil {
			roots, err = r.addRoots(roots, e)
		}
		if err != nil {
			return nil, err
		}
	}
	return roots, nil
}

func (r *Reader) addRoots(roots []*x509.Certificate, e ledger.Entry) ([]*x509.Certificate, error) {
	text, err := r.bytesOf(e)
	if err != nil {
		return nil, err
	}
	settings, err := parseSettings(text)
	for _, a := range settings.Authorities {
		certs, err := a.Certificates()
		if err != nil {
			return nil, malformed(stampkeys.Settings, err)
		}
		for _, cert := range certs {
			if !slices.ContainsFunc(roots, cert.Equal) {
				roots = append(roots, cert)
			}
		}
	}
	return roots, err
}

// seals yields the stamps or renewals from a key on.
func (r *Reader) seals(prefix, from string) iter.Seq2[*seal, error] {
	return func(yield func(*seal, error) bool) {
		for e, err := range r.view.List(ledger.Query{Prefix: []byte(prefix), From: []byte(from)}) {
			var s *seal
			var text []byte
			if err == nil {
				text, err = r.bytesOf(e)
			}
			if err == nil {
				s, err = parseSeal(string(e.Key), e.Seq, text)
			}
			if !yield(s, err) || err != nil {
				return
			}
		}
	}
}

// stampsFrom yields the initial stamp of a record, and all later ones.
func (r *Reader) stampsFrom(seq uint64) iter.Seq2[*seal, error] {
	return r.seals(stampkeys.StampPrefix, stampkeys.After(seq))
}

// head returns how many records are stamped, and the record that says so. Both are 0 before the first stamp.
func (r *Reader) head() (stamped, seq uint64, err error) {
	key, seq, err := r.get(stampkeys.Head)
	if err != nil || key == nil {
		return 0, 0, err
	}
	stamped, _, ok := stampkeys.ParseStamp(string(key))
	if !ok || stamped > seq {
		return 0, 0, malformed(stampkeys.Head, "it does not name a stamp")
	}
	return stamped, seq, nil
}

// Covering returns the initial stamp of a record. If there is none, the error is [stamping.ErrNotStamped].
func (r *Reader) Covering(seq uint64) (stamping.Stamp, error) {
	t, err := r.covering(seq)
	if err != nil {
		return stamping.Stamp{}, err
	}
	return t.Stamp, nil
}

func (r *Reader) covering(seq uint64) (*tree, error) {
	if r.initial != nil && r.initial.covers(seq) {
		return r.initial, nil
	}
	for s, err := range r.stampsFrom(min(seq, r.view.Size())) {
		if err == nil && !s.covers(seq) {
			err = malformed(s.key, fmt.Sprintf("it should cover record %d", seq))
		}
		if err != nil {
			return nil, err
		}
		r.initial = &tree{seal: s}
		return r.initial, nil
	}
	return nil, fmt.Errorf("record %d: %w", seq, stamping.ErrNotStamped)
}

func (r *Reader) loadRenewals() error {
	if r.loaded {
		return nil
	}
	var all []*tree
	for s, err := range r.seals(stampkeys.RenewalPrefix, "") {
		if err == nil && s.key != renewalKey(len(all)+1) {
			err = malformed(s.key, "a renewal before it is missing")
		}
		if err != nil {
			return err
		}
		all = append(all, &tree{seal: s})
	}
	r.renewals, r.loaded = all, true
	return nil
}

// rehashed returns how many records a hash renewal covers. The renewals must be loaded.
func (r *Reader) rehashed() (end uint64) {
	for _, t := range r.renewals {
		if t.Kind == stamping.HashRenewal {
			end = max(end, t.To)
		}
	}
	return end
}
