package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// disguises make nodes look like those of earlier releases. internal/tests/upgrade runs the real ones.
type disguises struct{ byNode sync.Map }

func disguise(node groups.NodeID, release string) *disguises {
	d := &disguises{}
	d.set(node, release)
	return d
}

func (d *disguises) set(node groups.NodeID, release string) { d.byNode.Store(node, release) }

// of returns the release that a node pretends to run. One that has no disguise runs the current release.
func (d *disguises) of(node groups.NodeID) string {
	release, _ := d.byNode.LoadOrStore(node, string(formatgate.Current))
	return release.(string)
}

// withoutRoute is a release that neither tells its own release nor asks for those of others.
const withoutRoute = "0.3.0"

func (d *disguises) options(o *Options, _ *base.Options) {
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
		if r.URL.Path != releasePath {
			return next.RoundTrip(r)
		}
		if n.of(n.self) == withoutRoute {
			return nil, errors.New("this release does not ask")
		}
		r = r.Clone(r.Context())
		r.URL.RawQuery = "own=" + n.of(n.self)
		if n.of(to) == withoutRoute {
			r.URL.Path = "/unknown"
		}
		answer, err := next.RoundTrip(r)
		if err == nil && answer.StatusCode == http.StatusOK {
			_ = answer.Body.Close()
			answer.Body = io.NopCloser(strings.NewReader(strconv.Quote(n.of(to))))
		}
		return answer, err
	})}
}

func putIn(ctx context.Context, v *vault.Vault, space byte, key, value string) error {
	tx := &vault.Tx{}
	tx.In(space)
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	_, err := v.Commit(ctx, tx)
	return err
}

// declareStream stores a stream with pointers, which the floor cannot read.
func declareStream(ctx context.Context, v *vault.Vault) error {
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte("events/app"), vault.Bytes(nil), vault.PutOptions{Type: "application/vnd.graven.events.v4"})
	_, err := v.Commit(ctx, tx)
	return err
}

func listFeature(ctx context.Context, v *vault.Vault, name string) error {
	policy, number := v.Policy()
	policy.Features = slices.Compact(slices.Sorted(slices.Values(slices.Concat(policy.Features, retain.FeaturesUpTo(name)))))
	_, err := v.SetPolicy(ctx, policy, number)
	return err
}

const floor, current = string(formatgate.Floor), string(formatgate.Current)

func expectRefusal(t *testing.T, err, kind error, why string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), why) {
		t.Errorf("expected %q with %q, got %v", kind, why, err)
	}
}

// Node 3 admits the write itself here, as a node that does not know the feature would. So the other side of each pair must
// refuse.
func TestSenderAndLeaderBothAskTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disguise(3, floor)
		l := begin(t, 75, d.options, "", "", "")
		time.Sleep(5 * time.Second)
		for _, pair := range []struct{ sender, leader groups.NodeID }{{1, 1}, {1, 3}, {3, 1}} {
			l.give(1, pair.leader)
			l.put(l.node(int(pair.sender-1)), "main", "key", "v")
			v := l.replica(l.machines[pair.sender-1])
			size := v.View().Size()
			expectRefusal(t, declareStream(t.Context(), v), base.ErrReadOnly, "node3 runs 0.5.0")
			expectRefusal(t, listFeature(t.Context(), v, retain.MetadataFeature), base.ErrReadOnly, "node3 runs 0.5.0")
			if v.View().Size() != size {
				t.Errorf("%+v: a refused write has left records", pair)
			}
		}
		v := l.replica(l.machines[0])
		if err := listFeature(t.Context(), v, retain.RecordsFeature); err != nil {
			t.Errorf("a feature of the floor: %v", err)
		}
		d.set(3, current)
		if err := declareStream(t.Context(), v); err != nil {
			t.Errorf("right after the upgrade: %v", err)
		}
		d.set(3, floor)
		if err := declareStream(t.Context(), v); err != nil {
			t.Errorf("a feature that the vault has already: %v", err)
		}
		expectRefusal(t, listFeature(t.Context(), v, retain.MetadataFeature), base.ErrReadOnly, "node3 runs 0.5.0")
		l.stop()
	})
}

