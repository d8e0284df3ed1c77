package timestamps

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"reflect"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/stamping"
)

// StampUnlocked is [Stamper.Stamp] for a store that other processes write to. open must open the vault for writing, run
// a function, and close the vault. It is closed while the authorities are asked, because even a reader keeps writers
// out. Records that arrive meanwhile are left to the next stamp. It returns the report also with an error.
func StampUnlocked(ctx context.Context, open func(func(*vault.Vault) error) error, o Options) (*stamping.Report, error) {
	report := &stamping.Report{Stamps: []stamping.Stamp{}}
	var size uint64 // of the log at the start
	for conflicts := 0; ; {
		var p *pending
		closed := New(nil, o)
		err := open(func(v *vault.Vault) (err error) {
			if size == 0 {
				size = v.View().Size()
			}
			s := New(v, o)
			closed.carriedCRLs = s.newestCRLs()
			p, err = s.prepare(ctx, size)
			return err
		})
		if err != nil || p == nil {
			return report, err
		}
		if err := closed.ask(ctx, &p.settings, p.made, p.table.root(crypto.SHA256), renewing{}, report); err != nil {
			return report, err
		}
		switch err := open(func(v *vault.Vault) error { return New(v, o).finish(ctx, p, report) }); {
		case errors.Is(err, base.ErrConflict) && conflicts < attempts:
			conflicts++
		case err != nil || p.made.To >= size:
			return report, err
		}
	}
}

// pending is an initial stamp that is not stored yet, with what it assumes of the vault.
type pending struct {
	made       *seal
	table      *sections
	head       uint64 // the record of the stamp before
	settings   stamping.Settings
	checkpoint []byte // at the stamp's end
}

// prepare builds the tree of the next initial stamp. It returns nil if size records are stamped, or all that there are.
func (s *Stamper) prepare(ctx context.Context, size uint64) (*pending, error) {
	r := s.reader()
	settings, err := s.ready(r)
	if err != nil {
		return nil, err
	}
	from, head, err := r.head()
	if err != nil || from >= min(size, r.view.Size()) {
		return nil, err
	}
	table, err := s.paginate(ctx, r.view, from)
	if err != nil {
		return nil, err
	}
	end, err := r.view.HeadAt(table.end())
	return &pending{initialSeal(from, table), table, head, settings, end.Text()}, err
}

// finish stores a stamp if the vault still has the same records and trusts the same authorities.
func (s *Stamper) finish(ctx context.Context, p *pending, report *stamping.Report) error {
	r := s.reader()
	settings, err := s.ready(r)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(settings, p.settings) {
		return fmt.Errorf("%w: the time-stamp settings changed while an authority was asked", base.ErrConflict)
	}
	if end, err := r.view.HeadAt(p.made.To); err != nil || !bytes.Equal(end.Text(), p.checkpoint) {
		return errors.Join(fmt.Errorf("%w: the vault was replaced while an authority was asked", base.ErrConflict), err)
	}
	return s.storeInitial(ctx, p.made, p.table, p.head, report)
}
