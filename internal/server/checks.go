package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
	"graven/internal/server/reads"
	"graven/internal/wire/maintenance"
)

const jsonLines = "application/jsonl"

// listVaults describes the vaults that the caller may audit. For the server's own token, that includes those that cannot
// be opened, so that no check or backup leaves one out in silence.
func (s *Server) listVaults(r *http.Request) (any, error) {
	ctx := context.WithValue(r.Context(), demandKey{}, demand{age: -1})
	current, err := s.requestedVaults(ctx, wantsComplete(r.Header), listWithin)
	if err != nil {
		return nil, err
	}
	names, partial := current.names, current.gap != nil
	if c := s.opts.Cluster; c != nil {
		h, err := c.Health()
		if err != nil {
			return nil, err
		}
		names = slices.AppendSeq(slices.Clone(names), maps.Keys(h.Vaults)) // with replicas that are being built
	}
	local, isLocal := s.store.(*store.Store)
	list := []maintenance.Vault{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		var v *vault.Vault
		d, err := s.desk(ctx, name)
		if err == nil {
			d.Public = false
			v, err = d.May(readLog, nil)
		}
		if err == nil {
			st := v.Status()
			how, _ := v.Reads()
			list = append(list, maintenance.Vault{
				Name: name, ID: v.ID().String(), Mirror: st.Mirror != "", Reads: how != "", LogBytes: st.LogBytes, BlockBytes: st.BlockBytes,
				LacksLedger: isLocal && !slices.Contains(names, name+reads.Suffix) && inspect.LacksLedger(ctx, local, v),
			})
		} else if callerOf(ctx).root {
			list = append(list, maintenance.Vault{Name: name})
		} else if errors.Is(err, base.ErrBusy) { // the caller may have a grant there
			partial = true
		}
	}
	answer := maintenance.VaultList{Vaults: list, Partial: partial, Elsewhere: current.otherRegions(callerOf(ctx))}
	for _, name := range vanishedVaults(s.store) {
		if _, err := s.desk(ctx, name); callerOf(ctx).root || errors.Is(err, errVanished) {
			answer.Lost = append(answer.Lost, name)
		}
	}
	if isLocal && callerOf(ctx).root { // a cluster gives a node a vanished vault again
		note, _ := recovery.ReadBackedUp(local.Host().Disk) // as in a local check, a note that cannot be read names none
		answer.Lost = slices.Compact(slices.Sorted(slices.Values(append(answer.Lost, recovery.LostVaults(local, note.Vaults, names)...))))
	}
	return answer, errors.Join(ctx.Err(), leaseOf(ctx).check())
}

// flagsOf reads query parameters that are true or false.
func flagsOf(q url.Values, flags map[string]*bool) error {
	for name, flag := range flags {
		if *flag = q.Get(name) == "true"; q.Has(name) && !*flag && q.Get(name) != "false" {
			return invalid("query parameter %s is %.40q; expected true or false", name, q.Get(name))
		}
	}
	return nil
}

// mayCheck admits the check of a vault. A read ledger belongs to the admins of its vault. The server's own token can also
// check a vault that cannot be opened, and a node that has no majority.
func (s *Server) mayCheck(ctx context.Context, name string) error {
	if callerOf(ctx).root {
		v, err := s.store.Vault(ctx, name)
		if s.Replicated() && errors.Is(err, base.ErrNoVault) { // the node may not have heard of it yet
			v, err = s.find(asRead(ctx), name)
		}
		if err == nil {
			return s.reach(ctx, v)
		}
		if _, can := s.store.(*store.Store); can && errors.Is(err, base.ErrDamaged) {
			return nil
		}
		return err
	}
	_, _, err := (&administration{ledgerService{s}}).desk(asRead(ctx), strings.TrimSuffix(name, reads.Suffix))
	return err
}

// staysBehind gives a replica a moment to get as fresh as the request demands, and reports whether it has failed to.
func (s *Server) staysBehind(ctx context.Context, name string) bool {
	if !s.Replicated() {
		return false
	}
	limited, cancel := context.WithTimeout(asRead(ctx), listWithin)
	defer cancel()
	_, err := s.find(limited, name)
	return err != nil
}

// beginCheck lets one check run at a time, because it reads as fast as the disk allows.
func (s *Server) beginCheck() (end func(), err error) {
	if !s.checking.TryLock() {
		return nil, fmt.Errorf("%w: this server is running another check; try again when it has ended", base.ErrBusy)
	}
	return s.checking.Unlock, nil
}