func TestReleasesAreRememberedOverRestarts(t *testing.T) {
	for _, release := range []string{floor, current} {
		synctest.Test(t, func(t *testing.T) {
			l := begin(t, 76, disguise(3, release).options, "", "", "")
			time.Sleep(5 * time.Second)
			l.stop()
			l.start(l.machines[0], l.machines[1])
			l.put(l.node(0), "main", "key", "v")
			st, err := l.node(0).Status()
			want := map[string]string{"node1": current, "node2": current, "node3": release}
			if err != nil || !maps.Equal(st.Releases, want) {
				t.Errorf("the status has %v, expected %v: %v", st.Releases, want, err)
			}
			if err := declareStream(t.Context(), l.replica(l.machines[0])); release == floor {
				expectRefusal(t, err, base.ErrReadOnly, "node3 does not answer, and last ran 0.5.0")
			} else if err != nil {
				t.Errorf("while a node of this release is down: %v", err)
			}
			l.stop()
		})
	}
}

func TestMemberBeforeTheFloorIsRefusedByName(t *testing.T) {
	for release, name := range map[string]string{"0.4.0": "0.4.0", withoutRoute: "a release before 0.5.0"} {
		synctest.Test(t, func(t *testing.T) {
			d := &disguises{}
			l := begin(t, 74, d.options, "", "", "")
			l.give(1, 3)
			d.set(3, release)
			time.Sleep(10 * time.Second)
			l.put(l.node(0), "main", "key", "v")
			refusal := fmt.Sprintf(`node "node3" runs %s, which cannot be in a cluster with %s; upgrade it to 0.5.0 first`, name, current)
			if warnings := l.node(0).Warnings(t.Context()); !slices.Contains(notice.Texts(warnings), refusal) {
				t.Errorf("the warnings are %q, expected %q", warnings, refusal)
			}
			if leader, err := l.node(0).Leader("main"); err != nil || leader.ID == 3 {
				t.Errorf("the leader is %q: %v", leader.Name, err)
			}
			expectRefusal(t, l.node(0).getJSON(t.Context(), 3, "/nodes", nil, new(any)), mesh.ErrUnsent, refusal)
			expectRefusal(t, l.node(2).getJSON(t.Context(), 1, "/nodes", nil, new(any)), base.ErrBusy, refusal)
			expectRefusal(t, declareStream(t.Context(), l.replica(l.machines[0])), base.ErrReadOnly, refusal)

			// The old node counts toward no majority.
			v := l.replica(l.machines[0])
			l.stop(l.machines[1])
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := putIn(ctx, v, record.SpaceUser, "alone", "v"); err == nil {
				t.Errorf("a write was acknowledged with the vote of a node of %s", release)
			}

			d.set(3, floor)
			l.put(l.node(2), "main", "after", "v")
			if warnings := l.node(0).Warnings(t.Context()); len(warnings) > 0 {
				t.Errorf("with a node of the floor, the warnings are %q", warnings)
			}
			l.stop()
		})
	}
}

