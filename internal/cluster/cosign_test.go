package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/torchwood"

	"graven/internal/cluster/cosigner"
	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// policy is what a client of the vault main believes, as a node prints it.
func (l *lab) policy(n *Node, quorum int) (text []byte) {
	l.t.Helper()
	l.until("all nodes tell their cosigning keys", func(ctx context.Context) error {
		st, err := n.Status()
		if err != nil {
			return err
		}
		v, err := n.Vault(ctx, "main")
		if err != nil {
			return err
		}
		text, err = st.Policy("main", v.VKeys()[0], quorum)
		return err
	})
	return text
}

// accept opens a checkpoint under a policy, as this program and another one do, who must agree.
func accept(t *testing.T, policy, note []byte) (proof.Checkpoint, error) {
	t.Helper()
	p, err := proof.ParsePolicy(policy)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := torchwood.ParsePolicy(policy)
	if err != nil {
		t.Fatal(err)
	}
	v := proof.NewPolicyVerifier(p)
	c, err := v.OpenCheckpoint(note)
	if err == nil { // a proof that the log is consistent with itself is what graven verify wants
		_, err = v.Verify(proof.ConsistencyProof{Size: c.Size, Root: c.Root, Checkpoint: note}.Encode())
	}
	if _, _, theirErr := torchwood.VerifyCheckpoint(note, theirs); (theirErr == nil) != (err == nil) {
		t.Errorf("torchwood says %v, we say %v", theirErr, err)
	}
	return c, err
}

// published is what a node serves, and what it has in its file.
func published(n *Node) (served, file []byte, err error) {
	v, err := n.Vault(context.Background(), "main")
	if err != nil {
		return nil, nil, err
	}
	if served, _, err = prove.Resource(v.View(), "checkpoint"); err != nil {
		return nil, nil, err
	}
	f, err := n.host.Disk.Open("vaults/main/checkpoint", 0)
	if err != nil {
		return nil, nil, err
	}
	size, err := f.Size()
	if err == nil {
		file = make([]byte, size)
		_, err = f.ReadAt(file, 0)
	}
	return served, file, errors.Join(err, f.Close())
}

