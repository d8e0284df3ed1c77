package retain

// With [MoveFeature], the tags that a version got after it was written are pruned with it (docs/format.md §52.4).

import "graven/internal/format/record"

func (a *Appraiser) prunesAsTags(op *record.Op) bool {
	return op.Kind == record.OpPut && op.Space == record.SpaceTags && moves(a.log)
}

func (a *Appraiser) mayPrune(op *record.Op) bool { return prunable(op) || a.prunesAsTags(op) }

// VersionOf returns the version with which a value is pruned. That is the value itself, unless it is later tags. For
// tags without a version, the Op is nil.
func (a *Appraiser) VersionOf(u Use) (Use, error) {
	switch {
	case !a.prunesAsTags(u.Op):
		return u, nil
	case a.scannedTags != nil:
		return a.scannedTags[string(u.Op.Key)], nil
	}
	return a.Tagged(u)
}

// pruned reports whether a rule prunes a value for which mayPrune is true.
func (a *Appraiser) pruned(u Use, class string) (bool, error) {
	if prunable(u.Op) {
		return a.Due(u.Op.Key, u.Seq, class)
	}
	version, err := a.VersionOf(u)
	if err != nil || version.Op == nil {
		return false, err
	}
	s, err := a.Fate(version)
	return s.Pruned && len(s.Rules) == 0, err
}

// scanTagged finds the versions of those values that are tags, in a log that cannot look them up.
func (a *Appraiser) scanTagged(uses []Use, defaultClass string) (versions []Use, err error) {
	wanted := map[string]bool{}
	for _, u := range uses {
		if a.prunesAsTags(u.Op) {
			wanted[string(u.Op.Key)] = true
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	a.scannedTags = map[string]Use{}
	for u, err := range Values(a.log, defaultClass, nil, 1, a.log.Next()-1) {
		if err != nil {
			return nil, err
		}
		if name := string(HiddenKey(u.Op.Key, u.Op.N)); KindOf(u.Op) == KeyVersion && wanted[name] {
			u.Op = new(*u.Op)
			a.scannedTags[name], versions = u, append(versions, u)
		}
	}
	return versions, nil
}
