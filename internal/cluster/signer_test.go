package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// labSigner holds a log's key, and follows the rule of package signer without its socket.
type labSigner struct {
	log    *proof.Signer
	author *proof.MessageSigner

	mu   sync.Mutex
	last proof.Checkpoint
	away bool
}

func (s *labSigner) Ready() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.away {
		return base.ErrNoSigner
	}
	return nil
}

func (s *labSigner) setAway(away bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.away = away
}

func (s *labSigner) VKeys() ([]string, error) { return []string{s.log.VKey()}, s.Ready() }

func (s *labSigner) SignDocument(_ proof.VKey, message []byte) (record.Sig, error) {
	return s.author.Sign(message)
}

func (s *labSigner) SignCheckpoint(_ proof.VKey, head proof.Checkpoint, _ uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error) {
	if err := s.Ready(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	small, great := s.last, head
	if small.Size > great.Size {
		small, great = great, small
	}
	if head != s.last {
		path, _ := prove(small.Size, great.Size) // without it the verification fails
		if err := merkle.VerifyConsistency(small.Size, great.Size, small.Root, great.Root, path); err != nil {
			return nil, fmt.Errorf("%w: %v", base.ErrRefused, err)
		}
	}
	s.last = great
	note, err := s.log.SignCheckpoint(head)
	if err != nil {
		return nil, err
	}
	n, err := proof.ParseNote(note)
	return n.Sigs[0].Sig, err
}

// withSigners starts three nodes, and moves the keys of the vault main to a signer for each, one node at a time.
func withSigners(t *testing.T, seed uint64) (*lab, map[groups.NodeID]*labSigner) {
	signers := map[groups.NodeID]*labSigner{}
	l := begin(t, seed, func(o *Options, v *base.Options) {
		if s := signers[o.Self.ID]; s != nil {
			v.Signer = s
		}
	}, "", "", "")
	const folder = "vaults/main/meta/keys/priv/"
	for _, m := range l.all() {
		s := &labSigner{last: m.current("main").View().Head()}
		l.stop(m)
		skey := strings.TrimSpace(m.secrets("main")[folder+"log.skey"])
		var logErr, authorErr error
		s.log, logErr = proof.NewSigner(skey)
		s.author, authorErr = proof.NewMessageSigner(skey)
		l.must(errors.Join(logErr, authorErr, m.disk.Remove(folder+"log.skey"), m.disk.Remove(folder+"cosigner.skey"), m.disk.SyncDir(strings.TrimSuffix(folder, "/"))))
		signers[m.member.ID] = s
		l.start(m)
	}
	return l, signers
}

// allSign requires that every node serves a value under a valid signature, with no key in its store.
func (l *lab) allSign(s *labSigner, key, value string) {
	l.t.Helper()
	vkey, err := proof.ParseVKey(s.log.VKey())
	l.must(err)
	for _, m := range l.all() {
		l.shows(m, key, value)
		_, err := proof.OpenCheckpoint(m.current("main").View().Checkpoint(), vkey)
		l.must(err)
		if files := m.secrets("main"); len(files) > 0 {
			l.t.Errorf("node %d has %d files with signing keys", m.member.ID, len(files))
		}
	}
}

// A power cut takes records from the replicas that their signers have signed. They come back from the Raft log.
func TestSignersAfterABlackout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, signers := withSigners(t, 31)
		for round := range 4 {
			for i := range 5 {
				l.put(l.node(i%3), "main", "key", fmt.Sprint(round, i))
			}
			l.allSign(signers[1], "key", fmt.Sprint(round, 4))
			for _, m := range l.all() {
				m.crash(true)
			}
			l.start()
			for _, m := range l.all() {
				if v, err := m.now().node.Load().Vault(t.Context(), "main"); err == nil && len(v.View().Checkpoint()) == 0 {
					t.Errorf("node %d serves a view that is not signed", m.member.ID)
				}
			}
			l.allSign(signers[1], "key", fmt.Sprint(round, 4))
		}
		l.stop()
	})
}

func TestSignerAwayAtAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, signers := withSigners(t, 32)
		leader, follower := l.role("main")
		before := follower.current("main")
		signers[follower.member.ID].setAway(true)
		l.put(leader.now().node.Load(), "main", "key", "meanwhile")
		time.Sleep(20 * time.Second)
		signers[follower.member.ID].setAway(false)
		l.allSign(signers[1], "key", "meanwhile")
		if follower.current("main") != before {
			t.Error("the replica was rebuilt")
		}
		l.stop()
	})
}

func TestReplicaWithASignerIsRebuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, signers := withSigners(t, 33)
		_, follower := l.role("main")
		l.put(l.node(0), "main", "key", "before")
		l.rebuild(follower)
		l.with(follower, "setting a policy", func(ctx context.Context, v *vault.Vault) error {
			doc, number := v.Policy()
			doc.Once = []string{"evidence/"}
			_, err := v.SetPolicy(ctx, doc, number)
			return err
		})
		l.put(follower.now().node.Load(), "main", "key", "after")
		l.allSign(signers[1], "key", "after")
		if _, err := follower.current("main").Rotate(t.Context()); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("rotating keys that signers hold: %v", err)
		}
		l.stop()
	})
}
