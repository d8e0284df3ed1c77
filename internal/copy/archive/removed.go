package archive

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"graven/internal/copy/backupset"
)

// revoked replaces the note about a vault that was not removed. It fits no vault's id, and needs no right to delete.
var revoked = backupset.Removal{ID: "-"}

// NoteRemovals uploads a note for each archived vault that is not among present, and has a tombstone. A note about a
// present vault came from another copy of the store, and is revoked.
func (a *Archive) NoteRemovals(ctx context.Context, present []string, tombstone backupset.Tombstones) error {
	s := &Saved{objects: a.bucket, prefix: a.place.Prefix, forBackup: true}
	if err := s.readList(ctx); err != nil {
		return err
	}
	put := func(name string, r backupset.Removal) error {
		text := r.Text()
		_, err := a.bucket.Put(ctx, s.prefix+backupset.RemovalPrefix+name, bytes.NewReader(text), PutOptions{Size: int64(len(text))})
		return err
	}
	unnoted, seen := s.listed, ""
	for l, err := range a.bucket.List(ctx, s.prefix+backupset.RemovalPrefix) {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(l.Key, s.prefix+backupset.RemovalPrefix)
		if name == seen { // an earlier version
			continue
		}
		seen = name
		if known, _ := s.readRemoval(ctx, l.Object); known == nil || *known == revoked { // an unreadable note is written again
			continue
		}
		if unnoted = slices.DeleteFunc(unnoted, func(other string) bool { return other == name }); slices.Contains(present, name) {
			if err := put(name, revoked); err != nil {
				return err
			}
		}
	}
	return unnoted.EachRemoved(present, tombstone, put)
}

// Removal returns the note of a vault's removal, or nil. It also finds one that a delete marker hides.
func (s *Saved) Removal(ctx context.Context, name string) (*backupset.Removal, error) {
	key := s.prefix + backupset.RemovalPrefix + name
	for l, err := range s.objects.List(ctx, key) {
		if err != nil {
			return nil, err
		}
		if l.Key == key {
			return s.readRemoval(ctx, l.Object)
		}
	}
	return nil, nil
}

func (s *Saved) readRemoval(ctx context.Context, o Object) (*backupset.Removal, error) {
	body, _, err := s.objects.Get(ctx, o, 0, -1)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return backupset.ReadRemoval(body)
}
