package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/witness"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// outsider is a witness outside the lab, and the collectors of the nodes that contact it.
type outsider struct {
	l          *lab
	disk       *fsx.Mem
	logs       []proof.PolicyLog
	witness    atomic.Pointer[witness.Witness]
	down       atomic.Bool
	conflicts  atomic.Int64 // answers with status 409
	collectors map[*machine]*cosign.Collector
}

func newOutsider(l *lab) *outsider {
	o := &outsider{l: l, disk: fsx.NewMem(), collectors: map[*machine]*cosign.Collector{}}
	o.learn(l.replica(l.machines[0]).VKeys()[0])
	for _, m := range l.machines {
		o.attach(m)
	}
	l.t.Cleanup(func() {
		for _, c := range o.collectors {
			c.Close()
		}
		_ = o.witness.Load().Close()
	})
	return o
}

// learn restarts the witness with one more key of the log.
func (o *outsider) learn(vkey string) {
	key, err := proof.ParseVKey(vkey)
	o.l.must(err)
	if old := o.witness.Load(); old != nil {
		o.l.must(old.Close())
	}
	o.logs = append(o.logs, proof.PolicyLog{Key: key})
	w, err := witness.Open(base.Host{Disk: o.disk, Now: time.Now, Rand: rand.Reader}, witness.Options{Logs: o.logs, Name: "witness.example/w"})
	o.l.must(err)
	o.witness.Store(w)
}

func (o *outsider) attach(m *machine) {
	if old := o.collectors[m]; old != nil {
		old.Close()
	}
	o.collectors[m] = m.now().node.Load().CollectCosignatures(cosign.Options{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		time.Sleep(20 * time.Millisecond)
		if o.down.Load() {
			return nil, errors.New("the witness is down")
		}
		answer := httptest.NewRecorder()
		o.witness.Load().Handler().ServeHTTP(answer, r)
		if answer.Code == http.StatusConflict {
			o.conflicts.Add(1)
		}
		return answer.Result(), nil
	})})
}

func (o *outsider) line() string {
	return "witness w " + o.witness.Load().VKeys()[0] + " http://witness.example\n"
}

func (o *outsider) set(m *machine) error {
	v := o.l.replica(m)
	p, err := cosign.Change{Policy: o.line() + "quorum w\n", WaitMillis: 10_000}.Propose(v)
	if err == nil {
		_, err = v.Enact(context.Background(), p)
	}
	return err
}

// verifier requires the witness, and with nodes also a majority of the nodes.
func (o *outsider) verifier(m *machine, nodes bool) *proof.Verifier {
	text := strings.Replace(string(o.l.policy(m.now().node.Load(), 0)), "quorum nodes\n", o.line(), 1)
	quorum := "quorum w\n"
	if nodes {
		quorum = "group both all nodes w\nquorum both\n"
	}
	p, err := proof.ParsePolicy([]byte(text + quorum))
	o.l.must(err)
	return proof.NewPolicyVerifier(p)
}

// write commits through a node, and verifies the receipt and a cosigned proof of the key.
func (o *outsider) write(m *machine, key string, receipts, proofs *proof.Verifier) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	v, err := m.now().node.Load().Vault(ctx, "main")
	if err != nil {
		return err
	}
	o.collectors[m].Follow(v) // as the server does for each request
	tx := &vault.Tx{Actor: "lab", ID: key}
	tx.Put([]byte(key), vault.Bytes([]byte("v")), vault.PutOptions{})
	receipt, err := v.Commit(ctx, tx)
	if err != nil {
		return err
	}
	w, err := o.collectors[m].AwaitRecords(ctx, v, receipt.Size)
	if err != nil {
		return err
	}
	file, err := receipt.Under(w).Proof()
	if err == nil {
		_, err = receipts.Verify(file)
	}
	if err != nil || proofs == nil {
		return err
	}
	if w, err = o.collectors[m].Await(ctx, v, receipt.Size); err != nil {
		return err
	}
	if file, err = prove.Key(w, []byte(key)); err == nil {
		_, err = proofs.Verify(file)
	}
	return err
}

