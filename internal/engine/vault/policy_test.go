package vault_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestPolicyOfSigners lets a policy ask for signatures, and tries every way around
// it.
func TestPolicyOfSigners(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	alice, aliceKey := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	lattice, latticeKey := vaulttest.ActorKey(t, "alice-2", proof.TypeMLDSA44)
	mallory, _ := vaulttest.ActorKey(t, "mallory", proof.TypeEd25519)
	if _, err := s.SetPolicy(func(p *record.Policy) {
		p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{aliceKey, latticeKey}}, {Actor: "retired"}}
		p.Classes = []string{"archive", "main"}
	}); err != nil {
		t.Fatal(err)
	}
	as := func(actor string, tx *vault.Tx) *vault.Tx { tx.Actor = actor; return tx }
	in := func(class string, tx *vault.Tx) *vault.Tx { tx.Class = class; return tx }
	stolen := func(tx *vault.Tx) *vault.Tx { // the signature of another request
		tx.Actor, tx.Sign = "alice", func(vault record.VaultID, _ record.ID) (record.Sig, error) {
			return alice.SignRequest(vault, record.IDOf([]byte("another request")))
		}
		return tx
	}
	elsewhere := func(tx *vault.Tx) *vault.Tx { // of another vault
		tx.Actor, tx.Sign = "alice", func(_ record.VaultID, req record.ID) (record.Sig, error) {
			return alice.SignRequest(record.VaultID{1}, req)
		}
		return tx
	}
	renamed := func(tx *vault.Tx) *vault.Tx { // a good signature under the name of another key
		tx.Actor, tx.Sign = "alice", func(vault record.VaultID, req record.ID) (record.Sig, error) {
			sig, err := mallory.SignRequest(vault, req)
			sig.Key = record.KeyIDOf(aliceKey)
			return sig, err
		}
		return tx
	}
	for _, c := range []struct {
		name string
		tx   func(*vault.Tx) *vault.Tx
		want error
		says string
	}{
		{"signed", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "alice", alice) }, nil, ""},
		{"signed by the second key", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "alice", lattice) }, nil, ""},
		{"another actor", func(tx *vault.Tx) *vault.Tx { return as("bob", tx) }, nil, ""},
		{"no actor", func(tx *vault.Tx) *vault.Tx { return as("", tx) }, nil, ""},
		{"a new class", func(tx *vault.Tx) *vault.Tx { return in("archive", as("bob", tx)) }, nil, ""},
		{"not signed", func(tx *vault.Tx) *vault.Tx { return as("alice", tx) }, base.ErrDenied, record.KeyIDOf(aliceKey)},
		{"another's key", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "alice", mallory) }, base.ErrDenied, record.KeyIDOf(mallory.VKey())},
		{"another's key under her key's name", renamed, base.ErrDenied, "alice"},
		{"another's signature", stolen, base.ErrDenied, "alice"},
		{"another vault's", elsewhere, base.ErrDenied, "alice"},
		{"signed by an unknown actor", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "mallory", mallory) }, base.ErrDenied, "mallory"},
		{"her key, another actor", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "bob", alice) }, base.ErrDenied, "bob"},
		{"retired", func(tx *vault.Tx) *vault.Tx { return as("retired", tx) }, base.ErrDenied, "retired"},
		{"retired, signed", func(tx *vault.Tx) *vault.Tx { return vaulttest.Signed(tx, "retired", alice) }, base.ErrDenied, "retired"},
		{"an unknown class", func(tx *vault.Tx) *vault.Tx { return in("trial", as("bob", tx)) }, base.ErrInvalid, "trial"},
	} {
		size := s.Vault.View().Size()
		_, err := vaulttest.CommitGroup(s.Vault, c.tx(vaulttest.Put(c.name, "v")))
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, wanted %v and %q", c.name, err, c.want, c.says)
		}
		if _, there := s.Vault.View().Get([]byte(c.name)); (there == nil) != (c.want == nil) {
			t.Errorf("%s: key: %v", c.name, there)
		}
		if (s.Vault.View().Size() == size) != (c.want != nil) {
			t.Errorf("%s: the log went from %d to %d", c.name, size, s.Vault.View().Size())
		}
	}
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Refuse = true }); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s.Reopen()
	if _, err := vaulttest.CommitGroup(s.Vault, as("bob", vaulttest.Put("late", "v"))); !errors.Is(err, base.ErrDenied) {
		t.Errorf("others are refused, and bob gets %v", err)
	}
	s.Group(vaulttest.Signed(vaulttest.Put("alice's", "v"), "alice", alice))
	doc, number := s.Vault.Policy()
	if number != 2 || !doc.Refuse || len(doc.Actors) != 2 {
		t.Errorf("policy %d in force is %+v", number, doc)
	}
	doc.Actors[0].Keys[0] = "changed by its owner"
	if again, _ := s.Vault.Policy(); again.Actors[0].Keys[0] != aliceKey {
		t.Error("the policy in force can be changed from outside")
	}
	s.Close()
	if text, err := (&record.Policy{Features: doc.Features, Classes: doc.Classes, Actors: []record.PolicyActor{{Actor: "alice", Keys: []string{aliceKey, latticeKey}}, {Actor: "retired"}}, Refuse: true}).Append(nil); err != nil || string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.PolicyFile)) != string(text)+"\n" {
		t.Errorf("%s holds %s, wanted %s, %v", vaultdir.PolicyFile, vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.PolicyFile), text, err)
	}
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestPolicyChanges holds the rules for one policy after another.
func TestPolicyChanges(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	_, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	first, _ := s.Vault.Policy()
	for name, c := range map[string]struct {
		change func(*record.Policy)
		want   error
	}{
		"a feature less":    {func(p *record.Policy) { p.Features = p.Features[1:] }, base.ErrInvalid},
		"no default":        {func(p *record.Policy) { p.Classes = []string{"archive"} }, base.ErrInvalid},
		"class log":         {func(p *record.Policy) { p.Classes = []string{"log", "main"} }, base.ErrInvalid},
		"not sorted":        {func(p *record.Policy) { p.Actors = []record.PolicyActor{{Actor: "b"}, {Actor: "a"}} }, base.ErrInvalid},
		"no key":            {func(p *record.Policy) { p.Actors = []record.PolicyActor{{Actor: "b", Keys: []string{"alice"}}} }, base.ErrInvalid},
		"a feature to come": {func(p *record.Policy) { p.Features = append(p.Features, "zoning/3") }, base.ErrInvalid},
		"a weak key":        {func(p *record.Policy) { p.Actors = []record.PolicyActor{{Actor: "b", Keys: []string{weakKey()}}} }, base.ErrInvalid},
		"too many": {func(p *record.Policy) {
			for i := range rules.MaxPolicy / 256 {
				p.Actors = append(p.Actors, record.PolicyActor{Actor: fmt.Sprintf("%0256d", i)})
			}
		}, base.ErrLimit},
	} {
		size := s.Vault.View().Size()
		if _, err := s.SetPolicy(c.change); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, wanted %v", name, err, c.want)
		}
		if got, number := s.Vault.Policy(); number != 0 || len(got.Actors) != 0 || s.Vault.View().Size() != size {
			t.Errorf("%s: policy %d is in force: %+v", name, number, got)
		}
	}

	// Two who change the same policy: the second hears of the first, also within one group.
	second := first
	second.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
	third := first
	third.Refuse = true
	a, err1 := s.Vault.EncodePolicy(second, 0)
	b, err2 := s.Vault.EncodePolicy(third, 0)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	receipts, err := vaulttest.GroupOf(s.Vault, a, b)
	if receipts[0] == nil || receipts[1] != nil || !errors.Is(err, base.ErrConflict) {
		t.Errorf("two changes at once: %v, %v", receipts, err)
	}

	// A transaction that its caller judged by the old policy is judged again.
	old, err := s.Vault.Encode(vaulttest.Put("k", "v"))
	if err != nil {
		t.Fatal(err)
	}
	next, _ := s.Vault.Policy()
	next.Refuse = true
	change, err := s.Vault.EncodePolicy(next, 1)
	if err != nil {
		t.Fatal(err)
	}
	receipts, err = vaulttest.GroupOf(s.Vault, change, old)
	if receipts[0] == nil || receipts[1] != nil || !errors.Is(err, base.ErrDenied) {
		t.Errorf("an old request under a new policy: %v, %v", receipts, err)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// weakKey is an Ed25519 key under which anybody can sign: a point of order 4.
func weakKey() string {
	public := make([]byte, 33)
	public[0] = proof.TypeEd25519
	sum := sha256.Sum256(append([]byte("weak\n"), public...))
	return fmt.Sprintf("weak+%x+%s", sum[:4], base64.StdEncoding.EncodeToString(public))
}

// TestWeakKeySignsNothing puts a weak key into force past the checks, as an
// authority of another program might: nobody can write with it.
func TestWeakKeySignsNothing(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	doc, _ := s.Vault.Policy()
	doc.Actors = []record.PolicyActor{{Actor: "b", Keys: []string{weakKey()}}}
	text, err := doc.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	document(s, 1, string(text), true)
	s.Close()
	s.Reopen()
	tx := vaulttest.Put("k", "v")
	tx.Actor, tx.Sign = "b", func(record.VaultID, record.ID) (record.Sig, error) {
		sig := make([]byte, 64) // under this key good for some messages
		sig[0] = 1
		return record.Sig{Key: record.KeyIDOf(weakKey()), Sig: sig}, nil
	}
	if _, err := vaulttest.CommitGroup(s.Vault, tx); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a weak key signs: %v", err)
	}
	s.Close()
}

