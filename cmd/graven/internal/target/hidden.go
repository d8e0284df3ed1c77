package target

// S3 deletes a version by hiding it (docs/format.md, section 37). If that is a key's newest version or delete marker,
// an earlier version is the current object again, and the key gets a stand-in with its value. This file finds that
// version for the keys that have no such stand-in.

import (
	"bytes"
	"errors"
	"strconv"
	"strings"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/lanes"
)

// Hidden has the records that deleted versions through S3, by the stem of the key and the number of the version.
type Hidden map[string]map[uint64]uint64

const digits = "0123456789"

// stemOf returns what the names of all versions of a key begin with.
func stemOf(key []byte) string { return strings.TrimRight(string(retain.HiddenKey(key, 1)), digits) }

func (h Hidden) add(name []byte, seq uint64) {
	stem := strings.TrimRight(string(name), digits)
	n, err := strconv.ParseUint(string(name[len(stem):]), 10, 64)
	if err != nil { // it names no version
		return
	}
	if h[stem] == nil {
		h[stem] = map[uint64]uint64{}
	}
	h[stem][n] = seq
}

// By returns the record that deleted a version through S3, or 0.
func (h Hidden) By(e ledger.Entry) uint64 {
	if e.Seq >= lanes.Provisional { // its number is not one of home's
		return 0
	}
	return h[stemOf(e.Key)][e.N]
}

// spares reports whether a key has a version that is older than a hidden one, and is not hidden itself.
func (h Hidden) spares(key []byte) bool {
	numbers := h[stemOf(key)]
	for n := range numbers {
		if n > uint64(len(numbers)) {
			return true
		}
	}
	return false
}

// homeOf returns the view that S3 clients write to.
func homeOf(w View) View {
	if lane, is := w.(laneView); is {
		return StoredView{lane.both.Home()}
	}
	return w
}

// HiddenVersions returns the versions of all keys that were deleted through S3. With a server they are proven.
func HiddenVersions(w View) (Hidden, error) { return hiddenUnder(w, nil) }

// HiddenVersionsOf is [HiddenVersions] for the key that w.Get was just asked for. A server is asked only if it noted
// then that the newest version is hidden.
func HiddenVersionsOf(w View, key []byte) (Hidden, error) {
	if r, remote := w.(*remoteView); remote && !r.notes.AnyHidden() {
		return Hidden{}, nil
	}
	return hiddenUnder(w, []byte(stemOf(key)))
}

func hiddenUnder(w View, prefix []byte) (Hidden, error) {
	hidden := Hidden{}
	if w.Seq() == 0 { // a server would take it for the newest position
		return hidden, nil
	}
	switch w := homeOf(w).(type) {
	case StoredView:
		for e, err := range w.In(record.SpaceHidden).List(ledger.Query{Prefix: prefix}) {
			if err != nil {
				return nil, err
			}
			hidden.add(e.Key, e.Seq)
		}
	case *remoteView:
		for it, err := range w.Client.List(w.ctx, record.RangeSubject{Space: record.SpaceHidden, Prefix: prefix, At: w.pos}, client.ListOptions{}) {
			if err != nil {
				return nil, Answered(err)
			}
			hidden.add(it.Key, it.Seq)
		}
	}
	return hidden, nil
}

// IsHidden reports whether a version that w has returned was deleted through S3. With a server that is unverified.
func IsHidden(w View, e ledger.Entry) (bool, error) {
	if r, remote := w.(*remoteView); remote {
		_, hidden := r.notes.Of(e.Seq, e.Value)
		return hidden, nil
	}
	if e.Seq >= lanes.Provisional {
		return false, nil
	}
	by, err := homeOf(w).(StoredView).In(record.SpaceHidden).Get(retain.HiddenKey(e.Key, e.N))
	if errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return err == nil && by.Seq != e.Seq, err // a stand-in is hidden by its own record
}

// Revived is an earlier version that is the current object again.
type Revived struct {
	ledger.Entry
	By     uint64 // the last record that hid a newer version
	Marker uint64 // the record of the newest version if that is a delete, or 0
}

// Revived returns the version that S3 has made current again, or nil. With a server, the key's history proves it.
func (h Hidden) Revived(w View, key []byte) (*Revived, error) {
	if !h.spares(key) {
		return nil, nil
	}
	var by, marker, standIn uint64
	for e, err := range w.History(key) {
		switch {
		case errors.Is(err, base.ErrNotFound):
			return nil, nil
		case err != nil:
			return nil, err
		case h.By(e) != 0:
			if by == 0 && !e.Live {
				marker = e.Seq
			} else if by == 0 {
				standIn = e.Seq
			}
			by = max(by, h.By(e))
		case by == standIn || !e.Live: // nothing is hidden, or nothing since the newest value was written
			return nil, nil
		default:
			e.Key = bytes.Clone(key)
			return &Revived{e, by, marker}, nil
		}
	}
	return nil, nil
}

// AllRevived returns the revived versions under a prefix, in the order of their keys.
func (h Hidden) AllRevived(w View, prefix []byte) (list []Revived, err error) {
	if len(h) == 0 {
		return nil, nil
	}
	for e, err := range homeOf(w).List(ledger.Query{Prefix: prefix, Deleted: true}) {
		if err != nil {
			return nil, err
		}
		if e.Live && h.By(e) == 0 {
			continue
		}
		r, err := h.Revived(w, e.Key)
		if err != nil {
			return nil, err
		}
		if r != nil {
			list = append(list, *r)
		}
	}
	return list, nil
}
