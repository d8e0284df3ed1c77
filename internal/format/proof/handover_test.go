package proof

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

// reigning is a log of nothing but authorities, and all of their keys.
type reigning struct {
	t      testing.TB
	origin string
	log    []Keys // of each authority
	Succession
}

// leafTree reads hashes of a tree from its leaves.
type leafTree [][]byte

func (l leafTree) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, len(ids))
	for i, id := range ids {
		var leaves []merkle.Hash
		for _, line := range l[id.Index<<id.Level : (id.Index+1)<<id.Level] {
			leaves = append(leaves, merkle.LeafHash(line))
		}
		hashes[i] = merkle.RootOf(leaves)
	}
	return hashes, nil
}

func newReigning(t testing.TB) *reigning {
	r := &reigning{t: t, origin: "ledger.example/log"}
	keys := testKeys(t, r.origin, "authority 0")
	doc := r.document(1, record.AuthorityKey{Roles: []string{"authority", "log"}, VKey: keys.Log.VKey})
	g := record.DefaultGenesis()
	g.Vault[0], g.Store[0], g.Name, g.Origin = 7, 7, "main", r.origin
	g.Authority, g.Policy = record.IDOf(doc), record.IDOf([]byte("policy"))
	r.add(keys, doc, &g)
	return r
}