// works lets all given nodes write at the same time, and waits until each publishes all of it with both quorums.
func (o *outsider) works(when string, machines ...*machine) {
	o.l.t.Helper()
	receipts, both := o.verifier(machines[0], false), o.verifier(machines[0], true)
	var writers sync.WaitGroup
	for i := range 2 * len(machines) {
		m := machines[i/2]
		o.l.replica(m)
		writers.Go(func() {
			for k := range 2 {
				proofs := both
				if i%2 == 0 {
					proofs = nil
				}
				if err := o.write(m, fmt.Sprint(when, "/", i, "/", k), receipts, proofs); err != nil {
					o.l.t.Errorf("%s, node %d: %v", when, m.member.ID, err)
				}
				time.Sleep(time.Duration(7*i) * time.Millisecond)
			}
		})
	}
	writers.Wait()
	o.publish(both, machines...)
}

func (o *outsider) publish(policy *proof.Verifier, machines ...*machine) {
	o.l.t.Helper()
	for _, m := range machines {
		n := m.now().node.Load()
		o.l.until(fmt.Sprintf("node %d publishes the cosignatures", m.member.ID), func(ctx context.Context) error {
			v, err := n.Barrier(ctx, "main")
			if err != nil {
				return err
			}
			served, file, err := published(n)
			for _, note := range [][]byte{served, file} {
				if head, bad := policy.OpenCheckpoint(note); bad != nil || head != v.View().Head() {
					err = errors.Join(err, bad, fmt.Errorf("it is at size %d of %d", head.Size, v.View().Size()))
				}
			}
			if st := o.collectors[m].LeaderStatus(ctx, v); err == nil && (len(st.Problems) > 0 || st.Witnessed != st.Size || st.Node == "") {
				err = fmt.Errorf("the status is %+v", st)
			}
			return err
		})
	}
}

// Receipts, proofs and published checkpoints have the witnesses' quorum at every node, whatever happens to the cluster.
func TestWitnessesAtEveryNode(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 91, nil, "", "", "")
		o := newOutsider(l)
		leader := l.leader()
		l.must(o.set(l.others(leader)[0]))
		o.works("at first", l.machines...)
		if n := o.conflicts.Load(); n > 1 {
			t.Errorf("the nodes compete for the witness, which answered with %d conflicts", n)
		}

		leader.crash(false)
		o.works("without the leader", l.others(leader)...)
		l.start(leader)
		o.attach(leader)
		o.publish(o.verifier(l.machines[0], true), leader)

		idle := l.others(l.leader())[0] // the notary has nothing new to tell it
		l.stop(idle)
		l.start(idle)
		o.attach(idle)
		o.publish(o.verifier(l.machines[0], true), idle)

		from, _ := l.node(0).directory.place("main")
		l.move(3 - from.Shard)
		o.works("in another group", l.machines...)

		v := l.replica(l.others(l.leader())[0])
		_, err := v.Rotate(t.Context())
		l.must(err)
		o.learn(v.VKeys()[0])
		l.replica(l.machines[0])
		o.works("with a new key", l.machines...)

		// Without the witness, a wait names it, and the nodes still cosign.
		o.down.Store(true)
		l.put(l.node(0), "main", "unwitnessed", "v")
		for _, m := range l.machines {
			v := l.replica(m)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := o.collectors[m].AwaitRecords(ctx, v, v.View().Size()); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `missing: "w"`) {
				t.Errorf("node %d without the witness: %v", m.member.ID, err)
			}
			cancel()
		}
		time.Sleep(witnessPatience + time.Second)
		served, _, err := published(l.node(1))
		l.must(err)
		if head, err := accept(t, l.policy(l.node(1), 0), served); err != nil || head != l.replica(l.machines[1]).View().Head() {
			t.Errorf("without the witness, size %d is published: %v", head.Size, err)
		}
		o.down.Store(false)
		o.publish(o.verifier(l.machines[0], true), l.machines...)
	})
}
