package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/testkit/tally"
)

// begin lets a lab with a machine for each region found a vault in the first one.
// It waits until every node of that region has the vault, since CreateVault waits only for a majority.
func begin(t *testing.T, seed uint64, tune func(*Options, *base.Options), regions ...string) *lab {
	l := newLab(t, seed, regions...)
	l.tune = tune
	l.start()
	l.found("main", regions[0])
	for _, m := range l.all() {
		if m.member.Region == regions[0] {
			m.current("main")
		}
	}
	return l
}

// shows waits until a node shows that a key has a value, behind a barrier.
func (l *lab) shows(m *machine, key, value string) {
	l.t.Helper()
	l.until(fmt.Sprintf("reading %s at node %d", key, m.member.ID), func(ctx context.Context) error {
		p := m.now()
		if p == nil {
			return errors.New("it is off")
		}
		got, err := get(ctx, p.node.Load(), "main", key)
		if err == nil && got != value {
			l.t.Fatalf("node %d reads %q for %s, wanted %q", m.member.ID, got, key, value)
		}
		return err
	})
}

// equal closes all nodes, and wants their replicas to be whole and the same.
func (l *lab) equal() {
	l.t.Helper()
	l.put(l.node(0), "main", "the end", "now")
	for _, m := range l.all() {
		l.shows(m, "the end", "now")
	}
	l.stop()
	d := &diary{lab: l}
	for _, m := range l.all() {
		if err := errors.Join(d.whole(m.disk, "main"), sameTruth(truth(l.all()[0].disk, "main"), truth(m.disk, "main"))); err != nil {
			l.t.Errorf("node %d: %v", m.member.ID, err)
		}
	}
}

// TestTwoInstalls lets a node fall behind the log of the others, and again while it reads from them
// what it lacks.
func TestTwoInstalls(t *testing.T) {
	tally.FromCI(t)
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash ", crash), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 3, func(o *Options, _ *base.Options) { o.CutEntries = 10 }, "", "", "")
				late := l.machines[2]
				begins := func(m *machine) (at uint64) {
					if err := m.now().node.Load().loop.ask(func(h *groups.Host) error {
						for _, g := range h.Groups()[1:] {
							at = max(at, h.Status(g).Begin.Index)
						}
						return nil
					}); err != nil {
						t.Fatal(err)
					}
					return at
				}
				// write returns when nobody has the entries any more.
				write := func(what string, n int) {
					for i := range n {
						l.put(l.node(0), "main", fmt.Sprint(what, i), what)
					}
					end := l.node(0).shard(1).applied.Load() + l.node(0).shard(2).applied.Load() - 10
					l.until("cutting the log", func(context.Context) error {
						l.put(l.node(0), "main", fmt.Sprint(what, time.Now()), what)
						if min(begins(l.machines[0]), begins(l.machines[1])) < end {
							return errors.New("the vaults have not settled")
						}
						return nil
					})
				}
				l.stop(late)
				write("a", 30)
				l.net.keepFrom(3, true)
				l.start(late)
				l.until("the first install", func(context.Context) error {
					if begins(late) < 10 {
						return errors.New("it did not come")
					}
					return nil
				})
				first := begins(late)
				for id := groups.NodeID(1); id < 3; id++ {
					l.net.cut(id, 3)
					l.net.cut(3, id)
				}
				write("b", 30)
				l.net.heal()
				l.until("the second install", func(context.Context) error {
					if begins(late) <= first {
						return errors.New("it did not come")
					}
					return nil
				})
				if crash {
					late.crash(true)
					l.start(late)
				}
				l.net.keepFrom(3, false)
				for _, key := range []string{"a0", "a29", "b0", "b29"} {
					l.shows(late, key, key[:1])
				}
				if n := l.mended(); n > 0 {
					t.Errorf("%d replicas had to be made again", n)
				}
				l.equal()
			})
		})
	}
}

// TestBlackout takes the power from all nodes at once, again and again while there are writes:
// nothing that was acknowledged is lost.
func TestBlackout(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 4, nil, "", "", "")
		random := rand.New(rand.NewPCG(4, 4))
		written := map[string]bool{}
		for round := range 8 {
			dark := make(chan bool)
			go func() {
				time.Sleep(time.Duration(20+random.IntN(100)) * time.Millisecond)
				for _, m := range l.machines {
					m.crash(true)
				}
				close(dark)
			}()
			for i := 0; ; i++ {
				p := l.machines[i%3].now()
				if p == nil {
					break
				}
				key := fmt.Sprint(round, "-", i)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				v, err := p.node.Load().Vault(ctx, "main")
				if err == nil {
					tx := &vault.Tx{Actor: "lab", ID: key}
					tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
					_, err = v.Commit(ctx, tx)
				}
				cancel()
				if err == nil && !p.ended.Load() {
					written[key] = true
				} else if err != nil {
					time.Sleep(time.Millisecond) // or time would stand still
				}
			}
			<-dark
			l.start()
			for key := range written {
				l.shows(l.machines[round%3], key, key)
			}
		}
		if len(written) < 20 {
			t.Errorf("only %d writes were acknowledged", len(written))
		}
		l.equal()
	})
}

