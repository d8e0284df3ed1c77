package vault_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestRotation changes the keys twice, and leads somebody who holds the first one on.
func TestRotation(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	keys := []string{s.Vault.VKeys()[0]}
	old := s.Vault.View().Checkpoint()
	oldKey := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.LogKey))
	for range 2 {
		r := s.Rotate()
		keys = append(keys, s.Vault.VKeys()[0])
		if _, err := vaulttest.VerifierOf(t, keys[len(keys)-1]).OpenCheckpoint(r.Checkpoint); err != nil {
			t.Errorf("the checkpoint over the record: %v", err)
		}
		if _, err := vaulttest.VerifierOf(t, keys[len(keys)-2]).OpenCheckpoint(r.Checkpoint); !errors.Is(err, proof.ErrSignature) {
			t.Errorf("the old key has signed it: %v", err)
		}
		s.Group(vaulttest.Put("b", "2"))
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		if string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.LogPub)) != keys[len(keys)-1]+"\n" {
			t.Error("the verifier key is not in its file")
		}
		s.Close()
		s.Reopen()
	}
	file, err := prove.Handover(s.Vault.View())
	if err != nil {
		t.Fatal(err)
	}
	present, err := prove.Key(s.Vault.View(), []byte("b"))
	if err != nil {
		t.Fatal(err)
	}
	for i, key := range keys {
		v := vaulttest.VerifierOf(t, key)
		if _, err := v.Verify(present); (err == nil) != (i == len(keys)-1) {
			t.Errorf("key %d without a handover: %v", i, err)
		}
		r, err := v.Verify(file)
		if err != nil {
			t.Fatalf("key %d: %v", i, err)
		}
		if c := r.Claim().(proof.Handover); c.LogKey != keys[2] || c.Number != 2 {
			t.Errorf("key %d: %+v", i, c)
		}
		next, err := v.Follow(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := next.Verify(present); err != nil {
			t.Errorf("key %d with the handover: %v", i, err)
		}
		if i < 2 {
			if _, err := next.OpenCheckpoint(old); !errors.Is(err, proof.ErrSignature) {
				t.Errorf("an old key counts where the handover is known: %v", err)
			}
		}
		if _, err := next.OpenKept(old); err != nil {
			t.Errorf("key %d: a checkpoint that was kept: %v", i, err)
		}
	}
	for _, name := range []string{vaultdir.LogKey, vaultdir.NextLogKey, vaultdir.CosignerKey, vaultdir.NextCosignerKey} {
		if got := string(vaulttest.ReadAll(mem, "vaults/main/"+name)); got == oldKey || strings.Contains(name, "next") != (got == "") {
			t.Errorf("%s holds %d bytes", name, len(got))
		}
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestAuthorityWithOfflineKeys takes the vault's own key out of the authority, and wants two of
// three others from then on.
func TestAuthorityWithOfflineKeys(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	own := record.KeyIDOf(s.Vault.VKeys()[0])
	var offline []*proof.MessageSigner
	var vkeys []string
	for i, name := range []string{"safe", "notary", "board"} {
		typ := proof.TypeEd25519
		if i == 2 {
			typ = proof.TypeMLDSA44
		}
		signer, vkey := vaulttest.ActorKey(t, name, typ)
		offline, vkeys = append(offline, signer), append(vkeys, vkey)
	}
	p := s.Propose(rules.AuthorityChange{Add: vkeys, Remove: []string{own}, Threshold: 2})
	if _, err := s.Enact(p); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "0 valid signatures by authority keys, expected 2") {
		t.Errorf("of the new authority nobody has signed: %v", err)
	}
	copied, err := proof.ParseProposal(p.Encode()) // each signs a copy elsewhere
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Sign(offline[0]), copied.Sign(offline[2]), p.Join(copied)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); !errors.Is(err, base.ErrConflict) {
		t.Errorf("the same proposal again: %v", err)
	}
	if _, err := s.Enact(s.Propose(rules.AuthorityChange{NewKeys: true})); !errors.Is(err, base.ErrDenied) {
		t.Errorf("the vault rotates its keys alone: %v", err)
	}
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Refuse = true }); !errors.Is(err, base.ErrDenied) {
		t.Errorf("the vault sets a policy alone: %v", err)
	}
	doc, number := s.Vault.Policy()
	doc.Refuse = true
	p, err = s.Vault.ProposePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Sign(offline[1]), p.Sign(offline[1])); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "1 valid signatures") {
		t.Errorf("one key that signs twice: %v", err)
	}
	if err := p.Sign(offline[0]); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); err != nil {
		t.Fatal(err)
	}
	if now, _ := s.Vault.Policy(); !now.Refuse {
		t.Error("the policy is not in force")
	}
	s.Close()
	s.Reopen()
	// New keys, made here, signed elsewhere, enacted in another life.
	first := s.Vault.VKeys()[0]
	p = s.Propose(rules.AuthorityChange{NewKeys: true})
	s.Close()
	s.Reopen()
	if err := errors.Join(p.Sign(offline[0]), p.Sign(offline[2])); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); err != nil {
		t.Fatal(err)
	}
	file, err := prove.Handover(s.Vault.View())
	if err != nil {
		t.Fatal(err)
	}
	// The old log key was no authority's, and still leads on: it has signed, too.
	if _, err := vaulttest.VerifierOf(t, first).Follow(file); err != nil {
		t.Error(err)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestRefusedAuthorities proposes what no vault may take.
func TestRefusedAuthorities(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	v := s.Vault
	_, other := vaulttest.ActorKey(t, "other", proof.TypeEd25519)
	renamed := func(vkey, name string) string { // the same public key under another name
		pair, err := proof.GenerateKey(name, proof.TypeEd25519, strings.NewReader(strings.Repeat("k", 32)))
		if err != nil {
			t.Fatal(err)
		}
		return pair.VKey
	}
	twice := []string{renamed("", "one"), renamed("", "two")}
	for name, c := range map[string]struct {
		change rules.AuthorityChange
		want   string
	}{
		"a threshold that nobody can reach": {rules.AuthorityChange{Threshold: 2}, "threshold"},
		"one key under two names":           {rules.AuthorityChange{Add: twice, Threshold: 2}, "one key under two names"},
		"no change":                         {rules.AuthorityChange{}, "already"},
		"nobody is left":                    {rules.AuthorityChange{Remove: []string{record.KeyIDOf(v.VKeys()[0])}}, "threshold"},
		"an unknown key goes":               {rules.AuthorityChange{Remove: []string{"x+00000000"}}, "not among"},
		"no key":                            {rules.AuthorityChange{Add: []string{"x"}}, "verifier key"},
	} {
		if _, err := v.ProposeAuthority(c.change); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	good := s.Propose(rules.AuthorityChange{Add: []string{other}, Threshold: 1})
	edited := func(change func(*record.Authority)) *proof.Proposal {
		p := *good
		a, err := record.ParseAuthority(p.Text)
		if err != nil {
			t.Fatal(err)
		}
		change(a)
		slices.SortFunc(a.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
		if p.Text, err = a.Append(nil); err != nil {
			t.Fatal(err)
		}
		return &p
	}
	logTo := func(vkey string) func(*record.Authority) {
		return func(a *record.Authority) {
			for i := range a.Keys {
				if a.Keys[i].Has(record.RoleLog) {
					a.Keys[i].VKey = vkey
				}
			}
		}
	}
	elsewhere, err := proof.GenerateKey(v.Origin(), proof.TypeEd25519, strings.NewReader(strings.Repeat("e", 32)))
	if err != nil {
		t.Fatal(err)
	}
	replayed := *good
	replayed.After = 1
	if err := replayed.Sign(v.SigningKeys().Author()); err != nil { // a signature for another place in the history
		t.Fatal(err)
	}
	replayed.After = good.After
	strange := *good
	strange.Vault = record.VaultID{1}
	late := *good
	late.Number = 2
	for name, c := range map[string]struct {
		p    *proof.Proposal
		want error
		says string
	}{
		"a log key with another name":   {edited(logTo(renamed("", "another.example/log"))), base.ErrInvalid, "another.example/log"},
		"a log key that is not here":    {edited(logTo(elsewhere.VKey)), base.ErrInvalid, "this machine could not sign"},
		"signed for another place":      {&replayed, base.ErrDenied, "another point in the vault's history"},
		"of another vault":              {&strange, base.ErrInvalid, "01000000"},
		"a number that is not the next": {&late, base.ErrConflict, "authority 1 in force"},
	} {
		size := v.View().Size()
		if _, err := s.Enact(c.p); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, wanted %v and %q", name, err, c.want, c.says)
		}
		if _, n := v.Authority(); n != 0 || v.View().Size() != size {
			t.Errorf("%s: authority %d is in force, size %d", name, n, v.View().Size())
		}
	}
	// New keys take the place of those of an earlier proposal.
	first := s.Propose(rules.AuthorityChange{NewKeys: true})
	second := s.Propose(rules.AuthorityChange{NewKeys: true})
	if _, err := s.Enact(first); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a proposal whose keys are gone: %v", err)
	}
	if _, err := s.Enact(second); err != nil {
		t.Error(err)
	}
	s.Close()
}

// forge writes the record of an authority past all checks, in a group of its own.
func forge(s *vaulttest.Script, number uint64, text []byte, sign func(message []byte) []record.Sig) {
	s.T.Helper()
	v := s.Vault
	d := &record.Document{Kind: record.KindAuthority, Number: number, Doc: record.IDOf(text)}
	d.Sigs = sign(d.SignedMessage(v.Ledger().Genesis.Vault, v.Ledger().Tip.Authority.Seq, v.Ledger().Tip.Authority.Leaf))
	g := v.Committer().NewGroup()
	if err := v.Committer().Add(g, d); err != nil {
		s.T.Fatal(err)
	}
	v.Committer().Mention(g, vaultdir.ClassLog, block.Artifact{ID: d.Doc, Bytes: text}, 0)
	if err := errors.Join(v.Committer().Seal(g), v.Committer().Persist(g)); err != nil {
		s.T.Fatal(err)
	}
	v.Committer().ForgetPending(g)
}

// TestForgedAuthorityRecords: no open takes what no vault would write, and a check names it.
func TestForgedAuthorityRecords(t *testing.T) {
	mallory, malloryKey := vaulttest.ActorKey(t, "mallory", proof.TypeEd25519)
	sameKey := func(name string) (*proof.MessageSigner, string) {
		pair, err := proof.GenerateKey(name, proof.TypeEd25519, strings.NewReader(strings.Repeat("s", 32)))
		if err != nil {
			t.Fatal(err)
		}
		signer, err := proof.NewMessageSigner(pair.SKey)
		if err != nil {
			t.Fatal(err)
		}
		return signer, pair.VKey
	}
	one, oneKey := sameKey("one")
	two, twoKey := sameKey("two")
	only := func(signers ...rules.MessageSigner) func([]byte) []record.Sig {
		return func(message []byte) []record.Sig {
			p := &proof.Proposal{}
			for _, s := range signers {
				sig, err := s.Sign(message)
				if err != nil {
					t.Fatal(err)
				}
				p.Add(sig)
			}
			return p.Sigs
		}
	}
	by := func(signers ...rules.MessageSigner) func(*vault.Vault, []byte) []record.Sig {
		return func(v *vault.Vault, message []byte) []record.Sig {
			return only(append(signers, v.SigningKeys().Author())...)(message)
		}
	}
	add := func(threshold uint64, vkeys ...string) func(*record.Authority) {
		return func(a *record.Authority) {
			for _, k := range vkeys {
				a.Keys = append(a.Keys, record.AuthorityKey{Roles: []string{record.RoleAuthority}, VKey: k})
			}
			a.Threshold = threshold
		}
	}
	for _, c := range []struct {
		name   string
		number uint64
		change func(*record.Authority)
		sign   func(*vault.Vault, []byte) []record.Sig
		want   string
	}{
		{"not signed by the old authority", 1, add(1, malloryKey), func(_ *vault.Vault, m []byte) []record.Sig { return only(mallory, mallory)(m) }, "0 valid signatures"},
		{"not by enough of the new one", 1, add(2, malloryKey), by(), "1 valid signatures by authority keys, expected 2"},
		{"one key under two names", 1, add(3, oneKey, twoKey), by(one, two), "one key under two names"},
		{"number 2 after 0", 2, add(1, malloryKey), by(), "authority 2 follows authority 0"},
		{"signed for another vault", 1, add(1, malloryKey), func(v *vault.Vault, m []byte) []record.Sig {
			return by()(v, []byte(strings.Replace(string(m), v.Ledger().Genesis.Vault.String(), strings.Repeat("ab", 16), 1)))
		}, "0 valid signatures"},
		{"signed for another place", 1, add(1, malloryKey), func(v *vault.Vault, m []byte) []record.Sig {
			return by()(v, []byte(strings.Replace(string(m), "\n0 ", "\n4 ", 1)))
		}, "0 valid signatures"},
		{"a second log key", 1, func(a *record.Authority) {
			pair, err := proof.GenerateKey("ledger.example/other", proof.TypeEd25519, strings.NewReader(strings.Repeat("l", 32)))
			if err != nil {
				t.Fatal(err)
			}
			a.Keys = append(a.Keys, record.AuthorityKey{Roles: []string{record.RoleLog}, VKey: pair.VKey})
		}, by(), "ledger.example/other"},
		{"no document", 1, nil, by(), "authority sha256:"},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := fsx.NewMem()
			s := vaulttest.NewScript(t, mem, vaulttest.Small)
			s.Group(vaulttest.Put("a", "1"))
			text := []byte(`{"v":1,"kind":"authority"}`)
			if c.change != nil {
				doc, _ := s.Vault.Authority()
				c.change(&doc)
				slices.SortFunc(doc.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
				var err error
				if text, err = doc.Append(nil); err != nil {
					t.Fatal(err)
				}
			}
			forge(s, c.number, text, func(m []byte) []record.Sig { return c.sign(s.Vault, m) })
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

// TestAuthorityOfTheFuture opens a ledger whose newest authority is of a version that this program
// does not know.
func TestAuthorityOfTheFuture(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	forge(s, 1, []byte(`{"v":3,"kind":"authority","anything":[]}`), func(m []byte) []record.Sig {
		sig, err := s.Vault.SigningKeys().Author().Sign(m)
		if err != nil {
			t.Fatal(err)
		}
		return []record.Sig{sig}
	})
	s.Close()
	s.Reopen()
	if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("b", "2")); !errors.Is(err, base.ErrReadOnly) || !strings.Contains(err.Error(), "authority") {
		t.Errorf("a write gives %v", err)
	}
	if _, err := s.Vault.View().Get([]byte("a")); err != nil {
		t.Error(err)
	}
	s.Close()
}

// rotated is known at a crash when an authority was in force.
type rotated uint64

// TestRotationCrashStates cuts the power after every disk operation of a life with rotations. The
// vault opens, for reading beside a process that stands still and for writing, with the keys that
// its log names, whoever knows the first key is led to them, and the next rotation works.
func TestRotationCrashStates(t *testing.T) {
	tally.FromCI(t)
	perPrefix, least := tally.Cases(2, 12, 1500), tally.Cases(100, 700, 10_000)
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, &vaulttest.Watched{Disk: mem, Mem: mem}, vaulttest.Small)
	first := s.Vault.VKeys()[0]
	mem.Record()
	mem.Mark(vaulttest.Created{})
	commit := func(r *vault.Receipt) {
		t.Helper()
		line, err := s.Vault.View().Record(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		mem.Mark(vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Origin: s.Vault.Origin(), Size: r.Size, Root: r.Root}})
	}
	rotate := func() {
		t.Helper()
		s.Rotate()
		_, number := s.Vault.Authority()
		mem.Mark(rotated(number))
	}
	commit(s.Group(vaulttest.Put("a", "1"))[0])
	for i := range 2 {
		rotate()
		commit(s.Group(vaulttest.Put("a", fmt.Sprint("after ", i)))[0])
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		commit(s.Group(vaulttest.Put("b", fmt.Sprint("later ", i)))[0])
	}
	s.Close()
	s.Reopen()
	rotate()
	s.Close()
	n := vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(9)}), func(state *fsx.CrashState, n int) error {
		var knows []any
		number := rotated(0)
		for _, e := range state.Events {
			switch e := e.(type) {
			case rotated:
				number = e
			case vaulttest.Acknowledged:
				knows = append(knows, e)
			}
		}
		if err := readBeside(state.Disk); err != nil {
			return fmt.Errorf("reading beside a writer: %w", err)
		}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(state.Disk, 3), vaulttest.ScriptOptions())
		if err != nil {
			return err
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			return fmt.Errorf("does not open: %w", err)
		}
		if err := vaulttest.Remembers(v, knows); err != nil {
			return err
		}
		if _, now := v.Authority(); now < uint64(number) {
			return fmt.Errorf("authority %d is in force, %d had been", now, number)
		}
		again := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(state.Disk, 3), Store: store, Vault: v}
		again.Rotate()
		file, err := prove.Handover(v.View())
		if err != nil {
			return err
		}
		next, err := vaulttest.VerifierOf(t, first).Follow(file)
		if err != nil {
			return err
		}
		if _, err := next.OpenCheckpoint(v.View().Checkpoint()); err != nil {
			return err
		}
		if err := store.Close(); err != nil {
			return err
		}
		if n%16 == 0 {
			if r := vaulttest.CheckAll(t, state.Disk, false); len(r.Findings) > 0 {
				return fmt.Errorf("check finds %v", r.Findings)
			}
		}
		return nil
	})
	if n < least {
		t.Errorf("%d states are too few; wanted %d", n, least)
	}
}

// readBeside reads a vault while another process seems to hold its store.
func readBeside(d fsx.Disk) error {
	lock, err := d.Lock(vaultdir.LockFile, "a process that stands still")
	if err != nil {
		return err
	}
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 3), vaulttest.ReadingOptions())
	if err == nil {
		_, err = store.Vault(context.Background(), "main")
		err = errors.Join(err, store.Close())
	}
	return errors.Join(err, lock.Close())
}
