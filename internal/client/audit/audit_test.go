package audit_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// TestHonest: all that a vault may do passes, for auditors that look after each step and for those that
// come at the end. (SQL and grants are in the commands of docs/prove/audit.md.)
func TestHonest(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	l, ctx := newLedger(t), t.Context()
	s := newSite(t, l)
	auditors := func() (all []audit.Options) {
		for _, depth := range depths {
			o := s.options(t, l.vkey, depth)
			o.Samples, o.Values = 3, audit.NewValues
			all = append(all, o)
		}
		return all
	}
	following, records, values := auditors(), uint64(0), uint64(0)
	for _, step := range []func(){
		func() { l.put("a", "b") },
		func() { l.put(append(numbered("wide/", 50), "a", "/", "..", "a//b/", "\xff\x00?%")...) },
		func() { must(l.vault.Rotate(ctx)) },
		func() { l.putBig(300 << 10) },
		func() {
			tx := &vault.Tx{}
			tx.Delete([]byte("a"), vault.DeleteOptions{})
			tx.Append(vault.Bytes(nil), "")
			must(l.vault.Commit(ctx, tx))
			policy, number := l.vault.Policy()
			policy.Classes = append(policy.Classes, "other")
			must(l.vault.SetPolicy(ctx, policy, number))
			must(l.vault.Snapshot(ctx))
		},
		func() {
			do(l.store.Close())
			do(os.RemoveAll(filepath.Join(l.dir, "vaults/main/wal")))
			do(os.Remove(filepath.Join(l.dir, "vaults/main/meta/host/clean")))
			store := must(local.Open(ctx, l.dir, base.Options{}))
			must(store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true}))
			l.serve(store)
		},
		func() { must(l.vault.Rotate(ctx)); must(l.vault.Rotate(ctx)); l.put("a") },
	} {
		step()
		s.show(l.Handler)
		for _, o := range following {
			records += passes(t, o).Records
		}
	}
	size := l.vault.View().Size()
	for _, o := range auditors() {
		o.Samples = 0
		values += passes(t, o).Values + passes(t, o).Values // the second time none is new
	}
	if epoch := l.vault.Status().Epoch; records != 2*size || values != 3*60 || epoch != 1 {
		t.Errorf("two auditors have checked %d records of %d, three %d values of 60; epoch %d", records, size, values, epoch)
	}
}

// TestFollow: a vault is written and changes its keys during the rounds; another one appears, and
// vanishes from the list and from the server.
func TestFollow(t *testing.T) {
	tally.FromCI(t)
	for _, depth := range depths {
		t.Run(string(depth), func(t *testing.T) {
			t.Parallel()
			l := newLedger(t)
			s := newSite(t, l)
			o := s.options(t, l.vkey, depth)
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			o.URLs, o.TrustFirstKey, o.Samples = []string{s.url}, true, 2
			o.Report = func(r audit.Report) {
				if r.Err == nil && strings.HasSuffix(r.URL, "/late") {
					stop()
				}
			}
			var writer sync.WaitGroup
			writer.Go(func() {
				for i := range 60 {
					if l.put(fmt.Sprint(i % 7)); i%6 == 0 {
						must(l.vault.Rotate(t.Context()))
					}
				}
				must(l.store.CreateVault(t.Context(), base.CreateOptions{Vault: "late"}))
			})
			a := must(audit.Open(o))
			err := errors.Join(a.Follow(ctx, time.Millisecond), a.Close())
			if writer.Wait(); err != nil || !errors.Is(ctx.Err(), context.Canceled) {
				t.Fatal(err, ctx.Err())
			}
			passes(t, o)
			must(l.store.Retire("late"))
			finds(t, o, audit.Rollback, "late")
		})
	}
}

// TestKeyAfterKey: a handover is out of date as soon as it is sent, many times in a row. That accuses
// nobody; one that stays out of date does.
func TestKeyAfterKey(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	l := newLedger(t)
	s := newSite(t, l)
	o := s.options(t, l.vkey, audit.Probe)
	passes(t, o)
	for _, changes := range []int64{7, 50} {
		must(l.vault.Rotate(t.Context()))
		var sent atomic.Int64
		s.show(editing(l, "/handover", func([]byte) {
			if sent.Add(1) <= changes {
				must(l.vault.Rotate(t.Context()))
			}
		}))
		if stops(t, o, audit.ErrAway); sent.Load() > 16 {
			t.Errorf("the log held one round for %d handovers", sent.Load())
		}
		s.show(l)
		passes(t, o)
	}

	must(l.vault.Rotate(t.Context()))
	stale := must(prove.Handover(l.vault.View()))
	must(l.vault.Rotate(t.Context()))
	s.show(except(l, "/handover", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(stale) }))
	finds(t, o, audit.Altered, "bad signature")
}

// behind is a node of a cluster that cannot catch up.
type behind struct{ server.Cluster }

func (behind) Name() string                         { return "a" }
func (behind) RegisterService(string, http.Handler) {}
func (behind) Incomplete() bool                     { return false }

func (behind) Barrier(context.Context, string) (*vault.Vault, error) { return nil, base.ErrBusy }

