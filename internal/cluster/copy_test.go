package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// copies counts the replicas that have started from a snapshot.
func (l *lab) copies() int {
	return strings.Count(l.tail(1<<20), "has started from a verified snapshot")
}

// altered is a network whose answers pass through a function.
type altered struct {
	Network
	alter func(from groups.NodeID, path string, resp *http.Response)
}

func (a altered) Client(to groups.NodeID) *http.Client {
	next := a.Network.Client(to).Transport
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		resp, err := next.RoundTrip(r)
		if err == nil {
			a.alter(to, r.URL.Path, resp)
		}
		return resp, err
	})}
}

func flipLastByte(resp *http.Response) {
	b, _ := io.ReadAll(resp.Body)
	b[len(b)-1] ^= 1
	resp.Body = io.NopCloser(bytes.NewReader(b))
}

// A node that missed the vault's creation and all of its log gets records, encrypted values and manifests.
func TestNodeStartsFromASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 95, "", "", "")
		l.tune = func(o *Options, _ *base.Options) { o.Shards, o.CutEntries = 1, 5 }
		l.start()
		late := l.machines[2]
		l.stop(late)
		l.found("main", "")
		l.encrypting("none")
		l.secret(l.machines[0], "secret", "s", "someone")
		l.makeSnapshot(l.machines[0])
		for i := range 20 {
			l.put(l.node(0), "main", fmt.Sprint("key", i), fmt.Sprint("value", i))
			time.Sleep(time.Second)
		}
		l.start(late)
		l.shows(late, "secret", "s")
		l.put(l.node(0), "main", "more", "v")
		l.hasSnapshot(late, 1, false)
		if got, want := late.now().node.Load().shard(1).named("main").genesis, record.ID(l.replica(late).Ledger().Docs.Founder.Leaf); got != want || l.copies() != 1 {
			t.Errorf("%d copies, of genesis %v\n%s", l.copies(), got, l.tail(20))
		}
		l.equal()
	})
}

func TestCopyFallsBack(t *testing.T) {
	for name, c := range map[string]struct {
		alter  func(first bool, path string, resp *http.Response)
		copies int
	}{
		"to another peer": {func(first bool, path string, resp *http.Response) {
			if first && strings.HasSuffix(path, "/file") {
				flipLastByte(resp)
			}
		}, 1},
		"to replay if all copies are damaged": {func(_ bool, path string, resp *http.Response) {
			if strings.HasSuffix(path, "/file") {
				flipLastByte(resp)
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var first atomic.Uint64 // the peer that was asked first
				l := begin(t, 96, func(o *Options, _ *base.Options) {
					o.Shards, o.Network = 1, altered{o.Network, func(from groups.NodeID, path string, resp *http.Response) {
						if strings.HasSuffix(path, "/listing") {
							first.CompareAndSwap(0, uint64(from))
						}
						c.alter(first.Load() == uint64(from), path, resp)
					}}
				}, "", "", "")
				l.put(l.node(0), "main", "key", "value")
				m := l.others(l.leader())[0]
				l.rebuild(m)
				l.shows(m, "key", "value")
				if _, err := m.disk.Stat("vaults/.new-copy-main"); err == nil || l.copies() != c.copies {
					t.Errorf("%d copies, expected %d; the folder of the copy: %v\n%s", l.copies(), c.copies, err, l.tail(20))
				}
				l.equal()
			})
		})
	}
}

func TestRebuildDestroysRotatedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 97, oneShard, "", "", "")
		l.with(l.machines[0], "rotating", func(ctx context.Context, v *vault.Vault) error {
			_, err := v.Rotate(ctx)
			return err
		})
		m := l.others(l.leader())[0]
		l.rebuild(m)
		time.Sleep(2 * settleEvery)
		_, gone := m.disk.Stat("aside/main-1/" + vaultdir.LogKey)
		if _, err := m.disk.Stat("aside/main-1/checkpoint"); gone == nil || err != nil {
			t.Errorf("the retired replica has its signing key, or nothing: %v", errors.Join(gone, err))
		}
		l.equal()
	})
}
