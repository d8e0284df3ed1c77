package vaulttest

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// DecidedLog is the log of a cluster, as far as a vault sees it, without a cluster: what
// its leader hands over is decided at once, or lost, as the test wants it.
type DecidedLog struct {
	Groups []wal.Group
	Fate   func() (decided bool, err error) // of the next group; nil: decided
}

// Part is one replica's side of it.
type Part struct {
	Log    *DecidedLog
	All    []*Replica
	synced uint64
	known  int // groups up to the last that left a trace, when the vault was opened
	next   *wal.Group
	Live   []wal.Group // not forgotten
}

func CopyOf(g *wal.Group) wal.Group {
	c := *g
	c.Lines = bytes.Clone(g.Lines)
	c.Sections = slices.Clone(g.Sections)
	for i := range c.Sections {
		c.Sections[i].Bytes = bytes.Clone(c.Sections[i].Bytes)
	}
	return c
}

func (p *Part) Reserve(int) error { return nil }

func (p *Part) Append(g *wal.Group) error {
	c := CopyOf(g)
	p.next = &c
	return nil
}

func (p *Part) Sync() error {
	decided, err := true, error(nil)
	if p.Log.Fate != nil {
		decided, err = p.Log.Fate()
	}
	if decided {
		p.Log.Groups = append(p.Log.Groups, *p.next)
	}
	if err == nil {
		p.Live = append(p.Live, *p.next)
	}
	return err
}

func (p *Part) Secure() error { return nil }

func (p *Part) Read(fn func(wal.Group) error) (wal.Report, error) {
	r := wal.Report{Files: 1}
	for _, g := range p.Log.Groups[:p.known] {
		if g.First+uint64(g.Records) <= p.synced {
			continue
		}
		if r.Groups++; r.Groups == 1 {
			r.First = g.Height
		}
		r.Last = g.Height
		if err := fn(CopyOf(&g)); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (p *Part) Filed(traced func(*wal.Group) (bool, error)) error {
	p.known = 0
	for i, g := range p.Log.Groups {
		if g.First+uint64(g.Records) <= p.synced {
			continue
		}
		there, err := traced(&g)
		if err != nil {
			return err
		}
		if there {
			p.known = i + 1
		}
	}
	return nil
}

func (p *Part) Reset() error { return nil }

func (p *Part) Confirm() error { return nil }

func (p *Part) Clear() error { return nil }

func (p *Part) Oldest() uint64 {
	if len(p.Live) == 0 {
		return math.MaxUint64
	}
	return p.Live[0].First
}

func (p *Part) Forget(height uint64) {
	p.Live = slices.DeleteFunc(p.Live, func(g wal.Group) bool { return g.Height <= height })
}

func (p *Part) Pending() (int, int64) { return len(p.Live), 0 }

func (p *Part) Shrink() error { return nil }

func (p *Part) Close() error { return nil }

func (p *Part) Spread(b record.Block, open func() (fsx.File, error)) error {
	for _, r := range p.All {
		if r.Part == p {
			continue
		}
		f, err := open()
		if err != nil {
			return err
		}
		if _, err := r.Vault.Receive(b, f); err != nil {
			return err
		}
	}
	return nil
}

func (p *Part) Fetch(b record.Block) (fsx.File, error) {
	for _, r := range p.All {
		if f, err := r.Vault.OpenBlock(b); err == nil {
			return f, nil
		}
	}
	return nil, fmt.Errorf("no replica has block %v", b.ID)
}

func (p *Part) Damaged(err error) { p.All[0].T.Errorf("a replica is damaged: %v", err) }

func (p *Part) Heal(id record.ID) ([]byte, error) {
	for _, r := range p.All {
		if b, err := r.Vault.Artifacts([]record.ID{id}); err == nil {
			return b[0], nil
		}
	}
	return nil, fmt.Errorf("no replica has artifact %v", id)
}

func (p *Part) Forward(context.Context, []byte, []record.Block, func(record.Block) (fsx.File, error)) (uint64, error) {
	return 0, base.ErrNotLeader // the script writes at the leader
}

// Replica is one of several scripted vaults of one ledger.
type Replica struct {
	*Script
	Log  *DecidedLog
	Mem  *fsx.Mem
	Part *Part
}

func (r *Replica) Open() error {
	r.Mem.Record()
	r.Host = ScriptHost(r.Mem, 1)
	r.Host.Share = func(_ *record.Genesis, synced uint64) (base.Shared, error) {
		r.Part.synced, r.Part.Live = synced, nil
		return r.Part, nil
	}
	var err error
	if r.Store, err = Open(context.Background(), r.Host, ScriptOptions()); err != nil {
		return err
	}
	r.Vault, err = r.Store.Vault(context.Background(), "main")
	return err
}

// Replicas are n of them, of one new vault.
func Replicas(t testing.TB, n int) []*Replica {
	t.Helper()
	first := fsx.NewMem()
	NewScript(t, first, Small).Close()
	log := &DecidedLog{}
	list := make([]*Replica, n)
	for i := range list {
		r := &Replica{Script: &Script{T: t}, Log: log, Mem: first.Clone(), Part: &Part{Log: log, All: list}}
		if err := r.Open(); err != nil {
			t.Fatal(err)
		}
		list[i] = r
	}
	return list
}
