package disposal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
	"graven/internal/storage/block"
	"graven/record"
	"graven/record/encryption"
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
	kept      []*surveyed
	noteSize  uint64
	objects   []*hiding // in the order of their keys
	tally     *places.Tally
	assumed   map[encryption.KeyID]bool // as in [run]
	deletable map[int64]bool            // see deletableTables; nil unless a dry run assumes a shred
}

// place names a numbered block, the block of a chunked value by its list, or the copy of a small value.
type place struct {
	class  string
	number uint64
	list   record.ID
	value  record.ID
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
	clear    bool            // some of its values are not encrypted
	pruned   []record.ID     // its values that are free only by pruning, and small enough to be facts
	places   places.Counts   // of the values that go with it, and are not shredded
	shown    []*shownVersion // that must be hidden before it goes

	extent    *block.Extent // nil for a sealed block until [survey.complete] has run
	footprint footprint
	survivors survivors
	moving    bool // the plan disposes of it despite them
	foreseen  bool // a dry run counts the note of its shred among the values
}

// begin returns a survey without blocks.
func (d *run) begin() (*survey, error) {
	s := &survey{view: d.vault.View(), class: d.request.Class, byPlace: map[place]*surveyed{}}
	note, _ := retain.Note{Reason: d.request.Reason}.Encode() // the commit reports a bad reason
	s.note, s.noteSize, s.tally = record.IDOf(note), uint64(len(note)), places.NewTally(s.view)
	facts, err := s.view.Retention()
	if err != nil {
		return nil, err
	}
	reader, err := retain.NewReader(beforeSeal{s.view.Facts().(retain.VaultLog)}, facts.Classes)
	if err != nil {
		return nil, err
	}
	if d.request.DryRun {
		reader.AssumeStamp()
	}
	if s.now, err = reader.Now(d.vault.Clock().Trusted()); err != nil {
		return nil, err
	}
	s.assumed = map[encryption.KeyID]bool{}
	for _, id := range d.assumed {
		s.assumed[id] = true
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
	if len(d.assumed) > 0 {
		if s.deletable, err = deletableTables(s.view); err != nil {
			return nil, err
		}
	}
	if err := s.addObjects(ctx); err != nil {
		return nil, err
	}
	if err := s.addRecords(ctx, s.view, 0, classes); err != nil {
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
	if len(d.assumed) > 0 {
		return s, s.foreseeShred()
	}
	return s, nil
}

func (s *survey) at(p place) *surveyed {
	b := s.byPlace[p]
	if b == nil {
		b = &surveyed{report: retention.BlockReport{Class: p.class}}
		b.List, b.Value = p.list, p.value
		if p.list == (record.ID{}) && !b.OfCopy() {
			b.report.Number = &p.number
		}
		s.byPlace[p], s.blocks = b, append(s.blocks, b)
	}
	return b
}

// addRecords adds the blocks that a view has sealed after a record.
func (s *survey) addRecords(ctx context.Context, w *ledger.View, after uint64, classes map[string]bool) error {
	l := s.view.Ledger()
	for seq, err := range w.OfKind(record.KindBlock) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if seq <= after {
			continue
		}
		rec, _, err := l.RecordAt(seq)
		if err != nil {
			return err
		}
		sealed, is := rec.Body.(*record.Block)
		if !is || sealed.Class == record.ClassLog || classes != nil && !classes[sealed.Class] {
			continue
		}
		disposal, err := w.DisposalOf(sealed.ID)
		if err != nil {
			return err
		}
		p := place{class: sealed.Class}
		switch {
		case sealed.Number != nil:
			p.number = *sealed.Number
		case disposal.Seq != 0, block.IsSmallCopy(*sealed) && !w.Policy().Moves():
			continue
		default:
			st, err := l.Blocks.StubOf(*sealed)
			err = l.Damaged(err)
			switch {
			case errors.Is(err, base.ErrDamaged) && block.IsSmallCopy(*sealed): // the damage is on record
				continue
			case err != nil:
				return err
			case st.OfSmallCopy():
				p.value = st.Entries[len(st.Entries)-1].ID
			default:
				p.list = st.Entries[len(st.Entries)-1].ID
			}
		}
		b := s.at(p)
		b.Record, b.Block, b.gone, b.report.Block = seq, *sealed, disposal.Seq != 0, sealed.ID.String()
	}
	return nil
}

// blockOf returns the block that holds a value now, or nil, and the value's offset in a numbered block.
func (s *survey) blockOf(u retain.Use) (b *surveyed, offset int64, err error) {
	if u.Op.Chunks != nil {
		return s.byPlace[place{class: u.Class, list: *u.Op.Chunks}], 0, nil
	}
	l := s.view.Ledger()
	number, offset, err := l.Blocks.BlockOf(u.Class, u.Op.Value)
	if err != nil {
		return nil, 0, l.Damaged(err)
	}
	if b = s.at(place{class: u.Class, number: number}); !b.gone {
		return b, offset, nil
	}
	return s.byPlace[place{class: u.Class, value: u.Op.Value}], 0, nil
}

// standingOf is [retain.Appraiser.Fate] for a report.
func (s *survey) standingOf(u retain.Use) (retain.Standing, error) {
	standing, err := s.appraiser.Fate(u)
	if c := s.classes.Get(standing.Class); standing.Kind == retain.Row && u.Op.Enc == "" && standing.Class != u.Class && c != nil && c.Expires() {
		// A bound row in clear text is never freed, and the report must say so.
		standing.Expired = !slices.ContainsFunc(standing.Rules, func(r retention.Rule) bool { return r.Kind == retention.ByPeriod })
	}
	return standing, err
}

// isDue reports whether a value puts its block into the report. The precheck must know of each cause.
func isDue(s *retain.Standing) bool { return s.Shredded || s.Expired || s.Pruned }

// addValue adds one mention of a value to its block.
func (s *survey) addValue(u retain.Use) error {
	b, offset, err := s.blockOf(u)
	if b == nil {
		return err
	}
	standing, err := s.standingOf(u)
	if err != nil {
		return err
	}
	if standing.Pruned && !standing.Shredded { // it needs no closed class
		standing.Expired = false
		if u.Op.Size <= retain.MaxFact && offset >= b.next {
			b.pruned = append(b.pruned, u.Op.Value)
		}
	}
	if err := s.count(b, u, &standing); err != nil {
		return err
	}
	stays, err := s.stays(u, &standing)
	if err != nil {
		return err
	}
	if stays {
		b.survivors.add(u.Op.Value)
	}
	due := isDue(&standing)
	b.selected = b.selected || due && (s.class == "" || s.class == u.Class || s.class == standing.Class)
	if standing.Expired && u.Op.Enc == "" && standing.Class != u.Class && (b.bound == "" || standing.Class == s.class) {
		b.bound = standing.Class
	}
	if offset >= b.next {
		if b.next, b.To = offset+1, u.Seq; b.From == 0 {
			b.From = u.Seq
		}
		b.report.Values, b.report.Bytes = b.report.Values+1, b.report.Bytes+u.Op.Size
		s.extend(b, u.Op.Size)
		if due {
			b.report.Due++
		}
		if stays {
			b.survivors.weigh(u.Op.Size)
		}
	}
	b.report.Rules = retain.AppendBinding(b.report.Rules, standing.Rules, s.now)
	inUse := stays && standing.Free()
	b.shared = b.shared || !due || inUse
	b.held = b.held || due && len(standing.Rules) > 0
	b.open = b.open || standing.Expired && !standing.Closed && u.Op.Enc == ""
	b.shared = b.shared || !standing.Free() && !b.held && !b.open // its data key also has values that must be kept
	return nil
}

// count notes what the disposal of a block would do to one of its values.
func (s *survey) count(b *surveyed, u retain.Use, standing *retain.Standing) error {
	b.clear = b.clear || u.Op.Enc == ""
	if standing.Shredded || !standing.Free() {
		return nil
	}
	if !b.moving && (b.shared || b.held || b.open) { // the block stays, or [survey.recount] comes back to it
		return nil
	}
	if standing.Pruned {
		version, err := s.appraiser.VersionOf(u)
		if err != nil {
			return err
		}
		if v := s.shownAs(version); v != nil {
			b.shown = append(b.shown, v)
		}
	}
	return s.tally.AddTo(&b.places, u)
}

// stays reports whether a value must survive its block.
func (s *survey) stays(u retain.Use, standing *retain.Standing) (bool, error) {
	if !standing.Free() || standing.Pruned || retain.IsUsers(u.Op) {
		return !standing.Free(), nil
	}
	if table, _ := retain.TableOf(u.Op); s.deletable[table] && s.assumed[standing.DataKey] {
		return false, nil
	}
	e, err := s.view.In(u.Op.Space).Get(u.Op.Key)
	if errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return e.Live && e.Seq == u.Seq, err
}
