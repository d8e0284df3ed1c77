package retentionadmin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/appendonly"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
)

// place names a [retention.CoverageGroup].
type place struct{ kind, name string }

// overflow has the group for the places of a kind beyond [retention.MaxGroups].
var overflow = map[string]string{"prefix": "other prefixes", "table": "other tables", "dropped table": "other tables"}

// survey counts the values of one view.
type survey struct {
	*state
	prefix []byte
	tables map[int64]place
	groups map[place]*retention.CoverageGroup
	named  map[string]int // how many groups there are, by their overflow
}

// Coverage implements [retention.Surveyor].
func (a *Admin) Coverage(ctx context.Context, prefix string) (_ *retention.Coverage, err error) {
	s := &survey{prefix: []byte(prefix), groups: map[place]*retention.CoverageGroup{}, named: map[string]int{}}
	if s.state, err = a.read(); err != nil {
		return nil, err
	}
	if s.tables, err = tablePlaces(s.view); err != nil {
		return nil, err
	}
	for u, err := range retain.Values(s.view.Facts(), s.view.Ledger().Genesis.Class, nil, 1, s.view.Seq()) {
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = s.count(u)
		}
		if err != nil {
			return nil, err
		}
	}
	c := &retention.Coverage{Seq: s.view.Seq(), Groups: []retention.CoverageGroup{}}
	for _, g := range s.groups {
		if c.Values += g.Values; g.Clear+g.NoSubject+g.NotKept+g.Unbound+g.BeforeBinding > 0 {
			c.Groups = append(c.Groups, *g)
		}
	}
	slices.SortFunc(c.Groups, func(a, b retention.CoverageGroup) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	})
	return c, nil
}

// tablePlaces returns the last name of each number that a table has had.
func tablePlaces(w *ledger.View) (map[int64]place, error) {
	w = w.In(record.SpaceSQL)
	places, defined := map[int64]place{}, map[int64]uint64{}
	for newest, err := range w.List(ledger.Query{Prefix: []byte(appendonly.TablePrefix), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		for e, err := range w.History(newest.Key) {
			if err != nil {
				return nil, err
			}
			if !e.Live {
				continue
			}
			d, err := definitionOf(w, e)
			if err != nil {
				return nil, err
			}
			at := place{"dropped table", d.Name}
			if e.Seq == newest.Seq {
				at.kind = "table"
			}
			for _, number := range d.Numbers() {
				if e.Seq > defined[number] {
					places[number], defined[number] = at, e.Seq
				}
			}
		}
	}
	return places, nil
}

// placeOf returns the zero value for what is not counted.
func (s *survey) placeOf(op *record.Op) place {
	kind := retain.KindOf(op)
	rest, selected := bytes.CutPrefix(op.Key, s.prefix)
	switch number, isRow := retain.TableOf(op); {
	case kind == retain.KeyVersion && selected:
		return place{"prefix", keyText(op.Key[:len(s.prefix)+bytes.IndexByte(rest, '/')+1])}
	case len(s.prefix) > 0, kind == retain.Structure, number > 0 && !isRow:
		return place{}
	case kind == retain.Appended:
		return place{kind: "appended"}
	case kind.IsCompanion():
		return place{kind: "companions"}
	default:
		return cmp.Or(s.tables[number], place{"unknown", fmt.Sprintf("space %02x", op.Space)})
	}
}

func (s *survey) group(at place) *retention.CoverageGroup {
	if other := overflow[at.kind]; s.groups[at] == nil && other != "" {
		if s.named[other]++; s.named[other] > retention.MaxGroups {
			at = place{kind: other}
		}
	}
	if s.groups[at] == nil {
		s.groups[at] = &retention.CoverageGroup{Kind: at.kind, Name: at.name}
	}
	return s.groups[at]
}

func (s *survey) count(u retain.Use) error {
	at := s.placeOf(u.Op)
	if at.kind == "" {
		return nil
	}
	p, err := s.reader.Protection(u)
	if err != nil || p.Shredded {
		return err
	}
	if disposed, err := s.view.Disposed(u); err != nil || disposed != nil {
		return err
	}
	g := s.group(at)
	if g.Values++; p.DataKey == (encryption.KeyID{}) {
		g.Clear++
	}
	if p.Pseudonym == "" {
		g.NoSubject++
	}
	if !slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Binds(s.now) }) {
		g.NotKept++
	}
	switch b := s.facts.BindingOf(u.Op); {
	case p.Kind.IsCompanion(): // it follows its value
	case b == nil:
		g.Unbound++
	case p.Class != b.Class, s.facts.Encrypts(b.Class) && p.DataKey == encryption.KeyID{}, b.NeedsSubject() && p.Pseudonym == "":
		g.BeforeBinding++ // the rule has refused such values since
	}
	return nil
}
