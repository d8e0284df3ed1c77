package datakeys

import (
	"errors"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// maxInspected bounds the keys that an [Inspector] remembers, to at most about 20 MB.
const maxInspected = 1 << 20

// An Inspector says what the files of a keyring hold, without regard to the ledger. It is for one goroutine and one pass.
type Inspector struct {
	// Locked is why the master key could not be opened. Damage is the first damage that was found.
	Locked, Damage error

	ring       *Ring
	masterLost bool
	batches    map[BatchID][]retention.KeyState
	weight     int
}

// Inspector returns a new inspector.
func (r *Ring) Inspector() *Inspector {
	return &Inspector{ring: r, batches: map[BatchID][]retention.KeyState{}}
}

// State returns whether a key is readable, locked, erased or missing. As [Ring.Key] does, it asks the other nodes of a
// cluster for a file that is missing or damaged.
func (in *Inspector) State(id encryption.KeyID) (retention.KeyState, error) {
	batch := BatchOf(id)
	states, known := in.batches[batch]
	if !known {
		var err error
		states, err = in.read(batch)
		if peers := in.ring.peers.Load(); unusable(err) && peers != nil && in.ring.fetch(*peers, batch) == nil {
			states, err = in.read(batch)
		}
		if err != nil && !unusable(err) {
			return "", err
		}
		if in.Damage == nil && errors.Is(err, base.ErrDamaged) {
			in.Damage = err
		}
		const entryWeight = 4
		if in.weight += len(states) + entryWeight; in.weight > maxInspected {
			clear(in.batches)
			in.weight = 0
		}
		in.batches[batch] = states
	}
	if int(id[15]) >= len(states) {
		return retention.KeyMissing, nil
	}
	return states[id[15]], nil
}

// read returns the states of a batch. If single keys are damaged, it also returns an error.
func (in *Inspector) read(id BatchID) ([]retention.KeyState, error) {
	r := in.ring
	r.files.Lock()
	defer r.files.Unlock()
	b, err := r.read(r.Dir, id)
	if err != nil {
		return nil, err
	}
	states, err := in.statesOf(b)
	if err != nil {
		r.masters = nil // another process may have rotated the master key
		return in.statesOf(b)
	}
	return states, nil
}

func (in *Inspector) statesOf(b *batch) (states []retention.KeyState, err error) {
	masters := in.masters()
	states = make([]retention.KeyState, len(b.slots))
	for i, s := range b.slots {
		switch _, fits := s.key.unwrap(masters, b.id.key(i)); {
		case s.shredded != 0:
			states[i] = retention.KeyErased
		case fits:
			states[i] = retention.KeyReadable
		case in.Locked != nil:
			states[i] = retention.KeyLocked
		default:
			states[i], err = retention.KeyMissing, unfit(b.id.key(i))
		}
	}
	return states, err
}

// masters does not try again after a failure, because each attempt may ask a person or a device.
func (in *Inspector) masters() []secret {
	if in.Locked != nil || in.masterLost {
		return nil
	}
	masters, err := in.ring.loadMasters(false)
	if err == nil {
		return masters
	}
	if _, gone := in.ring.Dir.Stat(masterFile); errors.Is(gone, fs.ErrNotExist) || errors.Is(err, base.ErrDamaged) {
		in.masterLost, in.Damage = true, err
	} else {
		in.Locked = err
	}
	return nil
}