// TestAway: whichever request gets no answer, in whichever way, nobody is accused and nothing passes.
func TestAway(t *testing.T) {
	t.Parallel()
	l := newLedger(t)
	old, s := l.twin(), newSite(t, l)
	o := s.options(t, l.vkey, audit.Replay)
	o.Values = audit.AllValues
	passes(t, o)
	must(l.vault.Rotate(t.Context()))
	l.put(numbered("wide", 40)...)
	cut := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/proto")
		w.Header().Set("Content-Length", "1000")
	}
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for _, path := range []string{"/ProveConsistency", "/handover", "/checkpoint", "/tile/0", "/tile/entries", "/records/"} {
		for _, h := range []http.HandlerFunc{status(503), status(500), status(429), status(404), status(302), cut, hangUp} {
			s.show(except(l, path, h))
			stops(t, o, audit.ErrAway)
		}
	}
	s.show(must(server.New(old.store, server.Options{Token: token, Cluster: behind{}, MaxGrantAge: server.NoGrantAge})))
	stops(t, o, audit.ErrAway)
	s.show(except(l, "/tile/", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	hasty, stranger := o, o
	hasty.Stall, stranger.Token = 100*time.Millisecond, "nobody"
	stops(t, hasty, audit.ErrAway)
	stops(t, stranger, audit.ErrDenied)
	s.show(l)
	passes(t, o)
}

// TestOwed: to be busy does not rid a server of a sample.
func TestOwed(t *testing.T) {
	f := newForger("main")
	f.honest(500)
	asked := make(chan string, 100)
	s := newSite(t, except(f.handler(), "/records/", func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.Path
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	o := s.options(t, f.signer.VKey(), audit.Probe)
	o.Samples = 100
	stops(t, o, audit.ErrAway)
	stops(t, o, audit.ErrAway)
	if first, second := <-asked, <-asked; first != second {
		t.Errorf("%s, and then %s", first, second)
	}
}

// TestGoesOn: after a broken line from where it was, after damage to its own state from the beginning.
func TestGoesOn(t *testing.T) {
	f := newForger("main")
	f.honest(400)
	s := newSite(t, except(f.handler(), "entries/002", status(503)))
	o := s.options(t, f.signer.VKey(), audit.Replay)
	stops(t, o, audit.ErrAway)
	s.show(f.handler())
	if r := passes(t, o); r.Records != 802-512 {
		t.Errorf("%+v", r)
	}
	for _, name := range kept(o, "state/*") {
		b := must(os.ReadFile(name))
		b[len(b)/2] ^= 1
		do(errors.Join(os.Remove(name), os.WriteFile(name, b, 0o600)))
	}
	f.honest(40)
	s.show(f.handler())
	if r := passes(t, o); r.Records < 882 {
		t.Errorf("%+v", r)
	}
	do(os.Remove(kept(o, "checkpoint")[0]))
	if r, err := once(t, o); r.Result() != "error" {
		t.Errorf("without its checkpoint: %v", err)
	}
}

func TestKeys(t *testing.T) {
	f, impostor := newForger("main"), newForger("main")
	s := newSite(t, f.handler())
	o := s.options(t, impostor.signer.VKey(), audit.Probe)
	o.TrustFirstKey = true // which is not for logs whose key is given
	stops(t, o, audit.ErrKey)
	a := must(audit.Open(o))
	if err := errors.Join(a.Follow(t.Context(), time.Hour), a.Close()); !errors.Is(err, audit.ErrKey) {
		t.Errorf("following with a wrong key: %v", err)
	}
	o.Logs, o.TrustFirstKey = nil, false
	stops(t, o, audit.ErrOptions)
	o.Logs = append(logs(newForger("other").signer.VKey()), logs(f.signer.VKey())...)
	o.Logs[0].URL = o.URLs[0] // one trusted log in the place of another
	stops(t, o, audit.ErrKey)

	var said bytes.Buffer
	o.Logs, o.TrustFirstKey, o.Logger = nil, true, slog.New(slog.NewTextHandler(&said, nil))
	passes(t, o)
	if passes(t, o); strings.Count(said.String(), f.signer.VKey()) != 1 {
		t.Errorf("it said: %s", &said)
	}
	o.Logs = logs(impostor.signer.VKey())
	stops(t, o, audit.ErrKey)
	o.Logs = nil
	s.show(impostor.handler())
	finds(t, o, audit.Altered, "bad signature")
}

func TestKeepGoing(t *testing.T) {
	d := den{vaults: map[string]*forger{"main": newForger("main"), "good": newForger("good")}}
	d.vaults["main"].group(cheat{omit: true}, "a")
	s := newSite(t, d.handler())
	o := audit.Options{Dir: t.TempDir(), URLs: []string{s.url + "/log/main", s.url + "/log/good"}, TrustFirstKey: true, Workers: 1}
	for _, o.KeepGoing = range []bool{false, true} {
		if last, err := once(t, o); !errors.As(err, new(*audit.Finding)) || (last.Err == nil) != o.KeepGoing {
			t.Errorf("going on %v: %v; the last round: %+v", o.KeepGoing, err, last)
		}
	}
}

func newCosigner(name string, typ byte) *proof.Cosigner {
	return must(proof.NewCosigner(must(proof.GenerateKey(name, typ, rand.Reader)).SKey))
}

func TestQuorum(t *testing.T) {
	f, witness := newForger("main"), newCosigner("witness.example/w", proof.TypeCosignEd25519)
	s := newSite(t, f.handler())
	policy := must(proof.ParsePolicy(fmt.Appendf(nil, "log %s %s/log/main\nwitness w %s\nquorum w\n", f.signer.VKey(), s.url, witness.VKey())))
	o := audit.Options{Dir: t.TempDir(), Logs: policy.Logs(), Quorum: policy, Depth: audit.Probe}
	stops(t, o, audit.ErrAway)
	cosigned := must(witness.Cosign(f.note(), 1))
	f.honest(1)
	s.show(except(f.handler(), "/checkpoint", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(cosigned) }))
	if r := passes(t, o); r.Cosigned != 2 || r.Size != 4 {
		t.Errorf("%+v", r)
	}
	stops(t, o, audit.ErrAway) // the witness stays behind
}
