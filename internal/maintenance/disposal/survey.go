package disposal

import (
	"errors"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
	"graven/internal/storage/block"
)

// survey is some blocks of a vault at one moment, with what keeps each of them.
type survey struct {
	view      *ledger.View
	search    *ledger.Search // nil unless the survey is for a plan
	appraiser *retain.Appraiser
	classes   retain.Classes
	now       time.Time
	note      record.ID           // of the fact that the disposal will put
	class     string              // that the request selects, or empty
	blocks    []*surveyed         // that may hold a due value; in the end, in the order of the log
	byPlace   map[place]*surveyed // those, and others that were looked up
	kept      []*surveyed
	noteSize  uint64
	withheld  bool      // see [survey.noteWithheld]
	objects   []*hiding // in the order of their keys
	tally     *places.Tally
	assumed   map[encryption.KeyID]bool // as in [run]
	destroys  bool                      // the request names versions, so nothing else is due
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
	report  retention.BlockReport
	damage  error     // that keeps its survivors from moving
	gone    bool      // a record has disposed of it
	wanted  bool      // it is among the blocks of the survey
	met     uint64    // some record with one of its values
	value   record.ID // the only one of a block without a number
	outlook outlook
	next    int64 // an artifact at this offset or later is one that the log has not mentioned before
	// Some of its values: have not expired or are needed; have expired in a class that is not closed; are held.
	shared, open, held bool
	// selected is set if a value of the requested class is due. bound is the class of an expired value in clear text, if it
	// is not that of the block.
	selected bool
	bound    string
	judged   bool            // Due is known, for a block without a number
	readable bool            // some of its values are not shredded, so their copies stay readable
	pruned   []record.ID     // its values that go although their class is open, and are small enough to be facts
	places   places.Counts   // of the values that go with it, and are not shredded
	shown    []*shownVersion // that must be hidden before it goes

	extent    *block.Extent // nil for a sealed block until [survey.complete] has run
	footprint footprint
	survivors survivors
	moving    bool // the plan disposes of it despite them
	forced    bool // a value must go even if moving them does not pay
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
	s.destroys = len(d.request.Versions) > 0
	return s, nil
}

// mayMove reports whether the policy allows moves, or will when versions are destroyed.
func (s *survey) mayMove() bool { return s.destroys || s.view.Policy().Moves() }

// standingOf is [retain.Appraiser.Fate] for a report.
func (s *survey) standingOf(u retain.Use) (retain.Standing, error) {
	standing, err := s.appraiser.Fate(u)
	if s.destroys {
		standing.Expired, standing.Pruned = false, false
		return standing, err
	}
	if c := s.classes.Get(standing.Class); standing.Kind == retain.Row && u.Op.Enc == "" && standing.Class != u.Class && c != nil && c.Expires() {
		// A bound row in clear text is never freed, and the report must say so.
		standing.Expired = !standing.Running
	}
	return standing, err
}

// isDue reports whether a value puts its block into the report. The search for due values must know of each cause.
func isDue(s *retain.Standing) bool { return s.Shredded || s.Expired || s.Pruned || s.Destroyed }

// addValue adds one mention of a value to its block.
func (s *survey) addValue(b *surveyed, offset int64, u retain.Use) error {
	standing, err := s.standingOf(u)
	if err != nil {
		return err
	}
	if standing.Pruned && !standing.Shredded { // it needs no closed class
		standing.Expired = false
	}
	goesFromOpenClass := standing.Pruned || standing.Destroyed || standing.Expired && standing.Closed && u.Class == s.view.Ledger().Genesis.Class
	if goesFromOpenClass && !standing.Shredded && u.Op.Size <= retain.MaxFact && offset >= b.next {
		b.pruned = append(b.pruned, u.Op.Value)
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
	overdue := !standing.Deadline.IsZero() && !s.now.Before(standing.Deadline)
	b.forced = b.forced || s.destroys || overdue && !stays
	if err := s.foresee(b, u, &standing, stays); err != nil {
		return err
	}
	due := isDue(&standing)
	counts, err := s.countDue(b, offset, u, due)
	if err != nil {
		return err
	}
	b.selected = b.selected || counts && (s.class == "" || s.class == u.Class || s.class == standing.Class)
	if standing.Expired && !standing.Closed && u.Op.Enc == "" && standing.Class != u.Class && (b.bound == "" || standing.Class == s.class) {
		b.bound = standing.Class
	}
	if offset >= b.next {
		if b.next, b.To = offset+1, u.Seq; b.From == 0 {
			b.From = u.Seq
		}
		b.report.Values, b.report.Bytes = b.report.Values+1, b.report.Bytes+u.Op.Size
		s.extend(b, u.Op.Size)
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

// countDue counts a value by its first mention, and reports whether this mention is due. Bytes that are written again after
// their disposal get a block of their own, and the versions that were disposed of are no reason to report that.
func (s *survey) countDue(b *surveyed, offset int64, u retain.Use, due bool) (bool, error) {
	first := offset >= b.next
	if b.report.Number == nil {
		if u.Seq < b.Record {
			if by, err := s.view.Disposed(u); err != nil || by != nil {
				return false, err
			}
		}
		first = !b.judged
		b.judged = true
	}
	if first && due {
		b.report.Due++
	}
	return due, nil
}

// count notes what the disposal of a block would do to one of its values.
func (s *survey) count(b *surveyed, u retain.Use, standing *retain.Standing) error {
	b.readable = b.readable || !standing.Shredded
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
	if !standing.Free() || standing.Pruned || standing.Destroyed || retain.IsUsers(u.Op) {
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
