package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// filtered is a network on which a test fails some requests.
type filtered struct {
	Network
	pass func(to groups.NodeID, r *http.Request) bool
}

func (f filtered) Client(to groups.NodeID) *http.Client {
	next := f.Network.Client(to).Transport
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		if !f.pass(to, r) {
			return nil, errors.New("the test drops this request")
		}
		return next.RoundTrip(r)
	})}
}

// keyless tunes a lab so that the nodes for which lacks is true receive no data keys.
func keyless(lacks func(groups.NodeID) bool) func(*Options, *base.Options) {
	return func(o *Options, _ *base.Options) {
		self := o.Self.ID
		o.Shards, o.Network = 1, filtered{o.Network, func(to groups.NodeID, r *http.Request) bool {
			receiver := self
			if r.Method == http.MethodPut {
				receiver = to
			}
			return !strings.Contains(r.URL.Path, "/keyring/") || !lacks(receiver)
		}}
	}
}

func TestEncryptionAndErasureOnThreeNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 61, nil, "", "", "")
		l.encrypting("none")
		const plain, subject = "a plaintext to search for", "customer-4711"
		values := map[string]string{"large": strings.Repeat(plain, 15_000)}
		for i, m := range l.machines {
			key := fmt.Sprint("small", i)
			values[key] = plain + key
			first := l.secret(m, key, values[key], fmt.Sprint("customer-", i))
			other := l.machines[(i+1)%3]
			if again := l.secret(other, key, values[key], fmt.Sprint("customer-", i)); again.Seq != first.Seq {
				t.Errorf("a retry on another node gives record %d, expected %d", again.Seq, first.Seq)
			}
			_, err := putSecret(t.Context(), l.replica(other), key, "different", fmt.Sprint("customer-", i))
			if c, is := errors.AsType[*base.ConflictError](err); !is || c.ID != key || c.Seq != first.Seq {
				t.Errorf("another value with the id of record %d gives %v", first.Seq, err)
			}
		}
		maker := l.leader()
		values["last"] = plain
		l.secret(maker, "last", plain, subject)
		l.secret(l.others(maker)[0], "large", values["large"], subject) // it is staged, under a key of its own
		id, err := encryption.ParseKeyID(l.dataKey(maker, "last"))
		l.must(err)
		dataKey, err := keyringOf(l.replica(maker)).Key(id)
		l.must(err)
		_, err = retentiontest.CopyKeyring(t.Context(), l.replica(maker), fsx.NewMem(), "usb")
		l.must(err)
		maker.crash(true)
		rest := l.others(maker)
		for key, value := range values {
			l.shows(rest[0], key, value)
			l.shows(rest[1], key, value)
		}

		report := l.shred(rest[1], subject)
		if got := pending(report, "has not confirmed"); len(report.Shredded) != 2 || len(got) != 1 || !strings.Contains(got[0], maker.member.Name) {
			t.Fatalf("with %s down the report is %+v", maker.member.Name, report)
		}
		if len(maker.keyLines(id.String())) != 1 {
			t.Fatal("the search does not find the key on the node that is down")
		}
		l.start(maker)
		for _, m := range l.machines {
			l.erased(m, "last", report.Shredded[0].Seq)
			l.erased(m, "large", report.Shredded[0].Seq)
			l.shows(m, "small1", values["small1"])
		}
		if again := l.shred(rest[0], subject); len(pending(again, "has not confirmed")) != 0 || len(pending(again, "backup usb")) != 1 {
			t.Errorf("with all nodes up, and a backup on one, these are pending: %q", again.Pending)
		}
		l.sameKeyrings(l.machines...)
		l.equal()
		for _, m := range l.machines {
			if files := m.filesWith(id.Name()); !strings.Contains(fmt.Sprint(files), "cluster/log/") {
				t.Errorf("node %d: the search does not reach the Raft log, only %q", m.member.ID, files)
			}
			for _, text := range []string{plain, "customer-", string(dataKey.Secret[:]), hex.EncodeToString(dataKey.Secret[:])} {
				if files := m.filesWith(text); len(files) > 0 {
					t.Errorf("node %d has %q in %q", m.member.ID, text, files)
				}
			}
			for _, k := range report.Shredded {
				if files := m.keyLines(k.DataKey); len(files) > 0 {
					t.Errorf("node %d still has the key %s in %q", m.member.ID, k.DataKey, files)
				}
			}
		}
	})
}

func TestKeysReachAMajorityFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		l := begin(t, 62, keyless(func(groups.NodeID) bool { return cut.Load() }), "", "", "")
		l.encrypting("none")
		v := l.replica(l.leader())
		size := v.View().Size()
		cut.Store(true)
		var err error
		for i := 0; err == nil; i++ { // until the keys in memory are used up
			size = v.View().Size()
			if _, err = putSecret(t.Context(), v, fmt.Sprint(i), "v", fmt.Sprint(i)); i > 4 {
				t.Fatal("values are written with keys that only one node has")
			}
		}
		if !errors.Is(err, base.ErrBusy) || v.View().Size() != size {
			t.Errorf("the error is %v, and the log grew from %d to %d", err, size, v.View().Size())
		}
		cut.Store(false)
		l.secret(l.machines[0], "key", "v", "someone")
		l.stop()
	})
}

// A node that was away gets the keys for a read, and the rest by the exchange. Nothing leaves the region.
func TestKeysAreFetchedAndExchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 63, func(o *Options, _ *base.Options) { o.Shards, o.CutEntries = 1, 5 }, "eu", "eu", "eu", "us")
		eu := l.machines[:3]
		l.with(eu[0], "setting a class", func(ctx context.Context, v *vault.Vault) error { return setClass(ctx, v, "people", "none") })
		l.stop(eu[2])
		for i := range 8 {
			l.secret(eu[i%2], fmt.Sprint(i), "v", fmt.Sprint(i))
		}
		report := l.shred(eu[0], "3")
		time.Sleep(2 * settleEvery)
		for i := range 6 { // the log is cut, so the node catches up from a replica
			l.put(l.node(0), "main", fmt.Sprint("plain", i), "v")
		}
		l.start(eu[2])
		got, err := read(l.replica(eu[2]).View(), "7")
		if err != nil || got != "v" {
			t.Errorf("the node that was away reads %q, %v", got, err)
		}
		l.sameKeyrings(eu...)
		l.erased(eu[2], "3", report.Shredded[0].Seq)
		if files := eu[2].keyLines(report.Shredded[0].DataKey); len(files) > 0 {
			t.Errorf("it got a shredded key, in %q", files)
		}

		v := l.replica(eu[0])
		batches, err := keyringOf(v).Batches()
		l.must(err)
		if _, err := (&elder{node: l.node(3), peer: 1, vault: v.ID()}).batch(t.Context(), batches[0]); !errors.Is(err, base.ErrDenied) {
			t.Errorf("a node of another region asks for keys: %v", err)
		}
		if files := l.machines[3].filesWith("graven-keyring"); len(files) > 0 {
			t.Errorf("the other region has %q", files)
		}
		l.stop()
	})
}

// A replica that has lost a batch gets it from one that has not applied a shred yet.
func TestLaggingNodeBringsNoKeyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 64, oneShard, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		lagging := l.others(leader)[0]
		l.secret(leader, "key", "v", "someone")
		l.sameKeyrings(l.machines...)
		end := busy(lagging.now().node.Load(), 1)
		report := l.shred(leader, "someone")
		id := report.Shredded[0].DataKey
		if got := pending(report, "has not confirmed"); len(got) != 1 || len(lagging.keyLines(id)) != 1 {
			t.Fatalf("the lagging node is not pending: %q", report.Pending)
		}
		v := l.replica(leader)
		l.must(keyringOf(v).Dir.Discard(id[:2] + "/" + id[:30] + ".keys"))
		_, err := (&elder{node: leader.now().node.Load(), peer: lagging.member.ID, vault: v.ID()}).pullKeys(t.Context(), v)
		l.must(err)
		if len(leader.filesWith(id+" shredded")) != 1 || len(leader.keyLines(id)) != 0 {
			t.Errorf("the key is back in %q, or its batch is not", leader.keyLines(id))
		}
		end()
		l.stop()
	})
}

func TestRebuiltReplicaKeepsItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		l := begin(t, 65, keyless(func(id groups.NodeID) bool { return id == 3 || cut.Load() }), "", "", "")
		l.with(l.machines[0], "setting a class", func(ctx context.Context, v *vault.Vault) error { return setClass(ctx, v, "people", "none") })
		l.secret(l.machines[0], "key", "v", "someone")
		m := l.machines[1]
		old := l.replica(m)
		_, err := retentiontest.CopyKeyring(t.Context(), old, fsx.NewMem(), "usb")
		l.must(err)
		cut.Store(true) // its own folder is the only source
		l.rebuild(m)
		_, err = read(l.replica(m).View(), "key")
		l.must(err)
		if _, err := keyringOf(old).Fresh(t.Context()); !errors.Is(err, base.ErrClosed) {
			t.Errorf("the keyring of the old replica still makes keys: %v", err)
		}
		report := l.shred(m, "someone")
		if files := m.keyLines(report.Shredded[0].DataKey); len(files) > 0 || len(allFiles(m.disk, "aside")) == 0 || len(m.filesWith("graven-master-key")) != 1 {
			t.Errorf("the key is still in %q, and master keys are in %q", files, m.filesWith("graven-master-key"))
		}
		if len(pending(report, "backup usb")) != 1 || len(pending(report, "aside")) != 0 {
			t.Errorf("pending are %q", report.Pending)
		}
		l.stop()
	})
}

func TestMembersChangeOnlyWithTheKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lacking atomic.Uint64
		lacking.Store(3)
		l := begin(t, 66, keyless(func(id groups.NodeID) bool { return uint64(id) == lacking.Load() }), "", "", "")
		l.leadAll()
		first, leaving := l.machines[0], l.machines[1]
		l.with(first, "setting a class", func(ctx context.Context, v *vault.Vault) error { return setClass(ctx, v, "people", "none") })
		l.secret(leaving, "key", "v", "someone")
		if err := l.remove(0, 1, 8*time.Second); !errors.Is(err, base.ErrBusy) {
			t.Fatalf("one of the two nodes with a key is removed: %v", err)
		}
		lacking.Store(0)
		l.until("leaving", func(context.Context) error { return l.node(0).counts(leaving.member.ID) })
		id := l.dataKey(first, "key")
		if len(l.machines[2].keyLines(id)) != 1 {
			t.Error("the remaining majority lacks the key")
		}
		l.stop(leaving)
		leaving.removed = true
		late := l.join("")
		l.until("a vote", func(context.Context) error {
			if members, err := l.node(0).shard(1).members(); err != nil || len(members.Voters) != 3 {
				return errNotHere
			}
			return nil
		})
		if len(late.keyLines(id)) != 1 {
			t.Error("the new node votes without the key")
		}

		const former = "node:node2:2"
		if report := l.shred(first, "someone"); len(pending(report, "graven keyring forget "+former)) != 1 {
			t.Errorf("the removed node is not pending: %q", report.Pending)
		}
		l.must(l.replica(first).Keyring().ForgetBackup(former))
		if report := l.shred(late, "someone"); len(pending(report, "node2")) != 0 {
			t.Errorf("it is still pending: %q", report.Pending)
		}
		l.stop()
	})
}

