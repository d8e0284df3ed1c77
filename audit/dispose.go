package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"graven/client"
	"graven/internal/retain"
	"graven/record"
)

// disposals are the blocks that a log has disposed of. A round reads them when it first meets an erased value.
type disposals struct {
	read    bool
	class   string // the vault's default
	targets []retain.Target
	later   bool                            // some are after the round's checkpoint
	values  recent[int, map[record.ID]bool] // of targets, by their index
}

// wholeLog is the audited log up to the round's checkpoint. Only its lines and ops may be read.
type wholeLog struct{ factLog }

func (l wholeLog) Next() uint64 { return l.round.Size }

func (r *round) readDisposals(log wholeLog) error {
	line, err := log.Line(0)
	if err != nil {
		return err
	}
	rec, err := record.Parse(line)
	if err != nil || rec.Kind != record.KindGenesis {
		return found(Unsound, "record 0 is not a genesis record")
	}
	d := disposals{read: true, class: rec.Body.(*record.Genesis).Class}
	facts := record.RangeSubject{Space: record.SpaceSystem, Prefix: []byte(retain.DisposePrefix)}
	for it, err := range r.client.List(log.ctx, facts, client.ListOptions{Values: true, System: true}) {
		if err != nil {
			return fmt.Errorf("listing the disposed blocks: %w", err)
		}
		if it.Seq >= r.Size {
			d.later = true
			continue
		}
		text := it.Content
		if text == nil { // it did not fit into the answer
			if text, err = log.Value(retain.Fact{Key: string(it.Key), Seq: it.Seq}); err != nil {
				return err
			}
		}
		block, _ := retain.ParseDisposeKey(string(it.Key))
		disposal, err := retain.ParseDisposal(text)
		if err != nil {
			continue // it excuses nothing, and the rule reports it
		}
		if t, err := retain.TargetOf(log, block, disposal); err == nil {
			d.targets = append(d.targets, t)
		} else if !errors.As(err, new(*retain.Breach)) {
			return err
		}
	}
	r.disposals = d
	return nil
}

// isDisposed reports whether a record disposes of the value of an op. The server's word for that is not enough: the
// disposal must name the value, in the value's own class.
func (r *round) isDisposed(ctx context.Context, seq uint64, tx *record.Tx, op *record.Op) (bool, error) {
	d, log := &r.disposals, wholeLog{factLog{r, ctx}}
	if !d.read {
		if err := r.readDisposals(log); err != nil {
			return false, err
		}
	}
	u := retain.Use{Seq: seq, Op: op, Class: cmp.Or(tx.Class, d.class)}
	for i := range d.targets {
		if d.targets[i].Names(u) {
			return true, nil
		}
	}
	for i := range d.targets { // the record may repeat an earlier value
		if t := &d.targets[i]; t.Block.Class != u.Class || t.From > seq {
			continue
		}
		values, err := d.valuesOf(log, i)
		if err != nil || values[u.Artifact()] {
			return err == nil, err
		}
	}
	if d.later {
		return false, errors.New("blocks were disposed of during this round; the next round checks whether the value was among them")
	}
	return false, nil
}

func (d *disposals) valuesOf(log wholeLog, target int) (map[record.ID]bool, error) {
	values, known := d.values.items[target]
	if known {
		return values, nil
	}
	values = map[record.ID]bool{}
	for u, err := range d.targets[target].Values(log, d.class) {
		if err != nil {
			return nil, err
		}
		values[u.Artifact()] = true
	}
	d.values.put(target, values, len(values)*len(record.ID{}))
	return values, nil
}