// The directory of a cluster that was stopped for its upgrade has old releases, or none.
func TestRememberedReleasesRefuseNoPeer(t *testing.T) {
	for remembered, why := range map[formatgate.Release]string{"0.4.0": "node3 does not answer, and last ran 0.4.0", "": `["node3"] do not answer`} {
		synctest.Test(t, func(t *testing.T) {
			d := &disguises{}
			old := map[groups.NodeID]formatgate.Release{1: remembered, 2: remembered, 3: remembered}
			for id := range old {
				d.set(id, withoutRoute) // so no node asks another
			}
			l := begin(t, 83, d.options, "", "", "")
			l.put(l.node(0), "main", "before", "v")
			l.must(l.node(0).tell(t.Context(), directoryCommand{Releases: old}))
			time.Sleep(5 * time.Second)
			l.stop()
			for id := range old {
				d.set(id, current)
			}
			l.start(l.machines[0], l.machines[1])
			l.put(l.node(0), "main", "after", "v")
			if err := listFeature(t.Context(), l.replica(l.machines[0]), retain.RecordsFeature); err != nil {
				t.Errorf("a feature of the floor: %v", err)
			}
			expectRefusal(t, declareStream(t.Context(), l.replica(l.machines[0])), base.ErrReadOnly, why)
			l.start(l.machines[2])
			l.shows(l.machines[2], "after", "v")
			if err := declareStream(t.Context(), l.replica(l.machines[0])); err != nil {
				t.Errorf("with all nodes: %v", err)
			}
			l.stop()
		})
	}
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

// votesOnlyOnceUpgraded adds a node, calls write, and then starts the node as one release, and later as another.
func votesOnlyOnceUpgraded(t *testing.T, before, after string, write func(*lab)) {
	d := &disguises{}
	l := begin(t, 208, d.options, "")
	late := l.addLate()
	write(l) // a node that has never run prevents nothing
	d.set(late.member.ID, before)
	l.start(late)
	time.Sleep(20 * time.Second)
	now, err := l.node(0).watchdog.groups()
	l.must(err)
	for _, g := range now.groups {
		if len(g.Members.Voters) != 1 && (g.Group != directoryGroup || before != floor) {
			t.Errorf("the members of group %d are %+v", g.Group, g.Members)
		}
	}
	d.set(late.member.ID, after)
	l.votersAre(late, 1, late.member.ID)
	l.stop()
}

func TestNewNodeBeforeTheFloorGetsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { votesOnlyOnceUpgraded(t, "0.4.0", floor, func(*lab) {}) })
}

func TestOldNodeGetsNoVoteOverNewerStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		votesOnlyOnceUpgraded(t, floor, current, func(l *lab) {
			if err := declareStream(t.Context(), l.replica(l.machines[0])); err != nil {
				t.Error(err)
			}
		})
	})
}

// Release 0.3.0 stored the member endings in entries and snapshots of the directory.
func TestDirectoryWithEndingsDecodes(t *testing.T) {
	var c directoryCommand
	var p plan
	if err := errors.Join(json.Unmarshal([]byte(`{"endings":[1]}`), &c), json.Unmarshal([]byte(`{"nodes":[{"id":1}],"endings":[1]}`), &p)); err != nil {
		t.Fatal(err)
	}
	if p.apply(c); len(p.Nodes) != 1 {
		t.Errorf("the plan is %+v", p)
	}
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

// fillAnd is fill for a vault "ledger", which then gets one more write.
func fillAnd(t *testing.T, disk *fsx.Mem, write func(context.Context, *vault.Vault) error) {
	fill(t, disk, "ledger", 1)
	s, err := store.Open(t.Context(), base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	v, err := s.Vault(t.Context(), "ledger")
	if err == nil {
		err = write(t.Context(), v)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestImportWaitsForOldNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, l := disguise(3, floor), newLab(t, 77, "", "", "")
		l.tune = d.options
		fillAnd(t, l.machines[0].disk, declareStream)
		l.start()
		time.Sleep(20 * time.Second)
		if l.node(2).shard(1).named("ledger") != nil {
			t.Error("the old node got the vault")
		}
		d.set(3, current)
		l.put(l.node(2), "ledger", "key", "v")
		l.stop()
	})
}

func storeLaterTables(ctx context.Context, v *vault.Vault) error {
	return putIn(ctx, v, record.SpaceSQL, "/catalog", `{"v":99,"last":1}`)
}

func TestNodeWithNewerTablesIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 78, "")
		fillAnd(t, l.machines[0].disk, storeLaterTables)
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
		err := storeLaterTables(t.Context(), l.replica(l.machines[0]))
		expectRefusal(t, err, base.ErrReadOnly, "a later version of SQL tables")
		l.stop()
	})
}

// The table has one more feature while the nodes play the next release. It changes only while they are stopped.
func TestReplicaWaitsForAnUpgrade(t *testing.T) {
	this := formatgate.Table
	next := append(slices.Clone(this), &formatgate.Feature{Name: "zones/1", Since: formatgate.Floor, InPolicy: true})
	formatgate.Table = next
	defer func() { formatgate.Table = this }()
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 80, new(disguises).options, "", "", "")
		l.give(1, 1)
		l.put(l.node(2), "main", "before", "v")
		time.Sleep(5 * time.Second) // until the nodes know each other's releases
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
