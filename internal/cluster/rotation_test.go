package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// role returns the node that leads a vault, and one that does not.
func (l *lab) role(vault string) (leader, follower *machine) {
	l.t.Helper()
	l.until("finding the leader", func(context.Context) error {
		leader, follower = nil, nil
		for _, m := range l.all() {
			if p := m.now(); p != nil && p.node.Load().Leads(vault) {
				leader = m
			} else if p != nil {
				follower = m
			}
		}
		if leader == nil {
			return errors.New("there is none")
		}
		return nil
	})
	return leader, follower
}

// current returns a machine's replica once it shows all that was acknowledged.
func (m *machine) current(vault string) (v *vault.Vault) {
	m.lab.t.Helper()
	m.lab.until("reading "+vault, func(ctx context.Context) (err error) {
		v, err = m.now().node.Load().Barrier(ctx, vault)
		return err
	})
	return v
}

// secrets returns the contents of a machine's files that may hold signing keys, by name.
func (m *machine) secrets(vault string) map[string]string {
	m.lab.t.Helper()
	files := map[string]string{}
	root := fsx.NewDir(m.disk, nil)
	for _, folder := range []string{"cluster/keys", "vaults/" + vault + "/meta/keys/priv"} {
		entries, err := root.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.lab.t.Fatal(err)
		}
		for _, e := range entries {
			text, err := root.ReadFile(folder+"/"+e.Name, 1<<20)
			if err != nil {
				m.lab.t.Fatal(err)
			}
			files[folder+"/"+e.Name] = string(text)
		}
	}
	return files
}

// signsWith requires that every node that is on signs its newest checkpoint with a key, and keeps no other signing keys.
func (l *lab) signsWith(vault, vkey string) {
	l.t.Helper()
	key, err := proof.ParseVKey(vkey)
	if err != nil {
		l.t.Fatal(err)
	}
	for _, m := range l.all() {
		if m.now() == nil {
			continue
		}
		l.put(m.now().node.Load(), vault, fmt.Sprint("through", m.member.ID), vkey[len(vkey)-20:])
		if _, err := proof.OpenCheckpoint(m.current(vault).View().Checkpoint(), key); err != nil {
			l.t.Fatalf("node %d: %v", m.member.ID, err)
		}
	}
	time.Sleep(3 * settleEvery)
	for _, m := range l.all() {
		if files := m.secrets(vault); m.now() != nil && len(files) != 2 {
			l.t.Errorf("node %d has %d key files, expected the log's and the cosigner's", m.member.ID, len(files))
		}
	}
}

func (m *machine) rotate(vault string) (vkey string) {
	m.lab.t.Helper()
	v := m.current(vault)
	if _, err := v.Rotate(m.lab.t.Context()); err != nil {
		m.lab.t.Fatalf("rotating at node %d: %v\n%s", m.member.ID, err, m.lab.tail(30))
	}
	return v.VKeys()[0]
}

func TestRotationReachesEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 21, nil, "", "", "")
		leader, follower := l.role("main")
		follower.rotate("main")
		l.signsWith("main", leader.rotate("main"))

		follower.crash(true)
		vkey := leader.rotate("main")
		time.Sleep(3 * settleEvery) // the waiting copies are gone
		l.start(follower)
		l.signsWith("main", vkey)

		vkey = follower.rotate("main")
		for _, m := range l.all() {
			m.crash(true)
		}
		l.start()
		l.signsWith("main", vkey)
		l.stop()
	})
}

// The keys of the first rotation that the node missed no longer exist.
func TestNodeMissesTwoRotations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 22, nil, "", "", "")
		leader, follower := l.role("main")
		l.stop(follower)
		leader.rotate("main")
		vkey := leader.rotate("main")
		time.Sleep(3 * settleEvery)
		l.start(follower)
		l.signsWith("main", vkey)
		l.stop()
	})
}

func TestRotationWithoutAMajorityChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 23, nil, "", "", "")
		leader, _ := l.role("main")
		v := leader.current("main")
		before := v.VKeys()[0]
		for _, m := range l.all() {
			if m != leader {
				m.crash(false)
			}
		}
		if _, err := v.Rotate(t.Context()); !errors.Is(err, base.ErrBusy) {
			t.Errorf("rotating alone: %v", err)
		}
		l.start()
		if now := leader.current("main").VKeys()[0]; now != before {
			t.Errorf("the key has changed to %s", now)
		}
		l.signsWith("main", leader.rotate("main"))
		l.stop()
	})
}

func TestRotationKeepsKeysEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 24, func(o *Options, v *base.Options) { // each node has its own passphrase
			head := fmt.Sprintf("-----BEGIN AGE ENCRYPTED FILE-----\n%d ", o.Self.ID)
			v.SealKey = func(text []byte) ([]byte, error) { return fmt.Appendf(nil, "%s%x", head, text), nil }
			v.OpenKey = func(_ string, file []byte) ([]byte, error) {
				return hex.DecodeString(string(bytes.TrimSpace(bytes.TrimPrefix(file, []byte(head)))))
			}
		}, "", "", "")
		_, follower := l.role("main")
		vkey := follower.rotate("main")
		for range 2 { // while the keys wait, and when they are installed
			for _, m := range l.all() {
				for name, text := range m.secrets("main") {
					if strings.Contains(text, "PRIVATE+KEY") {
						t.Errorf("node %d: %s is not encrypted", m.member.ID, name)
					}
				}
			}
			l.signsWith("main", vkey)
		}
		l.stop()
	})
}