// TestRefusedPolicyIsForgotten refuses the group of a policy before its first byte.
func TestRefusedPolicyIsForgotten(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	doc, number := s.Vault.Policy()
	doc.Refuse = true
	r, err := s.Vault.EncodePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	g := s.Vault.Committer().NewGroup()
	s.Vault.Committer().Take(g, r)
	s.Vault.Committer().Persisted(g, nil, base.ErrFull)
	if d := <-r.Done; !errors.Is(d.Err, base.ErrFull) {
		t.Errorf("the refused policy gives %v", d.Err)
	}
	s.Group(vaulttest.Put("b", "still allowed"))
	s.Close()
	s.Reopen()
	s.Group(vaulttest.Put("c", "still allowed"))
	s.Close()
}

// TestForgedPolicyRecords writes records of policies that the authority has not
// signed, or that do not follow the one before: no open takes them.
func TestForgedPolicyRecords(t *testing.T) {
	for _, c := range []struct {
		name   string
		number uint64
		doc    string
		sign   bool
		want   string
	}{
		{"not signed by the authority", 1, `{"v":1,"kind":"policy","features":FEATURES,"classes":["main"]}`, false, "0 valid signatures"},
		{"number 2 after 0", 2, `{"v":1,"kind":"policy","features":FEATURES,"classes":["main"]}`, true, "policy 2 follows policy 0"},
		{"a feature less", 1, `{"v":1,"kind":"policy","features":["tx/1"],"classes":["main"]}`, true, "cannot be removed"},
		{"no document", 1, `{"v":1,"kind":"policy"}`, true, "policy sha256:"},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := fsx.NewMem()
			s := vaulttest.NewScript(t, mem, vaulttest.Small)
			s.Group(vaulttest.Put("a", "1"))
			features := `["` + strings.Join(s.Vault.Ledger().Genesis.Features, `","`) + `"]`
			document(s, c.number, strings.Replace(c.doc, "FEATURES", features, 1), c.sign)
			s.Close()
			var err error
			if s.Store, err = vaulttest.Open(context.Background(), s.Host, vaulttest.ScriptOptions()); err != nil {
				t.Fatal(err)
			}
			if _, err = s.Store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("it opens with %v, wanted %q", err, c.want)
			}
			s.Close()
			if r := vaulttest.CheckAll(t, mem, true); !strings.Contains(fmt.Sprint(r.Findings), c.want) {
				t.Errorf("check finds %v", r.Findings)
			}
		})
	}
}

