package timestamps

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
)

// tree is a token with as much of its hash tree as was needed last.
type tree struct {
	*seal
	table *sections
	upper *evidence.Tree
	page  *page
}

// page is one lower tree.
type page struct {
	from, to uint64
	lower    *evidence.Tree
	above    [][]byte // the path from its root to the token's imprint

	stored  *sections      // of a renewal
	objects objects        // of an initial stamp
	places  map[object]int // in objects; made when it is needed
}

// stamp returns the archive time stamp for a leaf that stands for a group of hashes.
func (t *tree) stamp(leaf int, group [][]byte) evidence.Stamp {
	path := append(t.page.lower.AppendPath(make([][]byte, 0, 12+len(t.page.above)), leaf), t.page.above...)
	return evidence.Stamp{Hash: t.hash(), Lists: evidence.Reduce(group, path), Token: t.Token}
}

func (r *Reader) readSections(s *seal, key string, from uint64) (*sections, error) {
	text, _, err := r.get(key)
	if err != nil || text == nil {
		return nil, err
	}
	read, err := parseSections(s.hash(), from, text)
	if err != nil {
		return nil, malformed(key, err)
	}
	return read, nil
}

// openTable reads the upper tree, and checks that the token stamps its root.
func (r *Reader) openTable(t *tree) error {
	if t.table != nil {
		return nil
	}
	table, err := r.readSections(t.seal, t.tableKey(), t.From)
	if err != nil {
		return err
	}
	if table == nil || table.end() != t.To || table.count() != len(table.ends) {
		return malformed(t.key, "its table is missing, or is for other records")
	}
	upper := evidence.NewTree(t.hash(), table.leaves)
	token, err := tsa.Parse(t.Token)
	switch {
	case err != nil:
		return malformed(t.key, err)
	case token.Hash != t.hash() || !bytes.Equal(token.Digest, upper.Root()) || !token.Time.Equal(t.Time):
		return malformed(t.key, "its token is for another hash or time")
	}
	t.table, t.upper = table, upper
	return nil
}

// openPage makes the page of a record the tree's current one, and checks it against the table.
func (r *Reader) openPage(ctx context.Context, t *tree, seq uint64) (err error) {
	if t.page != nil && t.page.from <= seq && seq < t.page.to {
		return nil
	}
	if err := r.openTable(t); err != nil {
		return err
	}
	i := t.table.find(seq)
	p := &page{from: t.From, to: t.table.ends[i], above: t.upper.AppendPath(nil, i)}
	if i > 0 {
		p.from = t.table.ends[i-1]
	}
	var leaves []byte
	if t.Kind == stamping.Initial {
		p.objects, err = r.objectsOf(ctx, p.from, p.to, p.to == t.To)
		leaves = p.objects.leaves()
	} else if p.stored, err = r.readSections(t.seal, t.pageKey(p.from), p.from); p.stored != nil && p.stored.end() == p.to {
		leaves = p.stored.leaves
	}
	if err != nil {
		return err
	}
	if len(leaves) > 0 {
		p.lower = evidence.NewTree(t.hash(), leaves)
	}
	if p.lower == nil || !bytes.Equal(p.lower.Root(), t.upper.Leaf(i)) {
		return malformed(t.key, fmt.Sprintf("it does not cover the records %d to %d as they are", p.from, p.to-1))
	}
	t.page = p
	return nil
}

// objectsOf returns the objects of one page of an initial stamp.
func (r *Reader) objectsOf(ctx context.Context, from, to uint64, last bool) (list objects, err error) {
	for g, err := range r.view.Groups(from, to) {
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			list, err = list.addGroup(r.view, g)
		}
		if err != nil {
			return nil, err
		}
	}
	if last {
		return list.addCheckpoint(r.view, to)
	}
	return list, nil
}

// Value returns the evidence for a stored value that the transaction in record seq wrote. If no stamp covers the record,
// the error is [stamping.ErrNotStamped].
func (r *Reader) Value(ctx context.Context, seq uint64, value record.ID) (*evidence.Record, error) {
	t, err := r.covering(seq)
	if err == nil {
		err = r.openPage(ctx, t, seq)
	}
	if err != nil {
		return nil, err
	}
	p := t.page
	if p.places == nil {
		p.places = make(map[object]int, len(p.objects))
		for i, o := range slices.Backward(p.objects) {
			p.places[o] = i
		}
	}
	leaf, ok := p.places[object{valueObject, seq, value}]
	if !ok {
		return nil, fmt.Errorf("%w: record %d does not write the value %v", base.ErrNotFound, seq, value)
	}
	return r.evidence(ctx, t, leaf)
}

// Checkpoint returns the text of the first stamped checkpoint that covers a record, and the evidence for that text.
func (r *Reader) Checkpoint(ctx context.Context, seq uint64) (text []byte, _ *evidence.Record, err error) {
	t, err := r.covering(seq)
	if err == nil {
		err = r.openPage(ctx, t, t.To-1)
	}
	if err != nil {
		return nil, nil, err
	}
	head, err := r.view.HeadAt(t.To)
	if err != nil {
		return nil, nil, err
	}
	proven, err := r.evidence(ctx, t, len(t.page.objects)-1)
	return head.Text(), proven, err
}

// evidence follows an object of an initial stamp's current page through all renewals.
func (r *Reader) evidence(ctx context.Context, initial *tree, object int) (*evidence.Record, error) {
	if err := r.loadRenewals(); err != nil {
		return nil, err
	}
	seq := initial.page.from
	chains := []evidence.Chain{{initial.stamp(object, [][]byte{initial.page.lower.Leaf(object)})}}
	for _, t := range r.renewals {
		if !t.covers(seq) {
			continue
		}
		if err := r.openPage(ctx, t, seq); err != nil {
			return nil, err
		}
		stored, last := t.page.stored, &chains[len(chains)-1]
		section := stored.find(seq)
		leaf := stored.firsts[section]
		if t.Kind == stamping.StampRenewal {
			group := last.RenewalGroup()
			if t.hash() != (*last)[0].Hash || !bytes.Equal(evidence.Node(t.hash(), group), t.page.lower.Leaf(leaf)) {
				return nil, malformed(t.key, fmt.Sprintf("it does not cover the earlier stamps of record %d", seq))
			}
			*last = append(*last, t.stamp(leaf, group))
			continue
		}
		if stored.ends[section] != initial.page.to || stored.width(section) != len(initial.page.objects) {
			return nil, malformed(t.key, fmt.Sprintf("it does not cover the objects of record %d", seq))
		}
		renewed := t.page.lower.Leaf(leaf + object)
		if !slices.ContainsFunc(renewed, func(b byte) bool { return b != 0 }) {
			break // the value had been disposed of, so its evidence ends here
		}
		chains = append(chains, evidence.Chain{t.stamp(leaf+object, [][]byte{renewed})})
	}
	return &evidence.Record{Chains: chains}, nil
}
