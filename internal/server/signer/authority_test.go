//go:build !wasip1

package signer

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// TestNoHandover asks for what serves a thief in the server best: the log key's word that another one
// takes its place. With that he signs a second history himself, and leads on to it who knows the log.
func TestNoHandover(t *testing.T) {
	store := newStore(t, "main")
	log, err := os.ReadFile(filepath.Join(store, "vaults/main/log/log-0000000000000000.jsonl"))
	check(t, err)
	first, _, _ := bytes.Cut(log, []byte("\n"))
	before, err := os.ReadFile(filepath.Join(store, "vaults/main/meta/authority/current.json"))
	check(t, err)
	before = bytes.TrimSuffix(before, []byte("\n"))
	genesis, err := record.Parse(first)
	check(t, err)
	g := genesis.Body.(*record.Genesis)
	old, err := record.ParseAuthority(before)
	check(t, err)
	known := proof.KeysOf(old, record.RoleLog)[0]
	key, err := proof.ParseVKey(known)
	check(t, err)

	thief, err := proof.GenerateKeys(g.Origin, rand.Reader)
	check(t, err)
	next := record.Authority{Threshold: 1, Keys: []record.AuthorityKey{{Roles: []string{record.RoleAuthority, record.RoleLog}, VKey: thief.Log.VKey}}}
	text, err := next.Append(nil)
	check(t, err)
	doc := &record.Document{Kind: record.KindAuthority, Number: 1, Doc: record.IDOf(text)}
	message := doc.SignedMessage(g.Vault, 0, merkle.LeafHash(first))
	own, err := proof.NewMessageSigner(thief.Log.SKey)
	check(t, err)
	p := &proof.Proposal{}
	sig, err := own.Sign(message)
	check(t, err)
	p.Add(sig)
	sig, err = NewClient(newDesk(t, store, "main").socket).SignDocument(key, message)
	if errors.Is(err, base.ErrRefused) {
		return
	}
	check(t, err)
	p.Add(sig)
	doc.Sigs = p.Sigs
	second, err := record.New(1, time.Now().UTC(), doc).Append(nil)
	check(t, err)

	signer, err := proof.NewSigner(thief.Log.SKey)
	check(t, err)
	root := merkle.RootOf([]merkle.Hash{merkle.LeafHash(first), merkle.LeafHash(second)})
	note, err := signer.SignCheckpoint(proof.Checkpoint{Origin: g.Origin, Size: 2, Root: root})
	check(t, err)
	file := proof.HandoverProof{Succession: proof.Succession{Records: [][]byte{first, second}, Documents: [][]byte{before, text}}, Checkpoint: note}.Encode()
	v, err := proof.NewVerifier(known)
	check(t, err)
	v, err = v.Follow(file)
	t.Errorf("the log's key was handed over to a thief: who knew %s now knows %s (%v)", known, v.LogKeys(), err)
}

// TestAuthorityBySignature changes the authority of a vault whose keys are with a signer: a person signs
// the proposal where they are.
func TestAuthorityBySignature(t *testing.T) {
	store := newStore(t, "main")
	d := newDesk(t, store, "main")
	v, end, err := d.vault(store, "main")
	check(t, err)
	safe, err := proof.GenerateKey("safe", proof.TypeEd25519, rand.Reader)
	check(t, err)
	p, err := v.ProposeAuthority(rules.AuthorityChange{Add: []string{safe.VKey}})
	check(t, err)
	if _, err := v.Enact(t.Context(), p); !errors.Is(err, base.ErrRefused) {
		t.Errorf("without a person: %v", err)
	}
	skey, err := os.ReadFile(filepath.Join(d.dir, "main-log.skey"))
	check(t, err)
	person, err := proof.NewMessageSigner(string(bytes.TrimSpace(skey)))
	check(t, err)
	check(t, p.Sign(person))
	_, err = v.Enact(t.Context(), p)
	check(t, err)
	if _, number := v.Authority(); number != 1 {
		t.Errorf("authority %d is in force", number)
	}
	_, err = put(v, "behind it")
	check(t, errors.Join(err, end()))
}