// document writes the record of a policy and its document in a group of its own.
func document(s *vaulttest.Script, number uint64, text string, sign bool) {
	s.T.Helper()
	v := s.Vault
	d := &record.Document{Kind: record.KindPolicy, Number: number, Doc: record.IDOf([]byte(text))}
	message := d.SignedMessage(v.Ledger().Genesis.Vault, v.Ledger().Tip.Policy.Seq, v.Ledger().Tip.Policy.Leaf)
	author := v.SigningKeys().Author()
	if !sign {
		author, _ = vaulttest.ActorKey(s.T, v.Ledger().Genesis.Origin, proof.TypeEd25519)
	}
	sig, err := author.Sign(message)
	if err != nil {
		s.T.Fatal(err)
	}
	d.Sigs = []record.Sig{sig}
	g := v.Committer().NewGroup()
	if err := v.Committer().Add(g, d); err != nil {
		s.T.Fatal(err)
	}
	v.Committer().Mention(g, vaultdir.ClassLog, block.Artifact{ID: d.Doc, Bytes: []byte(text)}, 0)
	if err := errors.Join(v.Committer().Seal(g), v.Committer().Persist(g)); err != nil {
		s.T.Fatal(err)
	}
	v.Committer().ForgetPending(g)
}

// TestPolicyOfTheFuture opens a ledger whose newest policy is of a version that
// this program does not know.
func TestPolicyOfTheFuture(t *testing.T) {
	for name, doc := range map[string]string{
		"policy/5": `{"v":5,"kind":"policy","anything":[]}`,
		"zoning/3": `{"v":1,"kind":"policy","features":["authority/1","block/1","commit/1","genesis/1","policy/1","tx/1","zoning/3"],"classes":["main"]}`,
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		s.Group(vaulttest.Put("a", "1"))
		document(s, 1, doc, true)
		s.Close()
		s.Reopen()
		if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("b", "2")); !errors.Is(err, base.ErrReadOnly) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: a write gives %v", name, err)
		}
		if _, err := s.Vault.View().Get([]byte("a")); err != nil {
			t.Error(err)
		}
		if r, err := check.Run(t.Context(), s.Store, "main", check.Options{}); !errors.Is(err, base.ErrUnsupported) || len(r.Findings) > 0 {
			t.Errorf("%s: check gives %+v, %v", name, r, err)
		}
		s.Close()
	}
}

