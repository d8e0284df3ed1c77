package keybackup

import (
	"context"
	"encoding/json"
	"time"

	"graven/internal/engine/datakeys"
)

// ownerOf returns the zero value for a missing or damaged file.
func ownerOf(f file) (o datakeys.Owner) {
	if !f.intact || json.Unmarshal([]byte(f.line), &o) != nil {
		return datakeys.Owner{}
	}
	return o
}

func putOwner(f *file, o datakeys.Owner) error {
	text, err := json.Marshal(o)
	f.line, f.rest, f.intact = string(text), "", true
	return err
}

// admit settles what this round may do, before anything else is written.
func (s *saver) admit(ctx context.Context) error {
	now := s.v.Ledger().Host.Now().Round(0) // the wall clock also counts the time in which the machine was suspended
	q := datakeys.Request{Name: s.place.String(), Served: s.continuous, Watching: now.Before(s.watchedUntil)}
	s.watchedUntil = time.Time{}
	if err := s.place.Check(ctx); err != nil {
		return err
	}
	err := s.update(ctx, datakeys.OwnerFile, func(f *file) error { return s.claim(ctx, f, q) })
	if err != nil {
		return err
	}
	s.keys.TookOver(s.rights)
	if s.rights.Sole && s.continuous {
		s.watchedUntil = now.Add(2*s.every + patience)
	}
	return nil
}

func (s *saver) claim(ctx context.Context, f *file, q datakeys.Request) (err error) {
	o := ownerOf(*f)
	if !f.intact {
		if o.Position, q.Empty, err = s.lastWriter(ctx); err != nil {
			return err
		}
	}
	if s.rights, err = s.keys.Admit(&o, q); err != nil {
		return err
	}
	if !s.rights.Sole {
		st, err := s.read(ctx, datakeys.KeyBackupState)
		if err != nil {
			return err
		}
		if s.dropsRecoveryKey(stateOf(st)) {
			return datakeys.ErrProtection
		}
	}
	return putOwner(f, o)
}

// lastWriter returns all that a backup without an owner says about one.
func (s *saver) lastWriter(ctx context.Context) (_ datakeys.Position, empty bool, _ error) {
	_, exists, err := s.list(ctx)
	if err != nil {
		return datakeys.Position{}, false, err
	}
	f, err := s.read(ctx, datakeys.KeyBackupState)
	last := stateOf(f).Shreds
	return datakeys.Position{Size: last.Size, Root: last.Root}, !exists, err
}

func (s *saver) dropsRecoveryKey(st state) bool { return !s.wanted.includes(st.Recipients) }

// followOwner lets a node that does not write learn that its cluster has taken the backup over.
func (s *saver) followOwner(ctx context.Context) error {
	noted := s.noted()
	if !noted.Foreign && !noted.Shared {
		return nil
	}
	f, err := s.read(ctx, datakeys.OwnerFile)
	if err != nil {
		return err
	}
	rights, err := s.keys.Admit(new(ownerOf(f)), datakeys.Request{Name: noted.Name, Served: true})
	if err != nil {
		return err
	}
	return s.noteCopy(noted.ID, rights.Note)
}