// A vault brings its keyring into a cluster, keeps it in another shard, and has it when the cluster ends.
func TestKeyringFromTakeInToRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 67, "", "", "")
		hostOf := func(m *machine) base.Host {
			return base.Host{Disk: m.disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{byte(m.member.ID), 67}), Owner: "a test"}
		}
		s, err := store.Create(t.Context(), hostOf(l.machines[0]), base.CreateOptions{}, base.Options{}, scrub.New)
		l.must(err)
		v, err := s.Vault(t.Context(), "main")
		l.must(err)
		l.must(setClass(t.Context(), v, "people", "none"))
		_, err = putSecret(t.Context(), v, "old", "from before", "someone")
		l.must(errors.Join(err, s.Close()))
		l.start()
		l.put(l.node(0), "main", "plain", "v")
		l.machines[0].crash(true) // before the first exchange
		l.shows(l.machines[1], "old", "from before")
		l.shows(l.machines[2], "old", "from before")
		l.start(l.machines[0])
		l.move(2)
		l.secret(l.machines[2], "new", "after the move", "someone else")
		l.sameKeyrings(l.machines...)
		l.stop()

		host := hostOf(l.machines[1])
		remains, err := Recover(t.Context(), host, base.Options{})
		l.must(errors.Join(err, remains[0].Err))
		s, err = store.Open(t.Context(), host, base.Options{}, scrub.New)
		l.must(err)
		defer s.Close()
		_, err = s.Adopt(t.Context(), "main", vault.AdoptOptions{NothingNewer: true})
		l.must(err)
		v, err = s.Vault(t.Context(), "main")
		l.must(err)
		if got, err := read(v.View(), "new"); err != nil || got != "after the move" {
			t.Errorf("the recovered vault reads %q, %v", got, err)
		}
		_, err = retentionadmin.New(v).ConfirmHolds(t.Context(), officer)
		l.must(err)
		report, err := retentionadmin.New(v).Shred(t.Context(), retention.ShredRequest{DataSubject: "someone", Change: officer})
		l.must(err)
		if got := pending(report, "has left the cluster"); len(got) != 2 || len(pending(report, "node2")) != 0 {
			t.Errorf("pending are %q, expected the two lost nodes", report.Pending)
		}
	})
}

// A follower that has not applied a hold or a shred yet gets the leader's refusal, and acts on it as the leader would.
func TestRefusalsCrossTheMesh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 68, oneShard, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		follower := l.others(leader)[0]
		l.secret(follower, "first", "v", "someone")
		v := l.replica(follower)
		lag := func() { time.AfterFunc(5*time.Second, busy(follower.now().node.Load(), 1)) }

		lag()
		l.shred(leader, "someone")
		_, err := putSecret(t.Context(), v, "second", "with a new key", "someone")
		l.must(err)
		l.shows(leader, "second", "with a new key")

		lag()
		_, err = retentionadmin.New(l.replica(leader)).PlaceHold(t.Context(), "case-17", retention.Scope{Kind: retention.OfPrefix, Value: "sec"}, officer)
		l.must(err)
		report, err := retentionadmin.New(v).Shred(t.Context(), retention.ShredRequest{DataSubject: "someone", Change: officer})
		if !errors.Is(err, base.ErrDenied) || !errors.Is(err, retention.ErrRetained) || !strings.Contains(err.Error(), "case-17") || len(report.Blocked) != 1 {
			t.Errorf("a shred under a hold gives %v and %+v", err, report)
		}
		_, err = retentionadmin.New(v).SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance}, officer)
		if !errors.Is(err, base.ErrDenied) || !errors.As(err, new(*retain.Breach)) {
			t.Errorf("weakening a class gives %v", err)
		}
		l.equal()
	})
}

