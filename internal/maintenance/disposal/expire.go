package disposal

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

// S3 shows a version until it is hidden. A version that pruning is about to free is hidden first, as a lifecycle rule of
// S3 deletes it. Otherwise it would be listed without its bytes, and could become current again. One survey decides both,
// and a block stays if one of its versions could not be hidden.

// maxHidden is the number of versions from which a transaction takes no more keys.
const maxHidden = 2000

// hiding is the versions of one object that S3 is to show no more.
type hiding struct {
	key      []byte
	versions []*shownVersion // from the oldest to the newest
	since    uint64          // the newest record at which they were judged
	// marker hides the delete marker that is left after all of them, if a rule asks for that.
	marker *hiding
	// postponed is set in such a marker if the block of one of those versions has dropped out of the plan.
	postponed, done bool
}

// shownVersion is a version that S3 still shows, although it is due.
type shownVersion struct {
	retain.Version
	of       *hiding
	selected bool // the request covers its class or its block
}

func (h *hiding) add(v retain.Version, selected bool) {
	h.versions = append(h.versions, &shownVersion{v, h, selected})
}

// writtenBy returns the version of a record, or nil. h may be nil.
func (h *hiding) writtenBy(seq uint64) *shownVersion {
	if h == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(h.versions, seq, func(v *shownVersion, seq uint64) int { return cmp.Compare(v.Seq, seq) })
	if !found {
		return nil
	}
	return h.versions[i]
}

// addObjects finds the versions of objects that are due and that nothing keeps.
func (s *survey) addObjects(ctx context.Context) error {
	if !s.view.Policy().Prunes() || s.view.Policy().Closed() {
		return nil
	}
	bucket, err := s.isBucket()
	if err != nil || !bucket {
		return err
	}
	for object, err := range s.view.List(ledger.Query{Deleted: true}) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if bytes.HasPrefix(object.Key, []byte(retain.LanePrefix)) {
			continue
		}
		h, err := s.expired(slices.Clone(object.Key))
		if err != nil {
			return err
		}
		if len(h.versions) > 0 || h.marker != nil {
			s.objects = append(s.objects, h)
		}
	}
	return nil
}

// isBucket reports whether the vault shows a use of S3, which lists all keys however they were written. Other vaults are
// spared the key that hides each version.
func (s *survey) isBucket() (bool, error) {
	for _, space := range []byte{record.SpaceObject, record.SpaceHidden, record.SpaceTags} {
		for _, err := range s.view.In(space).List(ledger.Query{}) {
			return true, err
		}
	}
	rules, err := s.view.Facts().Fact(retain.LifecycleKey)
	return rules.Live, err
}

// shownAs returns the due version that a value belongs to, if S3 still shows it.
func (s *survey) shownAs(u retain.Use) *shownVersion {
	i, found := slices.BinarySearchFunc(s.objects, u.Op.Key, func(h *hiding, key []byte) int { return bytes.Compare(h.key, key) })
	if !found {
		return nil
	}
	return s.objects[i].writtenBy(u.Seq)
}

// expired judges the versions of one object.
func (s *survey) expired(key []byte) (*hiding, error) {
	h := &hiding{key: key}
	if _, once := s.view.Policy().WritesOnce(slices.Concat([]byte{record.SpaceUser}, key)); once {
		return h, nil
	}
	var shown []retain.Version
	for v, err := range s.view.Facts().(retain.Versions).Versions(key, s.view.Seq()) {
		if err != nil {
			return nil, err
		}
		if v.Hidden == 0 {
			shown = append(shown, v)
		}
	}
	if len(shown) == 0 {
		return h, nil
	}
	class := s.view.Ledger().Genesis.Class // a delete marker has that of the version before it
	for _, v := range slices.Backward(shown[1:]) {
		goes, own, err := s.goes(key, v, class)
		if err != nil {
			return nil, err
		}
		if class = own; goes {
			h.add(v, s.class == "" || s.class == class)
		}
	}
	if shown[0].Live || len(h.versions) < len(shown)-1 || s.class != "" {
		return h, nil
	}
	rules, err := s.appraiser.PruneRules(key, "")
	if err != nil {
		return nil, err
	}
	old, err := s.appraiser.Lapsed(key, shown[0].Seq)
	if old || slices.ContainsFunc(rules, func(r retention.PruneRule) bool { return r.Markers }) {
		h.marker = &hiding{key: key}
		h.marker.add(shown[0], true)
	}
	return h, err
}

