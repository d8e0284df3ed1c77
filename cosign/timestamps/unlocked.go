package timestamps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	"graven"
	"graven/record/stamping"
)

// Opener opens a vault, for reading or for writing, runs fn with it, and closes it.
type Opener func(readOnly bool, fn func(*graven.Vault) error) error

// StampUnlocked is [Stamper.Stamp] for a store that other processes write to. It reads the log and waits for the
// authorities with the vault open for reading, and takes the store's lock only to commit. Records that arrive meanwhile
// are left to the next stamp. It returns the report also with an error.
func StampUnlocked(ctx context.Context, open Opener, o Options) (*stamping.Report, error) {
	report := &stamping.Report{Stamps: []stamping.Stamp{}}
	var size uint64
	err := open(false, func(v *graven.Vault) error { // so that no token is requested that cannot be stored
		s := New(v, o)
		size = v.View().Size()
		_, err := s.ready(s.reader())
		return err
	})
	for conflicts, done := 0, false; err == nil && !done; {
		var p *pending
		err = open(true, func(v *graven.Vault) (err error) {
			p, err = New(v, o).prepare(ctx, size, report)
			return err
		})
		if err != nil || p == nil {
			break
		}
		err = open(false, func(v *graven.Vault) error { return New(v, o).finish(ctx, p, report) })
		if done = err == nil && p.made.To >= size; errors.Is(err, graven.ErrConflict) && conflicts < attempts {
			conflicts, err = conflicts+1, nil
		}
	}
	return report, err
}

// pending is an initial stamp that is not stored yet, with what it assumes of the vault.
type pending struct {
	made       *seal
	table      *sections
	head       uint64 // the record of the stamp before
	settings   stamping.Settings
	checkpoint []byte // at the stamp's end
}

// prepare gets the token for the next initial stamp. It returns nil if size records are stamped.
func (s *Stamper) prepare(ctx context.Context, size uint64, report *stamping.Report) (*pending, error) {
	r := s.reader()
	from, head, err := r.head()
	if err != nil || from >= size {
		return nil, err
	}
	if r.view.Size() < size {
		return nil, fmt.Errorf("%w: the vault had %d records, and now has %d", graven.ErrConflict, size, r.view.Size())
	}
	p := &pending{head: head}
	if p.settings, err = r.Settings(); err != nil {
		return nil, err
	}
	if len(p.settings.Authorities) == 0 {
		return nil, stamping.ErrNoAuthority
	}
	if p.made, p.table, err = s.askInitial(ctx, r, &p.settings, from, report); err != nil {
		return nil, err
	}
	end, err := r.view.HeadAt(p.made.To)
	p.checkpoint = end.Text()
	return p, err
}

// finish stores a stamp if the vault still has the same records and trusts the same authorities.
func (s *Stamper) finish(ctx context.Context, p *pending, report *stamping.Report) error {
	r := s.reader()
	settings, err := s.ready(r)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(settings, p.settings) {
		return fmt.Errorf("%w: the time-stamp settings changed while an authority was asked", graven.ErrConflict)
	}
	if end, err := r.view.HeadAt(p.made.To); err != nil || !bytes.Equal(end.Text(), p.checkpoint) {
		return errors.Join(fmt.Errorf("%w: the vault was replaced while an authority was asked", graven.ErrConflict), err)
	}
	return s.storeInitial(ctx, p.made, p.table, p.head, report)
}
