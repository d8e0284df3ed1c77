package faults

import (
	"bytes"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/client/audit"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/oversight/mirror"
	"graven/internal/oversight/witness"
	"graven/internal/server"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/wire/tlog"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func hostOn(disk fsx.Disk) base.Host {
	return base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader}
}

// operator runs a server at one address, from whatever disk he likes, and may edit its answers.
type operator struct {
	t          *testing.T
	url, token string
	disk       *fsx.Mem
	store      *store.Store
	vault      *vault.Vault
	handler    atomic.Pointer[server.Server]
	edits      atomic.Pointer[strings.Replacer]
}

func newOperator(t *testing.T) *operator {
	o := &operator{t: t, token: server.NewToken(), disk: fsx.NewMem()}
	o.store = must(store.Create(t.Context(), hostOn(o.disk), base.CreateOptions{}, base.Options{}, scrub.New))
	o.edits.Store(strings.NewReplacer())
	o.serve(o.stop())
	h := httptest.NewServer(o)
	t.Cleanup(func() { h.Close(); o.stop() })
	o.url = h.URL
	return o
}

func (o *operator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Header.Del("Accept-Encoding")
	a := httptest.NewRecorder()
	o.handler.Load().ServeHTTP(a, r)
	maps.Copy(w.Header(), a.Header())
	w.WriteHeader(a.Code)
	_, _ = o.edits.Load().WriteString(w, a.Body.String())
}

// stop returns a copy of the disk.
func (o *operator) stop() *fsx.Mem {
	must(0, o.store.Close())
	return o.disk.Clone()
}

func (o *operator) serve(disk *fsx.Mem) {
	o.stop()
	o.disk, o.store = disk, must(store.Open(o.t.Context(), hostOn(disk), base.Options{}, scrub.New))
	o.vault = must(o.store.Vault(o.t.Context(), "main"))
	o.handler.Store(must(server.New(o.store, server.Options{Token: o.token})))
}

func (o *operator) put(key, value string) {
	tx := &vault.Tx{Actor: "clerk 0"}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	must(o.vault.Commit(o.t.Context(), tx))
}

// submits makes him bring his newest checkpoint to a witness or a mirror.
func (o *operator) submits(to http.Handler, vkeys []string) func() error {
	h := httptest.NewServer(to)
	o.t.Cleanup(h.Close)
	return func() error {
		w, p := o.vault.View(), &tlog.Peer{URL: h.URL, HTTP: h.Client(), Keys: []proof.VKey{must(proof.ParseVKey(vkeys[0]))}}
		log := tlog.Log(func(path string) ([]byte, error) {
			file, _, err := prove.Resource(w, path)
			return []byte(o.edits.Load().Replace(string(file))), err
		})
		_, err := p.AddCheckpoint(o.t.Context(), w.Head(), w.Checkpoint(), func(old uint64) ([]merkle.Hash, error) {
			return merkle.ConsistencyProof(old, w.Size(), log.Hashes(w.Size()))
		})
		if errors.Is(err, tlog.ErrUnsigned) {
			_, err = p.AddEntries(o.t.Context(), w.Head(), log)
		}
		return err
	}
}