// Two nodes propose new keys for the same authority. The proposal that loses must not disturb the other.
func TestCompetingProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 25, nil, "", "", "")
		leader, follower := l.role("main")
		first, err := follower.current("main").ProposeAuthority(rules.AuthorityChange{NewKeys: true})
		if err != nil {
			t.Fatal(err)
		}
		second, err := leader.current("main").ProposeAuthority(rules.AuthorityChange{NewKeys: true})
		if err != nil {
			t.Fatal(err)
		}
		follower.crash(true)
		_, follower = l.role("main")
		if _, err := follower.current("main").Enact(t.Context(), first); err != nil {
			t.Fatal(err)
		}
		for _, p := range []*proof.Proposal{first, second} {
			if _, err := follower.current("main").Enact(t.Context(), p); !errors.Is(err, base.ErrConflict) {
				t.Errorf("a second authority 1: %v", err)
			}
		}
		l.start()
		vkey := leader.current("main").VKeys()[0]
		if !bytes.Contains(first.Text, []byte(vkey)) {
			t.Errorf("the key in force, %s, is not the proposal's", vkey)
		}
		l.signsWith("main", vkey)
		l.stop()
	})
}

func TestPolicyThroughAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 26, nil, "", "", "")
		_, follower := l.role("main")
		v := follower.current("main")
		doc, number := v.Policy()
		doc.Once = []string{"evidence/"}
		receipt, err := v.SetPolicy(t.Context(), doc, number)
		if err != nil || v.View().Size() <= receipt.Seq {
			t.Fatalf("setting the policy: %+v, %v", receipt, err)
		}
		if _, err := v.SetPolicy(t.Context(), doc, number); !errors.Is(err, base.ErrConflict) {
			t.Errorf("setting it after the same number again: %v", err)
		}
		l.put(l.node(0), "main", "evidence/1", "first")
		for _, m := range l.all() {
			tx := &vault.Tx{Actor: "lab"}
			tx.Put([]byte("evidence/1"), vault.Bytes([]byte("second")), vault.PutOptions{})
			if _, err := m.current("main").Commit(t.Context(), tx); err == nil {
				t.Errorf("node %d has overwritten a write-once key", m.member.ID)
			}
		}
		l.stop()
	})
}

// The leader dies before the others know that the rotation was committed.
func TestRotationOutlivesItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 27, nil, "", "", "")
		leader, _ := l.role("main")
		vkey := leader.rotate("main")
		leader.crash(true)
		l.signsWith("main", vkey)
		l.stop()
	})
}

func TestRotationReachesRetiredReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 28, nil, "", "", "")
		leader, follower := l.role("main")
		l.rebuild(follower)
		l.signsWith("main", leader.rotate("main"))
		for name, text := range keyFiles(follower.disk, "aside") {
			if strings.Contains(text, "PRIVATE+KEY") {
				t.Errorf("%s still holds a signing key", name)
			}
		}
		l.stop()
	})
}

// "graven key encrypt" on a stopped node also covers the keys of a proposal, which can still be enacted.
func TestProposedKeysAreEncryptedWithTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const head = "-----BEGIN AGE ENCRYPTED FILE-----\n"
		l := begin(t, 29, nil, "", "", "")
		p, err := l.machines[0].current("main").ProposeAuthority(rules.AuthorityChange{NewKeys: true})
		l.must(err)
		l.stop()
		l.tune = func(_ *Options, v *base.Options) {
			v.SealKey = func(text []byte) ([]byte, error) { return fmt.Appendf(nil, "%s%x", head, text), nil }
			v.OpenKey = func(_ string, file []byte) ([]byte, error) {
				return hex.DecodeString(string(bytes.TrimSpace(bytes.TrimPrefix(file, []byte(head)))))
			}
		}
		for _, m := range l.all() {
			var o base.Options
			l.tune(nil, &o)
			store, err := store.Open(t.Context(), base.Host{Disk: m.disk, Now: time.Now, Rand: rand.Reader}, o, scrub.New)
			l.must(err)
			_, err = store.RewriteKeys(t.Context(), "main")
			l.must(errors.Join(err, store.Close()))
			if files := m.filesWith("PRIVATE+KEY+" + p.Origin); len(files) > 0 {
				t.Errorf("node %d has unencrypted keys in %q", m.member.ID, files)
			}
		}
		l.start()
		v := l.machines[1].current("main")
		_, err = v.Enact(t.Context(), p)
		l.must(err)
		l.signsWith("main", v.VKeys()[0])
		l.stop()
	})
}

// TestTemporaryKeysAreRemoved starts a node that crashed while it wrote signing keys.
func TestTemporaryKeysAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, nil, "", "", "")
		m := l.machines[0]
		l.stop(m)
		l.must(fsx.NewDir(m.disk, nil).MakeFolder("cluster/keys"))
		f, err := m.disk.Open("cluster/keys/.new-0-"+keySetOf(1).file(record.VaultID{}), fsx.CreatePrivate)
		l.must(err)
		_, err = f.WriteAt([]byte("a private key"), 0)
		l.must(errors.Join(err, f.Close()))
		l.start(m)
		time.Sleep(3 * settleEvery)
		if left := allFiles(m.disk, "cluster/keys"); len(left) > 0 {
			t.Errorf("cluster/keys still has %v", left)
		}
	})
}