func (r *reigning) document(threshold uint64, keys ...record.AuthorityKey) []byte {
	r.t.Helper()
	slices.SortFunc(keys, func(a, b record.AuthorityKey) int { return strings.Compare(a.VKey, b.VKey) })
	doc, err := (&record.Authority{Threshold: threshold, Keys: keys}).Append(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return doc
}

func (r *reigning) add(keys Keys, doc []byte, body record.Body) {
	r.t.Helper()
	line, err := record.New(uint64(len(r.Records)), epoch, body).Append(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	r.log, r.Records, r.Documents = append(r.log, keys), append(r.Records, line), append(r.Documents, doc)
}

// next puts a document into force that some keys have signed.
func (r *reigning) next(keys Keys, doc []byte, skeys ...string) {
	r.t.Helper()
	n := len(r.Records)
	d := &record.Document{Kind: record.KindAuthority, Number: uint64(n), Doc: record.IDOf(doc)}
	var id record.VaultID
	id[0] = 7
	p := &Proposal{}
	for _, skey := range skeys {
		s, err := NewMessageSigner(skey)
		if err != nil {
			r.t.Fatal(err)
		}
		sig, err := s.Sign(d.SignedMessage(id, uint64(n-1), merkle.LeafHash(r.Records[n-1])))
		if err != nil {
			r.t.Fatal(err)
		}
		p.Add(sig)
	}
	d.Sigs = p.Sigs
	r.add(keys, doc, d)
}

// rotate is the common case.
func (r *reigning) rotate() {
	r.t.Helper()
	keys := testKeys(r.t, r.origin, fmt.Sprint("authority ", len(r.log)))
	r.next(keys, r.document(1, record.AuthorityKey{Roles: []string{"authority", "log"}, VKey: keys.Log.VKey}), r.log[len(r.log)-1].Log.SKey, keys.Log.SKey)
}

// file is the proof, under a checkpoint by a key.
func (r *reigning) file(skey string) []byte {
	r.t.Helper()
	var leaves []merkle.Hash
	var seqs []uint64
	for i, line := range r.Records {
		leaves, seqs = append(leaves, merkle.LeafHash(line)), append(seqs, uint64(i))
	}
	path, err := merkle.MultiProof(seqs, uint64(len(leaves)), leafTree(r.Records))
	if err != nil {
		r.t.Fatal(err)
	}
	note, err := mustSigner(r.t, skey).SignCheckpoint(Checkpoint{Origin: r.origin, Size: uint64(len(leaves)), Root: merkle.RootOf(leaves)})
	if err != nil {
		r.t.Fatal(err)
	}
	return HandoverProof{Succession: r.Succession, Path: path, Checkpoint: note}.Encode()
}

func verifierFor(t testing.TB, vkey string) *Verifier {
	t.Helper()
	v, err := NewVerifier(vkey)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestHandoverBits: no bit of a handover can change and leave it valid.
func TestHandoverBits(t *testing.T) {
	tally.FromCI(t)
	r := newReigning(t)
	r.rotate()
	r.rotate()
	file := r.file(r.log[2].Log.SKey)
	v := verifierFor(t, r.log[0].Log.VKey)
	next, err := v.Follow(file)
	if err != nil || !slices.Equal(next.LogKeys(), []string{r.log[2].Log.VKey}) || len(next.FormerKeys()) != 2 {
		t.Fatalf("it leads to %v, %v", next, err)
	}
	step := 1
	if testing.Short() {
		step = 7
	}
	for bit := 0; bit < 8*len(file); bit += step {
		changed := bytes.Clone(file)
		changed[bit/8] ^= 1 << (bit % 8)
		if _, err := v.Follow(changed); err == nil || !typed(err) && !errors.Is(err, ErrSubject) {
			t.Fatalf("bit %d of %q: %v", bit, clip(changed[bit/8:]), err)
		}
		if again := resum(changed); bytes.Equal(again, file) {
			continue // it was the sum alone
		} else if _, err := v.Follow(again); err == nil || !typed(err) && !errors.Is(err, ErrSubject) {
			t.Fatalf("bit %d, with another sum: %v", bit, err)
		}
	}
}

// TestForgedHandovers: what a thief of an old key, or anybody else, can put together.
func TestForgedHandovers(t *testing.T) {
	thief := testKeys(t, "ledger.example/log", "thief")
	safe := testKeys(t, "safe", "safe")
	plain := func(keys Keys) []record.AuthorityKey {
		return []record.AuthorityKey{{Roles: []string{"authority", "log"}, VKey: keys.Log.VKey}}
	}
	apart := func(keys Keys) []record.AuthorityKey {
		return []record.AuthorityKey{{Roles: []string{"log"}, VKey: keys.Log.VKey}, {Roles: []string{"authority"}, VKey: safe.Log.VKey}}
	}
	for name, c := range map[string]struct {
		make func(r *reigning) []byte
		want error
	}{
		"nobody's successor": {func(r *reigning) []byte {
			r.next(thief, r.document(1, plain(thief)...), thief.Log.SKey)
			return r.file(thief.Log.SKey)
		}, ErrSignature},
		"a checkpoint by the old key": {func(r *reigning) []byte {
			r.rotate()
			return r.file(r.log[0].Log.SKey)
		}, ErrSignature},
		"a later successor by the first key, which is not in force": {func(r *reigning) []byte {
			r.rotate()
			r.next(thief, r.document(1, plain(thief)...), r.log[0].Log.SKey, thief.Log.SKey)
			return r.file(thief.Log.SKey)
		}, ErrSignature},
		"by the log's key, where another one is the authority": {func(r *reigning) []byte {
			r.next(r.log[0], r.document(1, apart(r.log[0])...), r.log[0].Log.SKey, safe.Log.SKey)
			r.next(thief, r.document(1, apart(thief)...), r.log[0].Log.SKey, thief.Log.SKey)
			return r.file(thief.Log.SKey)
		}, ErrSignature},
		"by the authority, without the log's old key": {func(r *reigning) []byte {
			r.next(r.log[0], r.document(1, apart(r.log[0])...), r.log[0].Log.SKey, safe.Log.SKey)
			r.next(thief, r.document(1, apart(thief)...), safe.Log.SKey)
			return r.file(thief.Log.SKey)
		}, ErrSignature},
		"a log key of another name": {func(r *reigning) []byte {
			other := testKeys(r.t, "other.example/log", "x")
			r.next(other, r.document(1, plain(other)...), r.log[0].Log.SKey, other.Log.SKey)
			return r.file(r.log[0].Log.SKey)
		}, ErrFormat},
		"a gap": {func(r *reigning) []byte {
			r.rotate()
			r.rotate()
			r.Records, r.Documents = slices.Delete(r.Records, 1, 2), slices.Delete(r.Documents, 1, 2)
			return r.file(r.log[2].Log.SKey)
		}, ErrFormat},
		"another document": {func(r *reigning) []byte {
			r.rotate()
			r.Documents[1] = r.document(1, plain(thief)...)
			return r.file(thief.Log.SKey)
		}, ErrFormat},
	} {
		r := newReigning(t)
		first := r.log[0].Log.VKey
		if _, err := verifierFor(t, first).Follow(c.make(r)); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, wanted %v", name, err, c.want)
		}
	}
	// Without a rotation it says that the key is the one of now.
	r := newReigning(t)
	if next, err := verifierFor(t, r.log[0].Log.VKey).Follow(r.file(r.log[0].Log.SKey)); err != nil || next.LogKeys()[0] != r.log[0].Log.VKey {
		t.Errorf("the first authority: %v", err)
	}
	if _, err := verifierFor(t, thief.Log.VKey).Follow(r.file(r.log[0].Log.SKey)); !errors.Is(err, ErrSignature) {
		t.Errorf("for who knows another key: %v", err)
	}
	// A proof about something else is none.
	if _, err := verifierFor(t, r.log[0].Log.VKey).Follow(ConsistencyProof{Size: 1}.Encode()); !errors.Is(err, ErrSubject) {
		t.Errorf("another claim: %v", err)
	}
}

// FuzzHandover: whatever verifies leads to a key that the log has had.
func FuzzHandover(f *testing.F) {
	r := newReigning(f)
	first := verifierFor(f, r.log[0].Log.VKey)
	f.Add(r.file(r.log[0].Log.SKey))
	r.rotate()
	f.Add(r.file(r.log[1].Log.SKey))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, file := range [][]byte{b, resum(b)} {
			next, err := first.Follow(file)
			if err != nil {
				if !typed(err) && !errors.Is(err, ErrSubject) {
					t.Fatalf("untyped error %v", err)
				}
				continue
			}
			if key := next.LogKeys()[0]; key != r.log[0].Log.VKey && key != r.log[1].Log.VKey {
				t.Fatalf("it leads to %s", key)
			}
		}
	})
}

