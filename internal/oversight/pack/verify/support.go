package verify

import (
	"errors"
	"fmt"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
)

// support is what the supporting records of a part say. It implements [layout.Facts].
type support struct {
	defaultClass string
	markers      map[encryption.KeyID]retain.DataKey
	shreds       map[string]uint64          // the record that put each key of a shred or a write-off
	disposals    map[uint64][]retain.Target // by the record that put them
	values       map[record.ID][]retain.Use // the puts and appends
	shares       map[string]layout.LineKeys // by the keys of their facts
}

func readSupport(p *layout.Part) (*support, error) {
	genesis, is := p.Support.Records[0].Parsed.Body.(*record.Genesis)
	if !is {
		return nil, errors.New("its support does not begin with record 0")
	}
	s := &support{
		defaultClass: genesis.Class, markers: map[encryption.KeyID]retain.DataKey{}, shreds: map[string]uint64{},
		disposals: map[uint64][]retain.Target{}, values: map[record.ID][]retain.Use{}, shares: map[string]layout.LineKeys{},
	}
	lines := map[record.ID]layout.LineKeys{}
	for _, keys := range p.Lines {
		lines[keys.ID()] = keys
	}
	blocks, disposals := map[uint64]*record.Block{}, map[record.ID]retain.Disposal{}
	for _, value := range p.Disposals {
		d, err := retain.ParseDisposal(value)
		if err != nil {
			return nil, err
		}
		disposals[record.IDOf(value)] = d
	}
	for _, r := range p.Support.Records {
		if b, is := r.Parsed.Body.(*record.Block); is {
			blocks[r.Seq] = b
		}
		for i := range r.Ops {
			op := &r.Ops[i]
			if !op.HasValue() {
				continue
			}
			s.values[op.Value] = append(s.values[op.Value], r.Use(op, s.defaultClass))
			if !retain.IsFact(&op.Op) {
				continue
			}
			switch key := string(op.Key); {
			case strings.HasPrefix(key, retain.MarkerPrefix):
				if b, err := retain.ParseMarker(key); err == nil {
					s.markers[b.ID] = b
				}
			case strings.HasPrefix(key, retain.ShredPrefix), strings.HasPrefix(key, retain.LostPrefix):
				s.shreds[key] = r.Seq
			case strings.HasPrefix(key, retain.SharedPrefix):
				if keys, has := lines[op.Value]; has {
					s.shares[key] = keys
				}
			default:
				if d, has := disposals[op.Value]; has && blocks[d.Record] != nil && key == retain.DisposeKey(blocks[d.Record].ID) {
					s.disposals[r.Seq] = append(s.disposals[r.Seq], retain.Target{Disposal: d, Block: *blocks[d.Record]})
				}
			}
		}
	}
	return s, nil
}

func (s *support) DefaultClass() string { return s.defaultClass }

func (s *support) Marker(id encryption.KeyID) (retain.DataKey, error) {
	b, has := s.markers[id]
	if !has {
		return b, fmt.Errorf("it lacks the marker of the data key %v", id)
	}
	return b, nil
}

// writesOff reports whether the record seq wrote off the data key of an earlier value.
func (s *support) writesOff(seq uint64, use retain.Use) bool {
	id, err := encryption.ParseName(use.Op.Enc)
	by := func(loss retention.Loss) bool { return s.shreds[retain.GoneKey(loss, id.String())] == seq }
	return err == nil && seq > use.Seq && (by(retention.LostKey) || by(retention.LostShred))
}

// erases reports whether the record seq shredded a value or disposed of it.
func (s *support) erases(seq uint64, use retain.Use) bool {
	if seq <= use.Seq {
		return false
	}
	if id, err := encryption.ParseName(use.Op.Enc); err == nil && s.shreds[retain.ShredPrefix+id.String()] == seq {
		return true
	}
	for _, d := range s.disposals[seq] {
		if d.Names(use) {
			return true
		}
		for _, twin := range s.values[use.Op.Value] {
			if twin.Class == use.Class && d.Names(twin) {
				return true
			}
		}
	}
	return false
}