func (s *Server) postCheck(w http.ResponseWriter, r *http.Request) {
	s.streamEvents(w, r, jsonLines, func(ctx context.Context, e *progress) (last maintenance.Event, err error) {
		name := r.PathValue("vault")
		o := inspect.Options{CatchUp: func(v *vault.Vault) error {
			_, err := s.find(newest(ctx), v.Name())
			return err
		}}
		if err := s.mayCheck(ctx, name); err != nil {
			return last, err
		}
		if err := flagsOf(r.URL.Query(), map[string]*bool{"quick": &o.Quick, "resume": &o.Resume, "ledger": &o.Ledger}); err != nil {
			return last, err
		}
		behind := s.staysBehind(ctx, name)
		end, err := s.beginCheck()
		if err != nil {
			return last, err
		}
		defer end()
		o.Begin = func(vault string) { e.say(maintenance.Event{Begin: vault}) }
		o.Progress = func(done, total int64) {
			e.progress(maintenance.Event{Bytes: &maintenance.Progress{Done: done, Total: total}})
		}
		o.Stamps = func(done, total uint64) {
			e.progress(maintenance.Event{Stamps: &maintenance.Progress{Done: int64(done), Total: int64(total)}})
		}
		for _, result := range inspect.Run(ctx, servedVaults{s, e}, name, o) {
			if behind && result.Report != nil {
				result.Report.Notes = append(result.Report.Notes, notice.Of("this node has not caught up with its cluster, so only the records that it has were checked"))
			}
			last.Results = append(last.Results, maintenance.Result{Vault: result.Vault, Report: inspect.EncodeReport(result.Report), Error: lateError(result.Err)})
		}
		return last, ctx.Err()
	})
}

// servedVaults is the [inspect.Store] of a server. Its caller has decided who may see them.
type servedVaults struct {
	s *Server
	e *progress
}

func (c servedVaults) Vault(ctx context.Context, name string) (*vault.Vault, error) {
	v, err := c.s.store.Vault(ctx, name)
	if of, self := reads.Of(name); self && errors.Is(err, base.ErrNoVault) {
		if v, err := c.s.store.Vault(ctx, of); err == nil && reads.Known(v.View()) { // a node may not have heard of it yet
			return c.s.find(newest(ctx), name)
		}
	}
	return v, err
}

func (c servedVaults) Check(ctx context.Context, name string, o check.Options) (*check.Report, error) {
	v, err := c.s.store.Vault(ctx, name)
	if store, can := c.s.store.(*store.Store); can && errors.Is(err, base.ErrDamaged) {
		return check.Run(ctx, store, name, o)
	}
	if err != nil {
		return nil, err
	}
	report, err := check.Live(ctx, v, o, func(f base.Finding) { c.e.say(maintenance.Event{Finding: new(inspect.EncodeFinding(f))}) })
	if errors.Is(err, base.ErrClosed) {
		if _, why := c.s.store.Vault(ctx, name); errors.Is(why, base.ErrRemoved) {
			return nil, why
		}
	}
	return report, err
}

func (s *Server) postSnapshotCheck(w http.ResponseWriter, r *http.Request) {
	s.streamEvents(w, r, jsonLines, func(ctx context.Context, _ *progress) (last maintenance.Event, err error) {
		name := r.PathValue("vault")
		var o check.SnapshotOptions
		if err := s.mayCheck(ctx, name); err != nil {
			return last, err
		}
		if err := flagsOf(r.URL.Query(), map[string]*bool{"replay": &o.Replay}); err != nil {
			return last, err
		}
		number, err := strconv.ParseUint(r.PathValue("number"), 10, 64)
		if err != nil {
			return last, invalid("snapshot %.40q: expected its number", r.PathValue("number"))
		}
		v, err := s.find(asRead(ctx), name)
		if err != nil {
			return last, err
		}
		end, err := s.beginCheck()
		if err != nil {
			return last, err
		}
		defer end()
		if s.Replicated() {
			// Blocks whose seals a replica has only just applied would look missing. A vault that cannot publish is verified as it is.
			_ = v.Publish()
		}
		report, err := check.VerifySnapshot(ctx, v, number, o)
		if err != nil {
			return last, err
		}
		return maintenance.Event{Snapshot: inspect.EncodeSnapshot(report)}, nil
	})
}
