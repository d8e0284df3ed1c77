package archive

import (
	"bytes"
	"context"

	"graven/internal/service/backupset"
)

// NoteRemovals uploads a note for each archived vault that is not among present, and has a tombstone.
func (a *Archive) NoteRemovals(ctx context.Context, present []string, tombstone backupset.Tombstones) error {
	s := &Saved{objects: a.bucket, prefix: a.place.Prefix, forBackup: true}
	if err := s.readList(ctx); err != nil {
		return err
	}
	return s.listed.EachRemoved(present, tombstone, func(name string, r backupset.Removal) error {
		if known, _ := s.Removal(ctx, name); known != nil && *known == r { // an unreadable note is written again
			return nil
		}
		text := r.Text()
		_, err := a.bucket.Put(ctx, s.prefix+backupset.RemovalPrefix+name, bytes.NewReader(text), PutOptions{Size: int64(len(text))})
		return err
	})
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
