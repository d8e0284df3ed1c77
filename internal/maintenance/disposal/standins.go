package disposal

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/shellword"
)

// refuseStandIns requires that a version and its stand-ins (docs/format.md §37) are destroyed together. They have the
// same value, but in an encrypted class not the same bytes.
func (s *survey) refuseStandIns(named []retain.Use) error {
	var missing []string
	for _, u := range named {
		twins, err := s.twinsOf(u)
		if err != nil {
			return err
		}
		for _, v := range twins {
			twin, err := s.view.UseOf(ledger.Entry{Key: u.Op.Key, Seq: v.Seq})
			if err != nil {
				return err
			}
			erased, err := s.isErased(twin)
			if err != nil {
				return err
			}
			if !erased && !slices.ContainsFunc(named, func(o retain.Use) bool { return scopeOf(o) == scopeOf(twin) }) {
				missing = append(missing, "--version "+shellword.Quote(fmt.Sprintf("%s@%d", u.Op.Key, v.N)))
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fmt.Errorf("%w: a delete through S3 made the value current again, so several versions have it; add %s",
		base.ErrDenied, strings.Join(slices.Compact(missing), " "))
}

// twinsOf returns the version that u is or stands for, and all its stand-ins.
func (s *survey) twinsOf(u retain.Use) (twins []retain.Version, err error) {
	var waiting []retain.Version // stand-ins whose version is still to come
	for v, err := range s.view.Facts().(retain.Versions).Versions(u.Op.Key, s.view.Seq()) {
		if err != nil {
			return nil, err
		}
		if v.StandsIn() {
			waiting = append(waiting, v)
			continue
		}
		twins = nil
		waiting = slices.DeleteFunc(waiting, func(standIn retain.Version) bool {
			shownThen := v.Hidden == 0 || v.Hidden > standIn.Seq
			if shownThen {
				twins = append(twins, standIn)
			}
			return shownThen
		})
		if twins = append(twins, v); v.Live && slices.ContainsFunc(twins, func(t retain.Version) bool { return t.Seq == u.Seq }) {
			return twins, nil
		}
	}
	return nil, nil
}

// coversObject reports whether u is S3's current version, and a value that stays would be current without it.
func (p *destruction) coversObject(u retain.Use) (bool, error) {
	isCurrent := false
	for v, err := range p.view.Facts().(retain.Versions).Versions(u.Op.Key, p.view.Seq()) {
		switch {
		case err != nil:
			return false, err
		case v.Hidden != 0:
		case !isCurrent && v.Seq != u.Seq:
			return false, nil
		case !isCurrent:
			isCurrent = true
		case !slices.ContainsFunc(p.versions, func(o retain.Use) bool { return scopeOf(o) == retention.VersionScope(u.Op.Key, v.N) }):
			return v.Live, nil
		}
	}
	return false, nil
}