// watchers are a client, an auditor, a witness, a mirror with values, and a sync, none of which has seen
// anything yet. Each call is one more look.
func (o *operator) watchers() []func() error {
	ctx, vkey, dir := o.t.Context(), o.vault.VKeys()[0], o.t.TempDir()
	logs, source := []proof.PolicyLog{{Key: must(proof.ParseVKey(vkey))}}, &transport.Remote{URL: o.url, Vault: "main", Token: o.token}
	store := must(store.OpenForSync(ctx, hostOn(fsx.NewMem()), base.Options{}, scrub.New))
	o.t.Cleanup(func() { _ = store.Close() })
	c := must(client.New(client.Options{URL: o.url, Vault: "main", State: client.NoState, VKey: vkey, Token: o.token}))
	w := must(witness.Open(hostOn(fsx.NewMem()), witness.Options{Logs: logs, Name: "w"}))
	m := must(mirror.Open(hostOn(fsx.NewMem()), mirror.Options{Logs: logs, Name: "m", Store: store, Vaults: map[string]mirror.Vault{o.vault.Origin(): {Name: "mirrored", From: source}}}))
	return []func() error{
		func() error {
			_, err := c.Get(ctx, []byte("order"), record.Moment{})
			if err == nil {
				_, err = c.History(ctx, []byte("order"), record.Moment{})
			}
			return err
		},
		func() error {
			a := must(audit.Open(audit.Options{Dir: dir, URLs: []string{o.url + "/log/main"}, Logs: logs, Token: o.token, Values: audit.AllValues}))
			defer a.Close()
			return a.Once(ctx)
		},
		o.submits(w.Handler(), w.VKeys()),
		o.submits(m.Handler(), m.VKeys()),
		func() error {
			_, err := transport.Sync(ctx, source, delta.NewMirror(store, "synced", delta.Options{VKey: vkey}), transport.Options{})
			return err
		},
	}
}

// TestWhoSeesWhat is the table of that name in docs/reference/threat-model.md. Each fraud is shown to watchers
// who knew the honest log and to new ones; a cell is a part of what one says, or empty if he is content.
func TestWhoSeesWhat(t *testing.T) {
	tally.FromCI(t)
	type cells [5]string
	for name, c := range map[string]struct {
		fraud         func(o *operator, yesterday *fsx.Mem)
		before, fresh cells
	}{
		"honest": {fraud: func(o *operator, _ *fsx.Mem) { o.put("more", "true") }},
		"rolled back": {
			fraud:  (*operator).serve,
			before: cells{"failed verification", "rollback", "has cosigned size 10", "has cosigned size 10", "records that exist elsewhere are missing here"},
		},
		"forked": {
			fraud: func(o *operator, yesterday *fsx.Mem) {
				o.serve(yesterday)
				for range 3 {
					o.put("other", "history")
				}
			},
			before: cells{"two histories", "fork", "422", "422", "fork"},
		},
		"an old record is edited": {
			fraud:  func(o *operator, _ *fsx.Mem) { o.edits.Store(strings.NewReplacer("clerk 0", "clerk 1")) },
			before: cells{"failed verification", "altered"},
			fresh:  cells{"failed verification", "altered", "", "422", "damaged"},
		},
		"one bit of an old value is served otherwise": {
			fraud:  func(o *operator, _ *fsx.Mem) { o.edits.Store(strings.NewReplacer("pay 100", "pay 900")) },
			before: cells{"failed verification", "altered"},
			fresh:  cells{"failed verification", "altered", "", "503", "no artifact in the delta has the hash"},
		},
		"one bit of an old value is changed on the disk": {
			fraud: func(o *operator, _ *fsx.Mem) {
				const name = "blocks/open/main-00000000.blk"
				dir := fsx.NewDir(fsx.Under(o.disk, "vaults/main"), fsx.VaultRules())
				must(must(dir.Append(name, false)).WriteAt([]byte("pay 900"), int64(bytes.Index(must(dir.ReadFile(name, 1<<20)), []byte("pay 100")))))
			},
			before: cells{"data_loss", "lost"},
			fresh:  cells{"data_loss", "lost", "", "503", "damaged"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			look := func(who string, watchers []func() error, want cells) {
				for i, role := range (cells{"client", "auditor", "witness", "mirror", "sync"}) {
					if err := watchers[i](); (err == nil) != (want[i] == "") || err != nil && !strings.Contains(err.Error(), want[i]) {
						t.Errorf("%s %s: %v, wanted %q", who, role, err, want[i])
					}
				}
			}
			o := newOperator(t)
			o.put("order", "draft")
			o.put("order", "pay 100")
			yesterday := o.stop()
			o.serve(yesterday.Clone())
			o.put("later", "1")
			o.put("later", "2")
			old := o.watchers()
			look("at first the", old, cells{})
			c.fraud(o, yesterday)
			look("the old", old, c.before)
			look("a new", o.watchers(), c.fresh)
		})
	}
}
