package disposal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/record"
	"graven/record/retention"
)

// survey is the blocks of a vault at one moment, with what keeps each of them.
type survey struct {
	view      *ledger.View
	appraiser *retain.Appraiser
	classes   retain.Classes
	now       time.Time
	note      record.ID   // of the fact that the disposal will put
	class     string      // that the request selects, or empty
	blocks    []*surveyed // in the order of the log
	byPlace   map[place]*surveyed
	kept      []retention.BlockReport
}

// place names a numbered block, or the block of a chunked value by its list.
type place struct {
	class  string
	number uint64
	list   record.ID
}

// surveyed is one block. Its Record is 0 while it is open.
type surveyed struct {
	retain.Target
	report retention.BlockReport
	gone   bool  // a record has disposed of it
	next   int64 // an artifact at this offset or later is one that the log has not mentioned before
	// Some of its values: have not expired or are needed; have expired in a class that is not closed; are held.
	shared, open, held bool
	// selected is set if a value of the requested class is due. bound is the class of an expired value in clear text, if it
	// is not that of the block.
	selected bool
	bound    string
	clear    bool   // some of its values are not encrypted
	pruned   bool   // some of its values are free only by pruning
	current  uint64 // how many are the present values of their keys, and not shredded
}

func (b *surveyed) free() bool {
	return !b.gone && b.selected && b.report.Due > 0 && !b.shared && !b.open && !b.held
}

// begin returns a survey without blocks.
func (d *run) begin() (*survey, error) {
	s := &survey{view: d.vault.View(), class: d.request.Class, byPlace: map[place]*surveyed{}, kept: []retention.BlockReport{}}
	note, _ := retain.Note{Reason: d.request.Reason}.Encode() // the commit reports a bad reason
	s.note = record.IDOf(note)
	facts, err := s.view.Retention()
	if err != nil {
		return nil, err
	}
	reader, err := retain.NewReader(s.view.Facts(), facts.Classes)
	if err != nil {
		return nil, err
	}
	if s.now, err = reader.Now(d.vault.Clock().Trusted()); err != nil {
		return nil, err
	}
	s.appraiser, s.classes = reader.Appraiser(s.now, d.assumed...), facts.Classes
	return s, nil
}

func (d *run) survey(ctx context.Context) (*survey, error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	l, log := s.view.Ledger(), s.view.Facts()
	var classes map[string]bool
	if d.request.Class != "" {
		classes = map[string]bool{l.Genesis.Class: s.classes.EverBound()} // its blocks can have bound values of any class
		classes[d.request.Class] = true
	}
	if err := s.addRecords(ctx, classes); err != nil {
		return nil, err
	}
	for u, err := range retain.Values(log, l.Genesis.Class, classes, 1, s.view.Seq()) {
		if err = errors.Join(err, ctx.Err()); err == nil {
			err = s.addValue(u)
		}
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(s.blocks, func(a, b *surveyed) int { return cmp.Compare(a.From, b.From) })
	return s, nil
}

func (s *survey) at(p place) *surveyed {
	b := s.byPlace[p]
	if b == nil {
		b = &surveyed{report: retention.BlockReport{Class: p.class}}
		if b.List = p.list; p.list == (record.ID{}) {
			b.report.Number = &p.number
		}
		s.byPlace[p], s.blocks = b, append(s.blocks, b)
	}
	return b
}

// addRecords adds the sealed blocks.
func (s *survey) addRecords(ctx context.Context, classes map[string]bool) error {
	l := s.view.Ledger()
	for seq, err := range s.view.OfKind(record.KindBlock) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		rec, _, err := l.RecordAt(seq)
		if err != nil {
			return err
		}
		sealed, is := rec.Body.(*record.Block)
		if !is || sealed.Class == record.ClassLog || block.IsSmallCopy(*sealed) || classes != nil && !classes[sealed.Class] {
			continue
		}
		disposal, err := s.view.DisposalOf(sealed.ID)
		if err != nil {
			return err
		}
		p := place{class: sealed.Class}
		switch {
		case sealed.Number != nil:
			p.number = *sealed.Number
		case disposal.Seq != 0:
			continue
		default:
			st, err := l.Blocks.StubOf(*sealed)
			if err != nil {
				return l.Damaged(err)
			}
			p.list = st.Entries[len(st.Entries)-1].ID
		}
		b := s.at(p)
		b.Record, b.Block, b.gone, b.report.Block = seq, *sealed, disposal.Seq != 0, sealed.ID.String()
	}
	return nil
}

