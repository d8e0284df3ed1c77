package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven"
	"graven/cluster/groups"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/stampkeys"
	"graven/internal/fsx"
	"graven/record"
	"graven/record/retention"
)

// disguises make nodes look like those of earlier releases. internal/tests/upgrade runs the real ones.
type disguises struct{ byNode sync.Map }

// lackedRoutes are among those that each release does not have.
var lackedRoutes = map[any][]string{
	"0.1.0": {"/release", "/ending", "/membership"},
	"0.2.0": {"/release", "/ending"},
	"0.3.0": {"/release"},
}

func disguise(node groups.NodeID, release string) *disguises {
	d := &disguises{}
	d.set(node, release)
	return d
}

func (d *disguises) set(node groups.NodeID, release string) { d.byNode.Store(node, release) }

func (d *disguises) lacks(node groups.NodeID, route string) bool {
	release, _ := d.byNode.Load(node)
	return slices.Contains(lackedRoutes[release], route)
}

func (d *disguises) options(o *Options, _ *graven.Options) {
	o.Shards, o.Network = 1, disguisedNetwork{o.Network, d, o.Self.ID}
}

type disguisedNetwork struct {
	Network
	*disguises
	self groups.NodeID
}

func (n disguisedNetwork) Client(to groups.NodeID) *http.Client {
	next := n.Network.Client(to).Transport
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path == "/release" && n.lacks(n.self, r.URL.Path) {
			return nil, errors.New("this release does not ask")
		}
		if n.lacks(to, r.URL.Path) {
			r = r.Clone(r.Context())
			r.URL.Path = "/unknown"
		}
		return next.RoundTrip(r)
	})}
}

func putIn(ctx context.Context, v *graven.Vault, space byte, key, value string) error {
	tx := &graven.Tx{}
	tx.In(space)
	tx.Put([]byte(key), graven.Bytes([]byte(value)), graven.PutOptions{})
	_, err := v.Commit(ctx, tx)
	return err
}

func storeInfinity(ctx context.Context, v *graven.Vault) error {
	return putIn(ctx, v, record.SpaceSQL, "/catalog", `{"v":3,"last":1}`)
}

func expectRefusal(t *testing.T, err, kind error, why string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), why) {
		t.Errorf("expected %q with %q, got %v", kind, why, err)
	}
}

func TestOldNodePreventsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, disguise(3, "0.1.0").options, "", "", "")
		for _, leader := range []groups.NodeID{1, 3} {
			l.give(1, leader)
			l.put(l.node(1), "main", "key", "v")
			v := l.replica(l.machines[1])
			expectRefusal(t, setClass(t.Context(), v, "people", "1y"), graven.ErrReadOnly, "node3 runs 0.1.0")
			expectRefusal(t, putIn(t.Context(), v, record.SpaceSystem, stampkeys.Settings, ""), graven.ErrReadOnly, "node3 runs 0.1.0")
			if retains(v) {
				t.Errorf("with leader %d the vault got retention", leader)
			}
		}
		l.stop()
	})
}

func TestOldNodePreventsBindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, disguise(3, "0.2.0").options, "", "", "")
		l.give(1, 1)
		l.put(l.node(1), "main", "key", "v")
		v := l.replica(l.machines[1])
		if err := setClass(t.Context(), v, "people", "1y"); err != nil {
			t.Error(err)
		}
		binding := retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix}}
		_, err := v.Retention().Bind(t.Context(), binding, retention.Change{})
		expectRefusal(t, err, graven.ErrReadOnly, `["node3"] run a release`)
		l.stop(l.machines[2])
		_, err = v.Retention().Bind(t.Context(), binding, retention.Change{})
		expectRefusal(t, err, graven.ErrReadOnly, "node3 does not answer, and last ran 0.2.0")
		l.stop()
	})
}

// Node 3 admits the write itself here, as a node without the gate would. So the other side of each pair must refuse.
func TestSenderAndLeaderBothAskTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disguise(3, "0.2.0")
		l := begin(t, 75, d.options, "", "", "")
		time.Sleep(5 * time.Second)
		for _, pair := range []struct{ sender, leader groups.NodeID }{{1, 1}, {1, 3}, {3, 1}} {
			l.give(1, pair.leader)
			l.put(l.node(int(pair.sender-1)), "main", "key", "v")
			v := l.replica(l.machines[pair.sender-1])
			size := v.View().Size()
			expectRefusal(t, storeInfinity(t.Context(), v), graven.ErrReadOnly, "node3 runs 0.2.0")
			_, err := v.ClosePermanently(t.Context(), "")
			expectRefusal(t, err, graven.ErrReadOnly, "node3 runs 0.2.0")
			if v.View().Size() != size {
				t.Errorf("%+v: a refused write has left records", pair)
			}
		}
		d.set(3, "0.3.0")
		if err := storeInfinity(t.Context(), l.replica(l.machines[0])); err != nil {
			t.Errorf("right after the upgrade: %v", err)
		}
		d.set(3, "0.2.0")
		if err := storeInfinity(t.Context(), l.replica(l.machines[0])); err != nil {
			t.Errorf("a feature that the vault has already: %v", err)
		}
		expectRefusal(t, putIn(t.Context(), l.replica(l.machines[0]), record.SpaceSystem, "events/app", ""), graven.ErrReadOnly, "node3 runs 0.2.0")
		l.stop()
	})
}

func TestGateIsAskedForEachTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disguise(3, "0.3.0")
		l := begin(t, 77, d.options, "", "", "")
		time.Sleep(5 * time.Second)
		l.put(l.node(0), "main", "key", "v")
		define := func(table string) error {
			return putIn(t.Context(), l.replica(l.machines[0]), record.SpaceSQL, "/table '"+table+" ", `{"indexes":[{"postgresRegexps":true}]}`)
		}
		for _, release := range []string{"0.3.0", "0.2.0"} {
			d.set(3, release)
			if err := define("first"); err != nil {
				t.Errorf("the first table beside %s: %v", release, err)
			}
		}
		expectRefusal(t, define("second"), graven.ErrReadOnly, "node3 runs 0.2.0")
		l.stop()
	})
}

func TestReleasesAreRememberedOverRestarts(t *testing.T) {
	for release, admitted := range map[string]bool{"0.2.0": false, "0.3.0": true, string(formatgate.Current): true} {
		synctest.Test(t, func(t *testing.T) {
			l := begin(t, 76, disguise(3, release).options, "", "", "")
			time.Sleep(5 * time.Second)
			l.stop()
			l.start(l.machines[0], l.machines[1])
			l.put(l.node(0), "main", "key", "v")
			st, err := l.node(0).Status()
			want := map[string]string{"node1": string(formatgate.Current), "node2": string(formatgate.Current), "node3": release}
			if err != nil || !maps.Equal(st.Releases, want) {
				t.Errorf("the status has %v, expected %v: %v", st.Releases, want, err)
			}
			if err := storeInfinity(t.Context(), l.replica(l.machines[0])); (err == nil) != admitted {
				t.Errorf("while a node of %s is down: %v", release, err)
			}
			l.stop()
		})
	}
}

// withUnknownNode returns a cluster whose node 3 has been down since before the others were upgraded.
func withUnknownNode(t *testing.T, seed uint64) (*lab, *disguises) {
	d := disguise(3, "0.2.0")
	d.set(1, "0.2.0")
	d.set(2, "0.2.0")
	l := begin(t, seed, d.options, "", "", "")
	l.give(1, 1)
	time.Sleep(5 * time.Second)
	l.stop(l.machines[2])
	d.set(1, "")
	d.set(2, "")
	return l, d
}

func TestOldOrUnknownNodePreventsClosing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := withUnknownNode(t, 83)
		v := l.replica(l.machines[0])
		_, err := v.ClosePermanently(t.Context(), "")
		expectRefusal(t, err, graven.ErrReadOnly, `["node3"] do not answer`)
		if err := setClass(t.Context(), v, "people", "1y"); err != nil {
			t.Errorf("the node has sent marks, so it knows retention: %v", err)
		}
		l.start(l.machines[2])
		l.put(l.node(2), "main", "still open", "v")
		_, err = v.ClosePermanently(t.Context(), "")
		expectRefusal(t, err, graven.ErrReadOnly, `["node3"] run a release`)
		l.stop()
	})
}

func TestFirstMirrorNeedsEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := withUnknownNode(t, 207)
		e := l.newEdge()
		_, err := graven.Sync(t.Context(), e.Vault, e.target(l.machines[0]))
		expectRefusal(t, err, graven.ErrBusy, `["node3"] do not answer`)
		l.start(l.machines[2])
		l.put(l.node(2), "main", "key", "v")
		_, err = graven.Sync(t.Context(), e.Vault, e.target(l.machines[0]))
		expectRefusal(t, err, graven.ErrReadOnly, `["node3"] run a release`)
		if l.node(0).storesMirror(edgeName) {
			t.Error("something was stored")
		}
		l.stop()
	})
}

func (l *lab) addLate() (late *machine) {
	l.until("adding a node", func(ctx context.Context) error {
		self, all, err := l.node(0).Add(ctx, Member{Name: "late", Address: "lab of late"})
		if err == nil {
			late = l.add(self, nil, all)
		}
		return err
	})
	return late
}

// votesOnlyOnceUpgraded adds a node, calls write, and then starts the node as release 0.2.0.
func votesOnlyOnceUpgraded(t *testing.T, write func(*lab)) {
	d := &disguises{}
	l := begin(t, 208, d.options, "")
	late := l.addLate()
	write(l) // a node that has never run prevents nothing
	d.set(late.member.ID, "0.2.0")
	l.start(late)
	l.shows(late, "absent", "")
	time.Sleep(20 * time.Second)
	if members, err := l.node(0).shard(1).members(); err != nil || len(members.Voters) != 1 {
		t.Errorf("the members are %+v: %v", members, err)
	}
	d.set(late.member.ID, "0.3.0")
	l.votersAre(late, 1, late.member.ID)
	l.stop()
}

func TestOldNodeGetsNoVoteOverMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { votesOnlyOnceUpgraded(t, func(l *lab) { l.newEdge().push() }) })
}

func TestOldNodeGetsNoVoteOverNewerTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		votesOnlyOnceUpgraded(t, func(l *lab) {
			if err := storeInfinity(t.Context(), l.replica(l.machines[0])); err != nil {
				t.Error(err)
			}
		})
	})
}

func TestReleasesVector(t *testing.T) {
	var c directoryCommand
	if err := json.Unmarshal([]byte(`{"releases":{"1":"0.4.0","2":"0.3.0","3":"soon","9":"0.4.0"}}`), &c); err != nil {
		t.Fatal(err)
	}
	p := firstPlan([]Member{{ID: 1}, {ID: 2}, {ID: 3}}, 1)
	p.apply(c)
	if text, err := json.Marshal(p); err != nil || !strings.HasSuffix(string(text), `,"releases":{"1":"0.4.0","2":"0.3.0"}}`) {
		t.Errorf("the plan is %s: %v", text, err)
	}
}

// fillWithCatalog is fill for a vault "ledger" with SQL tables.
func fillWithCatalog(t *testing.T, disk *fsx.Mem, catalog string) {
	fill(t, disk, "ledger", 1)
	s, err := graven.Open(t.Context(), graven.Host{Disk: disk, Now: time.Now, Rand: rand.Reader, Owner: "a test"}, graven.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v, err := s.Vault(t.Context(), "ledger")
	if err == nil {
		err = putIn(t.Context(), v, record.SpaceSQL, "/catalog", catalog)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestImportWaitsForOldNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, l := disguise(3, "0.2.0"), newLab(t, 77, "", "", "")
		l.tune = d.options
		fillWithCatalog(t, l.machines[0].disk, `{"v":3,"last":1}`)
		l.start()
		time.Sleep(20 * time.Second)
		if l.node(2).shard(1).named("ledger") != nil {
			t.Error("the old node got the vault")
		}
		d.set(3, "0.3.0")
		l.put(l.node(2), "ledger", "key", "v")
		l.stop()
	})
}

func TestNodeWithNewerTablesIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 78, "")
		fillWithCatalog(t, l.machines[0].disk, `{"v":99,"last":1}`)
		l.start()
		l.put(l.node(0), "ledger", "key", "v")
		time.Sleep(5 * time.Second)
		st, err := l.node(0).Status()
		if err != nil || st.Ready || !strings.Contains(strings.Join(st.Problems, "\n"), "newer release") {
			t.Errorf("ready: %v, with the problems %q: %v", st.Ready, st.Problems, err)
		}
		l.stop()
	})
}

// Such a write would make every node unready.
func TestGateRefusesTablesThatNoNodeKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 79, new(disguises).options, "")
		err := putIn(t.Context(), l.replica(l.machines[0]), record.SpaceSQL, "/catalog", `{"v":99,"last":1}`)
		expectRefusal(t, err, graven.ErrReadOnly, "a later version of SQL tables")
		l.stop()
	})
}

// The table has one more feature while the nodes play the next release. It changes only while they are stopped.
func TestReplicaWaitsForAnUpgrade(t *testing.T) {
	this := formatgate.Table
	next := append(slices.Clone(this), &formatgate.Feature{Name: "zones/1", Since: formatgate.V010, InPolicy: true})
	formatgate.Table = next
	defer func() { formatgate.Table = this }()
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 80, new(disguises).options, "", "", "")
		l.give(1, 1)
		l.put(l.node(2), "main", "before", "v")
		l.stop(l.machines[2])
		v := l.replica(l.machines[0])
		policy, number := v.Policy()
		policy.Features = append(policy.Features, "zones/1")
		if _, err := v.SetPolicy(t.Context(), policy, number); err != nil {
			t.Error(err)
		}
		l.stop(l.machines[0], l.machines[1])

		formatgate.Table = this
		l.start()
		time.Sleep(20 * time.Second)
		for i, m := range l.machines {
			st, err := l.node(i).Status()
			if problems := strings.Join(st.Problems, "; "); err != nil || !strings.Contains(problems, "upgrade this node") || strings.Contains(problems, "damage") {
				t.Errorf("node %d has the problems %q: %v", i+1, problems, err)
			}
			if _, err := m.disk.Stat(vaultdir.AsideName); err == nil {
				t.Errorf("node %d has set its replica aside", i+1)
			}
		}
		l.stop()

		formatgate.Table = next
		l.start()
		l.put(l.node(2), "main", "after", "v")
		l.stop()
	})
}