// Facts, which must begin a group, race with other writes on all nodes while the leader changes.
func TestFactsAcrossAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 69, oneShard, "", "", "")
		l.encrypting("none")
		var writers sync.WaitGroup
		insist := func(m *machine, times int, do func(ctx context.Context, v *vault.Vault, name string) error) {
			v := l.replica(m)
			writers.Go(func() {
				for i := range times {
					name := fmt.Sprintf("n%d-%d", m.member.ID, i)
					if err := l.insist(time.Minute, func(ctx context.Context) error { return do(ctx, v, name) }); err != nil {
						t.Error(name, err)
					}
				}
			})
		}
		for _, m := range l.machines {
			insist(m, 4, func(ctx context.Context, v *vault.Vault, name string) error { return setClass(ctx, v, name, "1y") })
			insist(m, 8, func(ctx context.Context, v *vault.Vault, name string) error {
				_, err := putSecret(ctx, v, name, name, name)
				return err
			})
		}
		time.Sleep(10 * time.Millisecond)
		l.give(1, l.others(l.leader())[0].member.ID)
		writers.Wait()
		for _, m := range l.machines {
			l.shows(m, "n2-7", "n2-7")
			if o, err := retentionadmin.New(l.replica(m)).Overview(t.Context()); err != nil || len(o.Classes) != 13 {
				t.Errorf("node %d: %+v, %v", m.member.ID, o, err)
			}
		}
		l.equal()
	})
}

func TestKeyringIsRepairedFromPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 70, oneShard, "", "", "")
		l.encrypting("none")
		m := l.machines[2]
		l.secret(l.machines[0], "key", "v", "someone")
		l.secret(l.machines[0], "other", "v", "someone else")
		l.sameKeyrings(l.machines...)
		id, ring := l.dataKey(m, "key"), keyringOf(l.replica(m)).Dir
		l.must(ring.Replace(id[:2]+"/"+id[:30]+".keys", []byte("damaged")))
		l.shows(m, "key", "v")

		report := l.shred(m, "someone")
		l.stop(m)
		l.must(fsx.NewDir(fsx.Under(m.disk, "vaults/main"), fsx.VaultRules()).DiscardAll(ring.Path()))
		l.start(m)
		l.sameKeyrings(l.machines...)
		l.shows(m, "other", "v")
		if again := l.shred(l.machines[0], "someone"); len(m.keyLines(id)) > 0 || len(pending(again, "has not confirmed")) > 0 {
			t.Errorf("after record %d the key is in %q, and pending are %q", report.Shredded[0].Seq, m.keyLines(id), again.Pending)
		}
		l.stop()
	})
}

func TestAFollowerWritesASharedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 62, nil, "", "", "")
		l.encrypting("none")
		follower := l.others(l.leader())[0]
		v := l.replica(follower)
		_, err := retentionadmin.New(v).Bind(t.Context(), retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/"}}, retentiontest.By)
		l.must(err)
		time.Sleep(5 * time.Second) // until the nodes know each other's releases
		stream, err := eventlog.Open(t.Context(), v, "app", func(s *events.Stream, isNew bool) {
			eventlog.Create(s, isNew)
			s.SubjectField = "user"
		}, retentiontest.By)
		l.must(err)
		filer := eventfiling.NewFiler(stream, time.Now())
		for i := range 5 {
			filer.Add(fmt.Appendf(nil, `{"user":"customer-%d"}`, i))
		}
		b, tx := filer.Finish()[0], &vault.Tx{}
		tx.Put(b.Key, vault.Bytes(b.Value), vault.PutOptions{Type: b.Type})
		_, err = v.Commit(t.Context(), tx)
		l.must(err)
		l.shred(follower, "customer-0")
		_, others, _ := strings.Cut(string(b.Value), "\n")
		for _, m := range l.machines {
			l.shows(m, string(b.Key), "\n"+others)
		}
		l.equal()
		for _, m := range l.machines {
			if files := m.filesWith("customer-"); len(files) > 0 {
				t.Errorf("node %d has an event in %q", m.member.ID, files)
			}
		}
	})
}
