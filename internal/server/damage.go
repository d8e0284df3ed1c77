package server

import (
	"context"
	"sync"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/util/timex"
	"graven/internal/wire/ledgerpb"
)

// damageEvery is how soon a server logs damage that another process has recorded.
const damageEvery = 2 * time.Second

// WatchDamage makes the vaults log the damage that other processes record, even if nobody asks for their status. Call
// stop before the store is closed.
//
//safeguard:scrub
func (s *Server) WatchDamage() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for timex.Sleep(ctx, damageEvery) == nil {
			s.surveyDamage(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// surveyDamage collects the findings of the damaged vaults. Readiness reports what cannot be listed or opened.
func (s *Server) surveyDamage(ctx context.Context) {
	found := map[string][]string{}
	names, _ := s.store.Vaults(ctx)
	for _, name := range names {
		if v, err := s.vault(ctx, name, false); err == nil {
			for _, d := range v.Status().Damage {
				found[name] = append(found[name], d.String())
			}
		}
	}
	s.ready.damage.Store(&found)
}

// knownDamage returns the findings by vault, for GET /status. If the disk does not answer soon, the last result stands.
func (s *Server) knownDamage() map[string][]string {
	r := &s.ready
	select {
	case <-r.listing.Start(&r.work, time.Now().UnixNano(), func() { s.surveyDamage(context.Background()) }):
	case <-time.After(damageEvery):
	}
	if last := r.damage.Load(); last != nil {
		return *last
	}
	return nil
}

// damageOf describes a vault's damage to a caller that may read the log, which names all keys. Asking for the status is
// not recorded as a read, so the keys are left out where reads are recorded.
func damageOf(ctx context.Context, v *vault.Vault) (list []*ledgerpb.Damage) {
	recorded, _ := v.Reads()
	_, isLedger := reads.Of(v.Name())
	for _, d := range v.KnownDamage(ctx) {
		if recorded != "" || isLedger {
			d.Keys, d.MoreKeys = nil, d.MoreKeys+len(d.Keys)
		}
		m := &ledgerpb.Damage{File: d.File, Offset: d.Offset, What: d.What, FoundBy: d.By, Time: timeOf(d.Time), MoreKeys: uint64(d.MoreKeys)}
		for _, k := range d.Keys {
			m.Keys = append(m.Keys, &ledgerpb.DamagedKey{Space: uint32(k.Space), Key: k.Key, Seq: k.Seq})
		}
		list = append(list, m)
	}
	return list
}