// TestCosign: a client whose policy wants a majority of the nodes accepts what each of them
// publishes, while they are written to and later, and nothing that one machine makes up.
func TestCosign(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 21, nil, "", "", "")
		l.put(l.node(0), "main", "key", "one")
		majority, all := l.policy(l.node(1), 0), l.policy(l.node(1), 3)
		// cosigned waits until all nodes that are on publish the newest checkpoint with signatures.
		cosigned := func(policy []byte) {
			t.Helper()
			for _, m := range l.all() {
				p := m.now()
				if p == nil {
					continue
				}
				l.until(fmt.Sprintf("node %d publishes what nodes have signed", m.member.ID), func(ctx context.Context) error {
					served, file, err := published(p.node.Load())
					if err != nil {
						return err
					}
					v, err := p.node.Load().Barrier(ctx, "main")
					if err != nil {
						return err
					}
					for _, note := range [][]byte{served, file} {
						c, err := accept(t, policy, note)
						if err != nil {
							return err
						}
						if c != v.View().Head() {
							return fmt.Errorf("it is at size %d, the vault at %d", c.Size, v.View().Size())
						}
					}
					return nil
				})
			}
		}
		cosigned(all)

		// While the vault is written without a pause, what is served is never without them.
		for i := range 100 {
			l.put(l.node(i%3), "main", fmt.Sprint("busy", i), "v")
			time.Sleep(50 * time.Millisecond)
			for k := range 3 {
				served, _, err := published(l.node(k))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := accept(t, majority, served); err != nil {
					t.Fatalf("write %d, node %d: %v", i, k, err)
				}
			}
		}
		cosigned(all)

		// A thief has the disk of one node: the vault's keys, and this node's.
		stolen := l.leader()
		l.stop(stolen)
		cosigned(majority)
		thief, err := store.Open(t.Context(), base.Host{Disk: stolen.disk, Now: time.Now, Rand: zeros{}}, base.Options{ScrubPeriod: -1}, scrub.New)
		if err != nil {
			t.Fatal(err)
		}
		v, err := thief.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "a thief"}
		tx.Put([]byte("key"), vault.Bytes([]byte("two")), vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		forged := v.View().Checkpoint()
		key, err := stolen.disk.Open("cluster/"+cosigner.CosignerFile, 0)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := key.Size()
		skey := make([]byte, size-1) // without its line feed
		if _, err := key.ReadAt(skey, 0); err != nil {
			t.Fatal(err)
		}
		cosigner, err := proof.NewCosigner(string(skey))
		if err != nil {
			t.Fatal(err)
		}
		if forged, err = cosigner.Cosign(forged, 1); err != nil {
			t.Fatal(err)
		}
		if _, err := accept(t, majority, forged); !errors.Is(err, proof.ErrQuorum) {
			t.Errorf("what one machine has signed alone: %v", err)
		}
		// And nobody helps him, whether he asks before or after the others have written as much.
		other := l.others(stolen)[0].now().node.Load()
		for range 2 {
			answer := other.cosigning.cosign([]cosignText{{v.ID(), string(forged)}}, false)[0]
			if answer.Note != "" || answer.Shown || answer.Why == "" {
				t.Errorf("a node answers to a forged checkpoint: %+v", answer)
			}
			for i := range 5 {
				l.put(other, "main", fmt.Sprint("more", i), "v")
			}
		}
		foreign := other.cosigning.cosign([]cosignText{{[16]byte{1}, string(forged)}}, false)[0]
		if foreign.Note != "" || foreign.Why == "" {
			t.Errorf("a node answers for a vault that it does not have: %+v", foreign)
		}
		if err := thief.Close(); err != nil {
			t.Fatal(err)
		}
		cosigned(majority)

		// He cannot make others show what spoils a checkpoint, nor one signature for two.
		good, _, err := published(other)
		if err != nil {
			t.Fatal(err)
		}
		n, err := proof.ParseNote(good)
		if err != nil {
			t.Fatal(err)
		}
		last := n.Sigs[len(n.Sigs)-1]
		spoilt := last
		spoilt.Sig = append([]byte{}, last.Sig...)
		spoilt.Sig[len(spoilt.Sig)-1] ^= 1
		for what, sig := range map[string]proof.NoteSignature{"the same signature twice": last, "a bad signature": spoilt} {
			bad := proof.Note{Text: n.Text, Sigs: []proof.NoteSignature{last, sig}}
			if answer := other.cosigning.cosign([]cosignText{{v.ID(), string(bad.Bytes())}}, false)[0]; answer.Shown || answer.Why == "" {
				t.Errorf("%s: %+v", what, answer)
			}
		}
		cosigned(majority)
	})
}

// zeros are no randomness at all.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// TestPolicyRefuses: there is no policy that would believe fewer nodes than it says.
func TestPolicyRefuses(t *testing.T) {
	var nodes []Member
	for i := range 3 {
		c, err := cosigner.Open(fsx.NewDir(fsx.NewMem(), folderRules()), [16]byte{7}, rand.NewChaCha8([32]byte{byte(i)}))
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, Member{ID: groups.NodeID(i + 1), Name: fmt.Sprint("a node ", i), Region: "eu", Cosigner: c.VKey()})
	}
	keys, err := proof.GenerateKeys("example.com/log", zeros{})
	if err != nil {
		t.Fatal(err)
	}
	st := Status{Nodes: nodes, Vaults: []VaultStatus{{placement: placement{Name: "main", Region: "eu"}}}}
	for quorum, want := range map[int]error{0: nil, 1: nil, 3: nil, 4: base.ErrInvalid, -1: base.ErrInvalid} {
		if _, err := st.Policy("main", keys.Log.VKey, quorum); !errors.Is(err, want) {
			t.Errorf("a quorum of %d: %v, wanted %v", quorum, err, want)
		}
	}
	if _, err := st.Policy("other", keys.Log.VKey, 0); !errors.Is(err, base.ErrNoVault) {
		t.Errorf("a vault that is not there: %v", err)
	}
	st.Nodes[1].Region = "us" // its signature is not asked for
	if text, err := st.Policy("main", keys.Log.VKey, 0); err != nil || strings.Contains(string(text), "a%20node%201") || !strings.Contains(string(text), "group nodes 2 node/a%20node%200 node/a%20node%202\n") {
		t.Errorf("with a node elsewhere: %v\n%s", err, text)
	}
	st.Nodes[2].Cosigner = ""
	if _, err := st.Policy("main", keys.Log.VKey, 0); !errors.Is(err, base.ErrBusy) {
		t.Errorf("a node without a key: %v", err)
	}
}