// TestCheckFindsWhatThePolicyForbids writes transactions past the policy: a check
// names them.
func TestCheckFindsWhatThePolicyForbids(t *testing.T) {
	alice, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	bad, err := alice.Sign([]byte("something else"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, actor, class string
		sig                *record.Sig
		fine               bool
	}{
		{"nothing forbidden", "bob", "", nil, true},
		{"not signed", "alice", "", nil, false},
		{"badly signed", "alice", "", &bad, false},
		{"signed by somebody unknown", "bob", "", &bad, false},
		{"of an unknown class", "bob", "trial", nil, false},
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		if _, err := s.SetPolicy(func(p *record.Policy) {
			p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
		}); err != nil {
			t.Fatal(err)
		}
		// A committer that has forgotten the policy.
		inForce := s.Vault.Ledger().Tip.Policy
		open := *inForce
		open.Actors, open.Classes = nil, []string{"main", "trial"}
		view, l := s.Vault.View(), s.Vault.Ledger()
		l.Tip.Policy = &open
		l.Current.Store(l.ViewAt(&l.Tip, view.CommitText(), ledger.SignedCheckpoint{Head: view.Head(), Note: view.Note()}))
		tx := vaulttest.Put("k", "v")
		tx.Actor, tx.Class = c.actor, c.class
		r, err := s.Vault.Encode(tx)
		if err != nil {
			t.Fatal(err)
		}
		*r.Sig() = c.sig
		if _, err := vaulttest.GroupOf(s.Vault, r); err != nil {
			t.Fatal(err)
		}
		s.Close()
		if found := fmt.Sprint(vaulttest.CheckAll(t, mem, true).Findings); strings.Contains(found, "policy 1 did not allow it") == c.fine {
			t.Errorf("%s: check finds %v", c.name, found)
		}
	}
}

// TestSignatureIsSpent commits a signed request again, as somebody would who found
// the signature in the log: it has no second effect, also after a restart.
func TestSignatureIsSpent(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	alice, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	if _, err := s.SetPolicy(func(p *record.Policy) {
		p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
	}); err != nil {
		t.Fatal(err)
	}
	first := s.Group(vaulttest.Signed(vaulttest.Put("limit", "1000"), "alice", alice))[0]
	s.Group(vaulttest.Signed(vaulttest.Put("limit", "0"), "alice", alice))
	line, err := s.Vault.View().Record(first.Seq)
	if err != nil {
		t.Fatal(err)
	}
	rec, err := record.Parse(line)
	if err != nil {
		t.Fatal(err)
	}
	sig := *rec.Body.(*record.Tx).Sig
	stolen := func() *vault.Tx {
		tx := vaulttest.Put("limit", "1000")
		tx.Actor, tx.Sign = "alice", func(record.VaultID, record.ID) (record.Sig, error) { return sig, nil }
		return tx
	}
	refused := func(when string) {
		t.Helper()
		var conflict *base.ConflictError
		if _, err := vaulttest.CommitGroup(s.Vault, stolen()); !errors.As(err, &conflict) || conflict.Seq != first.Seq {
			t.Errorf("%s: %v", when, err)
		}
	}
	refused("at once")
	s.Close()
	s.Reopen()
	refused("after a restart")
	fresh := vaulttest.Signed(vaulttest.Put("limit", "1000"), "alice", alice)
	fresh.ID = "she wants it again"
	s.Group(fresh)
	// A group that was refused has spent nothing.
	r, err := s.Vault.Encode(vaulttest.Signed(vaulttest.Put("limit", "5"), "alice", alice))
	if err != nil {
		t.Fatal(err)
	}
	g := s.Vault.Committer().NewGroup()
	s.Vault.Committer().Take(g, r)
	s.Vault.Committer().Persisted(g, nil, base.ErrFull)
	<-r.Done
	s.Group(vaulttest.Signed(vaulttest.Put("limit", "5"), "alice", alice))
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestProveSigned proves signed transactions, narrow and wide, and shows that the
// proof is worth nothing for another key.
func TestProveSigned(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	signers := map[string]string{}
	var actors []record.PolicyActor
	keys := map[string]*proof.MessageSigner{}
	for _, typ := range []byte{proof.TypeEd25519, proof.TypeMLDSA44} {
		name := fmt.Sprint("actor-", typ)
		signer, key := vaulttest.ActorKey(t, name, typ)
		keys[name], signers[name] = signer, key
		actors = append(actors, record.PolicyActor{Actor: name, Keys: []string{key}})
	}
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Actors = actors }); err != nil {
		t.Fatal(err)
	}
	ver, err := proof.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	_, stranger := vaulttest.ActorKey(t, "actor-1", proof.TypeMLDSA44)
	for name, signer := range keys {
		for what, tx := range map[string]*vault.Tx{"narrow": vaulttest.Put("n"+name, "1"), "wide": vaulttest.Wide("w"+name, 8), "chunked": s.Stage("c"+name, strings.Repeat("x", 300))} {
			r := s.Group(vaulttest.Signed(tx, name, signer))[0]
			file, err := prove.Signed(s.Vault.View(), r.Seq)
			if err != nil {
				t.Fatal(err)
			}
			res, err := ver.Verify(file)
			if err != nil {
				t.Fatalf("%s, %s: %v", name, what, err)
			}
			if c := res.Claim().(proof.Signed); c.Seq != r.Seq || c.Actor != name || len(c.Lines) != tx.Len() || c.Key != record.KeyIDOf(signers[name]) {
				t.Errorf("%s, %s: proven %+v", name, what, c)
			}
			if err := errors.Join(res.CheckActor(signers[name]), res.CheckSubject(fmt.Sprint("signed:", r.Seq))); err != nil {
				t.Errorf("%s, %s: %v", name, what, err)
			}
			for other, key := range signers {
				if err := res.CheckActor(key); other != name && !errors.Is(err, proof.ErrSignature) {
					t.Errorf("%s, %s: the key of %s gives %v", name, what, other, err)
				}
			}
			if err := res.CheckActor(stranger); !errors.Is(err, proof.ErrSignature) {
				t.Errorf("%s, %s: a stranger's key gives %v", name, what, err)
			}
		}
	}
	s.Group(vaulttest.Put("unsigned", "v"))
	if _, err := prove.Signed(s.Vault.View(), s.Vault.View().Seq()-1); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("an unsigned transaction gives %v", err)
	}
	s.Close()
}