// TestRottenReplicas flips a bit of one value on one, two and all replicas. Nobody ever reads it
// wrong. As long as one replica has it whole all others get it back, and everything else stays.
func TestRottenReplicas(t *testing.T) {
	tally.FromCI(t)
	const secret = "what was written once"
	for rotten := 1; rotten <= 3; rotten++ {
		for _, scrub := range []bool{false, true} {
			t.Run(fmt.Sprint(rotten, " scrub ", scrub), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := begin(t, 5, func(_ *Options, v *base.Options) {
						if scrub {
							v.ScrubPeriod = scrubPeriod
						}
					}, "", "", "")
					l.put(l.node(0), "main", "other", "other")
					l.put(l.node(0), "main", "value", secret)
					time.Sleep(3 * time.Second) // it is settled everywhere
					for _, m := range l.machines[:rotten] {
						m.spoil(t, "blocks/open/main-00000000.blk", secret)
					}
					if scrub {
						time.Sleep(time.Minute + 3*scrubPeriod)
					}
					for range 3 {
						for _, m := range l.machines {
							ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
							got, err := get(ctx, m.now().node.Load(), "main", "value")
							cancel()
							if err == nil && got != secret || err == nil && rotten == 3 {
								t.Fatalf("node %d reads %q", m.member.ID, got)
							}
							if err != nil && rotten < 3 && !errors.Is(err, base.ErrBusy) {
								t.Errorf("node %d: %v", m.member.ID, err)
							}
						}
						time.Sleep(10 * time.Second)
					}
					for _, m := range l.machines {
						l.shows(m, "other", "other")
						if rotten < 3 {
							l.shows(m, "value", secret)
						}
						l.put(m.now().node.Load(), "main", fmt.Sprint("new", m.member.ID), "new")
					}
					if rotten < 3 && scrub {
						l.equal()
					} else {
						l.stop()
					}
				})
			})
		}
	}
}

// spoil flips a bit in the middle of a text that stands in a file of the vault main.
func (m *machine) spoil(t *testing.T, file, text string) {
	t.Helper()
	name := "vaults/main/" + file
	at := strings.Index(allFiles(m.disk, "vaults/main/blocks")[name], text)
	if at < 0 {
		t.Fatalf("node %d: %s does not hold %q", m.member.ID, name, text)
	}
	m.flipAt(name, int64(at+len(text)/2), 1)
}

// TestResidency lets clients try everything to get the bytes of a vault to a node of another
// region. No file there holds any of them.
func TestResidency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 6, nil, "eu", "eu", "eu", "us", "us", "us")
		l.found("far", "us")
		const marker = "THIS STAYS IN EUROPE"
		l.put(l.node(0), "main", "key", marker+" as a value")
		long := strings.Repeat(marker, 100_000)
		l.until("a long value", func(ctx context.Context) error {
			v, err := l.node(1).Vault(ctx, "main")
			if err != nil {
				return err
			}
			c, err := v.Stage(ctx, strings.NewReader(long))
			if err != nil {
				return err
			}
			tx := &vault.Tx{Actor: marker, ID: "long"}
			tx.Put([]byte(marker), c, vault.PutOptions{})
			_, err = v.Commit(ctx, tx)
			return err
		})
		v, err := l.node(0).Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		id := v.ID().String()
		founding, err := v.Founding()
		if err != nil {
			t.Fatal(err)
		}
		w := v.View()
		e, err := w.Get([]byte("key"))
		if err != nil {
			t.Fatal(err)
		}
		for i := 3; i < 6; i++ {
			n := l.node(i)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			if _, err := n.Vault(ctx, "main"); !errors.Is(err, base.ErrNoVault) {
				t.Errorf("node %d has the vault: %v", i+1, err)
			}
			if _, err := n.Barrier(ctx, "main"); !errors.Is(err, base.ErrNoVault) {
				t.Errorf("node %d has the vault: %v", i+1, err)
			}
			if err := n.CreateVault(ctx, base.CreateOptions{Vault: "main", Region: "us"}); !errors.Is(err, base.ErrVaultExists) {
				t.Errorf("node %d founds a vault of the same name: %v", i+1, err)
			}
			for _, ask := range []struct{ method, path, body string }{
				{"GET", "/vaults/" + id + "/lines?from=0", ""},
				{"GET", "/vaults/" + id + "/founding", ""},
				{"GET", "/vaults/" + id + "/ended?class=main&number=0", ""},
				{"GET", "/vaults/" + id + "/blocks/" + e.Value.Hex(), ""},
				{"POST", "/vaults/" + id + "/artifacts", e.Value.String() + "\n"},
				{"POST", "/vaults/" + id + "/commit", "{}\n"},
				{"GET", "/keys/" + id, ""},
				{"PUT", "/keys/" + id, "{}"},
			} {
				path, query, _ := strings.Cut(ask.path, "?")
				r, err := http.NewRequestWithContext(ctx, ask.method, "https://peer"+path+"?"+query, strings.NewReader(ask.body))
				if err != nil {
					t.Fatal(err)
				}
				resp, err := n.opts.Network.Client(1).Do(r)
				if err != nil {
					t.Fatal(err)
				}
				if err := readError(resp); resp.StatusCode < 300 || !errors.Is(err, base.ErrDenied) {
					t.Errorf("node %d: %s %s: %s, %v", i+1, ask.method, ask.path, resp.Status, err)
				}
			}
			cancel()
		}
		time.Sleep(10 * time.Second)
		l.stop()
		for i, m := range l.machines {
			found := false
			for name, text := range allFiles(m.disk, ".") {
				for _, stays := range []string{marker, founding.Keys.Log.SKey, founding.Keys.Cosigner.SKey} {
					if strings.Contains(text, stays) {
						if found = true; i >= 3 {
							t.Errorf("node %d: %s holds %.20q", i+1, name, stays)
						}
					}
				}
			}
			if !found && i < 3 {
				t.Errorf("node %d does not hold it: the search is worth nothing", i+1)
			}
		}
	})
}
