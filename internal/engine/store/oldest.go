package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
)

// OldestRelease is the oldest release that can use all of a store.
type OldestRelease struct {
	Release   string
	Because   []string // the features that this release introduced, with their vaults
	Unchecked []string // what may need a later release, and was not read
}

// use is a feature with the place that has it.
type use struct {
	*formatgate.Feature
	place string
}

// OldestRelease looks at every vault. One that cannot be read is reported as unchecked. signed says that a
// running node has a signed membership, which it saves only after a moment.
func (s *Store) OldestRelease(ctx context.Context, signed bool) (o OldestRelease, err error) {
	names, err := s.Vaults(ctx)
	if err != nil {
		return o, err
	}
	uses, err := s.ownFeatures(signed)
	if err != nil {
		return o, err
	}
	var doubts []use
	for _, name := range names {
		has, unsure, err := s.featuresOf(ctx, name)
		if ctx.Err() != nil {
			return o, ctx.Err()
		}
		place := fmt.Sprintf("vault %q", name)
		if err != nil {
			o.Unchecked = append(o.Unchecked, fmt.Sprintf("%s: %v", place, err))
		}
		if errors.Is(err, base.ErrUnsupported) {
			has = append(has, formatgate.LaterFormat)
		}
		for _, f := range has {
			uses = append(uses, use{f, place})
		}
		for _, f := range unsure {
			doubts = append(doubts, use{f, place})
		}
	}
	release, because := formatgate.Needs(distinct(uses))
	o.Release = string(release)
	for _, f := range because {
		if release != formatgate.V010 {
			o.Because = append(o.Because, fmt.Sprintf("%s (%s)", f.What, placesOf(f, uses)))
		}
	}
	for _, f := range distinct(doubts) {
		if release.Before(f.Since) {
			o.Unchecked = append(o.Unchecked, fmt.Sprintf("%s, which would need %s (%s)", f.What, f.Since, placesOf(f, doubts)))
		}
	}
	if s.opts.ReadOnly && s.InCluster() {
		o.Unchecked = append(o.Unchecked, "records that this node has not applied yet; ask a running node with --server")
	}
	return o, nil
}

func distinct(uses []use) (features []*formatgate.Feature) {
	for _, u := range uses {
		if !formatgate.Has(features, u.Feature) {
			features = append(features, u.Feature)
		}
	}
	return features
}

// placesOf names the first place that has a feature, and counts the others.
func placesOf(f *formatgate.Feature, uses []use) string {
	same := slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return u.Name != f.Name })
	if len(same) == 1 {
		return same[0].place
	}
	return fmt.Sprintf("%s and %d more", same[0].place, len(same)-1)
}

// ownFeatures returns what the store has outside its vaults.
func (s *Store) ownFeatures(signed bool) (uses []use, err error) {
	removed, err := s.dir.ReadDir(removedName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range removed {
		uses = append(uses, use{formatgate.Closed, fmt.Sprintf("the tombstone of %q", e.Name)})
	}
	saved, err := s.dir.Exists(vaultdir.ClusterName + "/" + MembershipFile)
	if signed || saved {
		uses = append(uses, use{formatgate.SignedMembership, "this node"})
	}
	return uses, err
}

// MembershipFile is in the folder of a cluster node once changes of the members are signed.
const MembershipFile = "membership.json"

func (s *Store) featuresOf(ctx context.Context, name string) (has, unsure []*formatgate.Feature, err error) {
	v := s.Opened(name)
	switch {
	case v != nil:
	case s.opts.ReadOnly: // one at a time, so that a store of many vaults fits into memory
		end, err := s.Claim(name)
		if err != nil {
			return nil, nil, err
		}
		defer end()
		if v, err = s.open(ctx, name); err != nil {
			return nil, nil, err
		}
		defer v.Close()
	case s.host.Share != nil: // only the cluster may open a replica
		return nil, nil, errors.New("this node does not serve it now")
	default:
		if v, err = s.Vault(ctx, name); err != nil {
			return nil, nil, err
		}
	}
	has, unsure, err = v.Features(s.InCluster())
	if warning := s.Unrecovered(name); warning != "" && err == nil {
		err = errors.New("it was not recovered after a crash, so its newest records were not read; start its server, and ask that")
	}
	return has, unsure, err
}