// TestRetryUnderAnotherSignature signs a retry anew: the request is the same.
func TestRetryUnderAnotherSignature(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	first, firstKey := vaulttest.ActorKey(t, "a", proof.TypeEd25519)
	second, secondKey := vaulttest.ActorKey(t, "b", proof.TypeEd25519)
	policy := func(keys ...string) {
		if _, err := s.SetPolicy(func(p *record.Policy) {
			p.Actors = []record.PolicyActor{{Actor: "alice", Keys: keys}}
		}); err != nil {
			t.Fatal(err)
		}
	}
	policy(firstKey)
	tx := func(signer *proof.MessageSigner) *vault.Tx {
		tx := vaulttest.Signed(vaulttest.Put("k", "v"), "alice", signer)
		tx.ID = "once"
		return tx
	}
	r := s.Group(tx(first))[0]
	policy(secondKey)
	again := s.Group(tx(second))[0]
	if !again.Replayed || again.Seq != r.Seq || !bytes.Equal(again.Checkpoint, r.Checkpoint) {
		t.Errorf("the retry gives %+v, the first gave %+v", again, r)
	}
	// Its key was taken away meanwhile: it is the request that was written all the same.
	again = s.Group(tx(first))[0]
	if !again.Replayed || again.Seq != r.Seq {
		t.Errorf("a retry with the key that was taken away gives %+v", again)
	}
	other := tx(first)
	other.ID = "twice"
	if _, err := vaulttest.CommitGroup(s.Vault, other); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a new request with the key that was taken away gives %v", err)
	}
	s.Close()
}

// TestSignerKeepsItsBuffer lets a signer use one buffer for all signatures.
func TestSignerKeepsItsBuffer(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	alice, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	if _, err := s.SetPolicy(func(p *record.Policy) {
		p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
	}); err != nil {
		t.Fatal(err)
	}
	var buffer [64]byte
	tx := func(k string) *vault.Tx {
		tx := vaulttest.Put(k, "v")
		tx.Actor, tx.Sign = "alice", func(vault record.VaultID, req record.ID) (record.Sig, error) {
			sig, err := alice.SignRequest(vault, req)
			copy(buffer[:], sig.Sig)
			return record.Sig{Key: sig.Key, Sig: buffer[:]}, err
		}
		return tx
	}
	s.Group(tx("a"), tx("b"), tx("c"))
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}
