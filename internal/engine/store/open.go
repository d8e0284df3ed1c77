package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
)

// open opens one vault in the mode that the store's lock allows.
func (s *Store) open(ctx context.Context, name string) (*vault.Vault, error) {
	dir := s.VaultDir(name)
	var first *vault.Vault // opened for writing and closed again; what it put right is told by the reader
	var lapse notice.Notice
	var err error
	if s.opts.ReadOnly && s.lock != nil {
		if first, lapse, err = s.recoverFirst(ctx, name, dir); err != nil {
			return nil, err
		}
	}
	mirror, err := vaultdir.ReadMirror(dir)
	if err != nil {
		return nil, err
	}
	if s.host.Share != nil && !s.opts.ReadOnly && mirror == "" {
		if err := s.endAlone(name); err != nil {
			return nil, err
		}
	}
	o, grows := s.opts, false
	if mirror != "" && !o.ReadOnly {
		if first, err = s.Following(name); err != nil {
			return nil, err
		}
		grows = first.Ledger().ReadOnly.Text == ""
		if view := first.ShownView(); grows && view != nil {
			return first.NewFront(view, nil), nil
		}
		o.ReadOnly = true
	}
	// Beside a writer an open block may be sealed, and its open file gone,
	// between the moments when its name and its record are read. Then the next
	// checkpoint knows of it.
	tries := 1
	if s.lock == nil {
		tries = 4
	}
	for {
		c := s.config(name)
		c.Options, c.Alone, c.Mirror, c.After, c.Lapse = o, s.lock != nil, mirror, first, lapse
		v, err := vault.Open(c)
		if err == nil && grows {
			v = first.NewFront(v.View(), v)
		}
		if err == nil {
			return v, nil
		}
		if tries--; tries == 0 || ctx.Err() != nil {
			if f := damage.FindingOf(err, true); s.lock == nil && tries == 0 && f.File != "" { // the writer may not know
				c.Damage.Add(damage.Source{By: "read"}, 0, f)
			}
			return nil, err
		}
	}
}

// endAlone recovers a vault that a cluster will decide for from the log of its own, if that
// holds what is not settled: it was alone before, or was catching up.
func (s *Store) endAlone(name string) error {
	if unsettled, err := vault.HasUnsettledWAL(s.config(name)); !unsettled {
		return err
	}
	v, err := s.openAlone(name)
	if err != nil {
		return err
	}
	return v.Close()
}

// config describes a vault of the store that no other process writes to.
func (s *Store) config(name string) vault.Config {
	return vault.Config{Name: name, Dir: s.VaultDir(name), Host: s.host, Options: s.opts, Task: s.task, Damage: s.Damage(name), Alone: true}
}

// recoverFirst lets a reader see what a crash left in the WAL: if no process
// holds the store and the vault was not closed cleanly, it is opened once for
// writing, which recovers it, and closed. It returns that vault, nil if there was none,
// and why it could not recover it.
func (s *Store) recoverFirst(ctx context.Context, name string, dir fsx.Dir) (first *vault.Vault, lapse notice.Notice, err error) {
	_, err = vaultdir.ReadVKey(dir, vaultdir.LogPub)
	if n, clean := vaultdir.ReadClean(dir); clean && vaultdir.CheckpointSize(dir) == n && err == nil {
		return nil, notice.Notice{}, nil
	}
	if err := s.lock.Close(); err != nil {
		return nil, notice.Notice{}, err
	}
	s.lock = nil
	o := s.opts
	o.ReadOnly = false
	host := s.host
	host.Close = nil // this store goes on
	rw, err := Open(ctx, host, o, s.task)
	if err == nil {
		if first, err = rw.Vault(ctx, name); err == nil {
			lapse = first.Ledger().ReadOnly
		}
		err = errors.Join(err, rw.Close())
	}
	// What keeps this process from writing does not keep it from reading what is published.
	if base.CannotWrite(err) {
		lapse, err = notice.Of("the vault was not closed cleanly and could not be recovered: "+strings.TrimPrefix(err.Error(), fmt.Sprintf("vault %q: ", name))), nil
	}
	s.noteUnrecovered(name, lapse.Text)
	// Also where it failed: a check that follows must know that nobody else writes.
	return first, lapse, errors.Join(err, s.shareLock())
}