// goes reports whether a version that is not current is pruned, and returns its class. A delete marker has the given one.
func (s *survey) goes(key []byte, v retain.Version, class string) (bool, string, error) {
	if !v.Live {
		due, err := s.appraiser.Due(key, v.Seq, class)
		return due, class, err
	}
	u, err := s.view.UseOf(ledger.Entry{Key: key, Seq: v.Seq})
	if err != nil {
		return false, class, err
	}
	standing, err := s.appraiser.Fate(u)
	if standing.Pruned {
		s.noteWithheld(standing.Rules)
	}
	return standing.Pruned && len(standing.Rules) == 0, standing.Class, err
}

// hideAll commits hidings that were judged at the record since.
func (d *run) hideAll(ctx context.Context, since uint64, all []*hiding) error {
	first, versions := 0, 0
	for i, h := range all {
		h.since = since
		versions += len(h.versions)
		if versions < maxHidden && i < len(all)-1 {
			continue
		}
		s := step[*hiding]{commit: func(some []*hiding) error { return d.hide(ctx, some) }, review: d.stillDue}
		if err := s.run(all[first : i+1]); err != nil {
			return err
		}
		first, versions = i+1, 0
	}
	return nil
}

// hideMarkers hides those of the planned delete markers that are now the only version of their key.
func (d *run) hideMarkers(ctx context.Context, planned []*hiding) error {
	if len(planned) == 0 {
		return nil
	}
	s, err := d.begin()
	if err != nil {
		return err
	}
	var alone []*hiding
	for _, h := range planned {
		due, err := s.confirms(h)
		if err != nil {
			return err
		}
		if due && !h.postponed {
			alone = append(alone, h)
		}
	}
	return d.hideAll(ctx, s.view.Seq(), alone)
}

// stillDue judges planned hidings on the newest view. An object drops out if a client is deleting its versions.
func (d *run) stillDue(planned []*hiding) (left []*hiding, err error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	for _, h := range planned {
		from, to := hiddenRange(h.key)
		busy, err := s.view.In(record.SpaceHidden).Changed(from, to, h.since)
		if err != nil {
			return nil, err
		}
		due, err := s.confirms(h)
		if err != nil {
			return nil, err
		}
		if due && !busy {
			h.since, left = s.view.Seq(), append(left, h)
		}
	}
	return left, nil
}

// confirms reports whether all versions of a hiding from an earlier survey can be hidden now.
func (s *survey) confirms(h *hiding) (bool, error) {
	now, err := s.expired(h.key)
	if err != nil {
		return false, err
	}
	if len(now.versions) == 0 {
		now = now.marker
	}
	return !slices.ContainsFunc(h.versions, func(v *shownVersion) bool { return now.writtenBy(v.Seq) == nil }), nil
}

// hiddenRange returns the bounds of the names that hide the versions of a key.
func hiddenRange(key []byte) (from, to []byte) {
	from = retain.HiddenKey(key, 1)
	return from, append(slices.Clone(from[:len(from)-1]), '9'+1)
}

// hide commits hidings that were judged together. It fails if a later record has hidden another version of these keys,
// which could make one of them current, or has changed what keeps them.
func (d *run) hide(ctx context.Context, hidings []*hiding) error {
	var versions []retention.Scope
	for _, h := range hidings {
		for _, v := range h.versions {
			versions = append(versions, retention.VersionScope(h.key, v.N))
		}
	}
	tx, since := &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}, hidings[0].since
	retentionadmin.RequireRules(tx, since, versions...)
	tx.In(record.SpaceSystem)
	tx.RequireUnchanged([]byte(retain.LifecycleKey), []byte(retain.LifecycleKey+"\x00"), since)
	tx.In(record.SpaceHidden)
	for _, h := range hidings {
		from, to := hiddenRange(h.key)
		tx.RequireUnchanged(from, to, since)
	}
	for _, version := range versions {
		tx.Put([]byte(version.Value), vault.Bytes(nil), vault.PutOptions{})
	}
	_, err := d.vault.Commit(ctx, tx)
	for _, h := range hidings {
		h.done = err == nil
	}
	return err
}