// addValue adds one mention of a value to its block.
func (s *survey) addValue(u retain.Use) error {
	l := s.view.Ledger()
	var b *surveyed
	var offset int64
	if u.Op.Chunks != nil {
		b = s.byPlace[place{class: u.Class, list: *u.Op.Chunks}]
	} else {
		number, at, err := l.Blocks.BlockOf(u.Class, u.Op.Value)
		if err != nil {
			return l.Damaged(err)
		}
		b, offset = s.at(place{class: u.Class, number: number}), at
	}
	if b == nil || b.gone {
		return nil
	}
	standing, err := s.appraiser.Fate(u)
	if err != nil {
		return err
	}
	if c := s.classes.Get(standing.Class); standing.Kind == retain.Row && u.Op.Enc == "" && standing.Class != u.Class && c != nil && c.Expires() {
		// A bound row in clear text is never freed, and the report must say so.
		standing.Expired = !slices.ContainsFunc(standing.Rules, func(r retention.Rule) bool { return r.Kind == retention.ByPeriod })
	}
	if standing.Pruned && !standing.Shredded { // it needs no closed class
		b.pruned, standing.Expired = true, false
	}
	if (standing.Pruned || standing.Free()) && !standing.Shredded { // a version that S3 has deleted can still be the newest
		if current, err := retain.IsCurrent(s.view.Facts(), u); err != nil {
			return err
		} else if current {
			b.current++
		}
	}
	due := standing.Shredded || standing.Expired || standing.Pruned
	b.selected = b.selected || due && (s.class == "" || s.class == u.Class || s.class == standing.Class)
	if standing.Expired && u.Op.Enc == "" && standing.Class != u.Class && (b.bound == "" || standing.Class == s.class) {
		b.bound = standing.Class
	}
	if offset >= b.next {
		if b.next, b.To = offset+1, u.Seq; b.From == 0 {
			b.From = u.Seq
		}
		b.report.Values, b.report.Bytes = b.report.Values+1, b.report.Bytes+u.Op.Size
		if due {
			b.report.Due++
		}
	}
	b.report.Rules = retain.AppendBinding(b.report.Rules, standing.Rules, s.now)
	b.shared, b.clear = b.shared || !due, b.clear || u.Op.Enc == ""
	b.held = b.held || due && len(standing.Rules) > 0
	b.open = b.open || standing.Expired && !standing.Closed && u.Op.Enc == ""
	b.shared = b.shared || !standing.Free() && !b.held && !b.open // its data key also has values that must be kept
	if b.shared || retain.IsUsers(u.Op) {
		return nil
	}
	e, err := s.view.In(u.Op.Space).Get(u.Op.Key)
	if errors.Is(err, base.ErrNotFound) {
		return nil
	}
	b.shared = e.Live && e.Seq == u.Seq
	return err
}

// toSeal returns the classes in which an open block could be disposed of.
func (s *survey) toSeal() (classes []string) {
	for _, b := range s.blocks {
		if b.free() && b.Record == 0 && !slices.Contains(classes, b.report.Class) {
			classes = append(classes, b.report.Class)
		}
	}
	return classes
}

// sort returns the blocks that can be disposed of, and notes why others stay. A dry run counts open blocks in; otherwise
// unsealed is the reason for which they stay.
func (s *survey) sort(dryRun bool, unsealed string) (free []*surveyed, err error) {
	var sealed []*surveyed
	var targets []retain.Target
	for _, b := range s.blocks {
		switch r := &b.report; {
		case b.gone || !b.selected || r.Due == 0:
		case b.held:
			s.keep(b, retention.KeptHeld, retain.Retained("one of its values", r.Rules).Text)
		case b.bound != "":
			s.keep(b, retention.KeptOpen, fmt.Sprintf("its expired values of class %q are not encrypted, and were written in records of the default class %q, which cannot be closed", b.bound, r.Class))
		case b.open:
			s.keep(b, retention.KeptOpen, fmt.Sprintf("its values are not encrypted, and class %q is not closed", r.Class))
		case b.shared && r.Values == 1:
			s.keep(b, retention.KeptShared, "another version with the same bytes or the same data key is still in use or under retention")
		case b.shared:
			s.keep(b, retention.KeptShared, "it also holds values that are still in use or under retention")
		case b.Record == 0 && dryRun:
			free = append(free, b)
		case b.Record == 0:
			s.keep(b, retention.KeptBusy, unsealed)
		default:
			st, err := s.view.Ledger().Blocks.StubOf(b.Block)
			if err != nil {
				return nil, s.view.Ledger().Damaged(err)
			}
			if b.pruned && s.couldHoldFact(b, st.Entries) {
				s.keep(b, retention.KeptShared, "one of its values has bytes that the vault's own records may need")
				continue
			}
			b.Table = st.Table
			sealed, targets = append(sealed, b), append(targets, b.Target)
		}
	}
	refusals, err := s.appraiser.Refusals(targets, s.view.Ledger().Genesis.Class)
	for i, refusal := range refusals {
		if b := sealed[i]; refusal == nil {
			free = append(free, b)
		} else {
			b.report.Rules = refusal.Rules
			s.keep(b, retention.KeptShared, refusal.Text)
		}
	}
	return free, err
}

// couldHoldFact reports whether a block has a value that a later fact may repeat; see [retain.CouldBeFact]. It cannot tell
// of a block that is evicted or damaged, except for the note of this disposal.
func (s *survey) couldHoldFact(b *surveyed, entries []block.Entry) bool {
	l := s.view.Ledger()
	return b.Block.Number != nil && b.Block.Class == l.Genesis.Class && slices.ContainsFunc(entries, func(e block.Entry) bool {
		ref, found, _ := l.Blocks.Lookup(b.Block.Class, e.ID)
		if e.ID == s.note || e.Size == 0 || !found || e.Size > retain.MaxFact {
			return e.ID == s.note || e.Size == 0
		}
		if start, _ := l.Blocks.ReadPart(ref, 0, len(retain.FactStart)); string(start) != retain.FactStart {
			return false
		}
		value, err := l.Blocks.Read(ref, e.ID)
		return err == nil && retain.CouldBeFact(value)
	})
}

func (s *survey) keep(b *surveyed, because retention.KeptBecause, text string) {
	b.report.Because, b.report.Text = because, text
	s.kept = append(s.kept, b.report)
}