// FuzzParseProposal: what parses is spelled the same way.
func FuzzParseProposal(f *testing.F) {
	p := &Proposal{Origin: "ledger.example/log", Kind: record.KindAuthority, Number: 1, Text: []byte(`{"v":1}`)}
	f.Add(p.Encode())
	s, err := NewMessageSigner(testKeys(f, "ledger.example/log", "x").Log.SKey)
	if err == nil {
		err = p.Sign(s)
	}
	if err != nil {
		f.Fatal(err)
	}
	f.Add(p.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := ParseProposal(b)
		if err == nil && !bytes.Equal(p.Encode(), b) {
			t.Fatalf("%q is spelled %q", b, p.Encode())
		}
		if err != nil && !errors.Is(err, ErrFormat) && !errors.Is(err, ErrUnknownVersion) {
			t.Fatalf("untyped error %v", err)
		}
	})
}

// TestInventedGenesis: somebody who has no key of the log invents a first authority in which the log's
// public key stands beside his own.
func TestInventedGenesis(t *testing.T) {
	honest := newReigning(t)
	known := honest.log[0].Log.VKey
	for i := range 16 { // keys are sorted, and his may be the first or the second
		r, forger := &reigning{t: t, origin: honest.origin}, testKeys(t, honest.origin, fmt.Sprint("forger ", i))
		doc := r.document(1, record.AuthorityKey{Roles: []string{"authority", "log"}, VKey: forger.Log.VKey}, record.AuthorityKey{Roles: []string{"log"}, VKey: known})
		g := record.DefaultGenesis()
		g.Name, g.Origin, g.Authority = "main", r.origin, record.IDOf(doc)
		r.add(forger, doc, &g)
		if next, err := verifierFor(t, known).Follow(r.file(forger.Log.SKey)); err == nil {
			t.Fatalf("who knows the log by %s is led to %s", known, next.LogKeys())
		} else if errors.Is(err, ErrDamaged) {
			t.Fatalf("the log is blamed: %v", err)
		}
	}
}

// TestAuthorityOfManyKeys is a document that anybody can send. To refuse it takes about ten times as long as to read its
// keys; to compare each with each would take hundreds.
func TestAuthorityOfManyKeys(t *testing.T) {
	tally.FromCI(t)
	refuseManyKeys(t)
}

func BenchmarkAuthorityOfManyKeys(b *testing.B) { speed.Run(b, refuseManyKeys) }

func refuseManyKeys(t testing.TB) {
	a := &record.Authority{Threshold: 1}
	var sigs []record.Sig
	for i := range 30_000 {
		public := sha256.Sum256(fmt.Append(nil, i))
		key, err := newVKey("k", TypeEd25519, public[:])
		if err != nil {
			t.Fatal(err)
		}
		a.Keys = append(a.Keys, record.AuthorityKey{VKey: key.String(), Roles: []string{record.RoleAuthority}})
		if i < 400 {
			sigs = append(sigs, record.Sig{Key: key.KeyName()})
		}
	}
	least := func(do func()) time.Duration {
		took := time.Hour
		for range 3 {
			began := time.Now()
			do()
			took = min(took, time.Since(began))
		}
		return took
	}
	reading := least(func() {
		for _, k := range a.Keys {
			_, _ = ParseVKey(k.VKey)
		}
	})
	refusing := least(func() {
		if CheckAuthority("k", a) == nil || VerifyDocument(a, nil, sigs) == nil {
			t.Error("it has no key of the log and no good signature, and is accepted")
		}
	})
	t.Logf("reading %v, refusing %v", reading, refusing)
	speed.AtMost(t, "refusing", refusing, 100*reading)
}
