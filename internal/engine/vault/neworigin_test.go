package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func newOriginIn(d fsx.Disk, seed byte, o vault.NewOriginOptions) (*vault.NewOriginReport, error) {
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, seed), vaulttest.ScriptOptions())
	if err != nil {
		return nil, err
	}
	r, err := store.AdoptNewOrigin(context.Background(), "main", o)
	return r, errors.Join(err, store.Close())
}

// disaster is a vault that was restored from a backup, after which it had rotated its keys and written more.
type disaster struct {
	restored, saved, gone *fsx.Mem
	oldKey                string
	recovered             proof.Checkpoint
	lost                  *vault.Receipt
}

func newDisaster(t *testing.T) *disaster {
	d := &disaster{saved: fsx.NewMem(), gone: fsx.NewMem()}
	s := vaulttest.NewScript(t, d.gone, vaulttest.Small)
	s.Group(vaulttest.Put("kept", "1"))
	s.Backup(d.saved, backup.Options{WithKeys: true})
	d.oldKey, d.recovered = s.Vault.VKeys()[0], s.Vault.View().Head()
	s.Rotate()
	d.lost = s.Group(vaulttest.Put("lost", "2"))[0]
	s.Close()
	d.restored = vaulttest.MustRestore(t, d.saved)
	return d
}

func reopened(t *testing.T, d fsx.Disk) *vaulttest.Script {
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(d, 40)}
	s.Reopen()
	return s
}

func TestNewOriginSurvivesEveryCrash(t *testing.T) {
	t.Parallel()
	d := newDisaster(t)
	o := vault.NewOriginOptions{Reason: "fire", Newest: [][]byte{d.lost.Checkpoint}}
	want := record.Predecessor{Origin: d.recovered.Origin, Size: d.recovered.Size, Root: d.recovered.Root, LostSize: d.lost.Size, LostRoot: d.lost.Root, Reason: "fire"}
	d.restored.Record()
	if _, err := newOriginIn(d.restored, 20, o); err != nil {
		t.Fatal(err)
	}
	vaulttest.EachCrash(t, d.restored, 2, func(state *fsx.CrashState, _ int) error {
		shown, err := vaultdir.ClaimedHead(vaulttest.ReadAll(state.Disk, "vaults/main/checkpoint"))
		if err != nil {
			return err
		}
		r, err := newOriginIn(state.Disk, 21, o) // with other randomness
		if err != nil {
			return err
		}
		if shown != d.recovered && shown != r.Head || r.Head.Origin == want.Origin || r.Loss != want || r.Head.Size != want.Size+2 || r.Epoch != 1 {
			return fmt.Errorf("the crash left the checkpoint %v, and the next run gave %v in epoch %d after %v", shown, r.Head, r.Epoch, r.Loss)
		}
		s := reopened(t, state.Disk)
		defer s.Close()
		_, err = vaultdir.OpenNote(s.Group(vaulttest.Put("next", "3"))[0].Checkpoint, r.VKeys[0])
		return err
	})
}

func TestNewOriginRefusals(t *testing.T) {
	t.Parallel()
	d := newDisaster(t)
	own := vaulttest.ReadAll(d.restored, "vaults/main/checkpoint")
	for name, c := range map[string]struct {
		o    vault.NewOriginOptions
		want error
	}{
		"no reason":       {vault.NewOriginOptions{}, base.ErrInvalid},
		"the same origin": {vault.NewOriginOptions{Reason: "x", Origin: d.recovered.Origin}, base.ErrInvalid},
		"a bad origin":    {vault.NewOriginOptions{Reason: "x", Origin: "a b"}, base.ErrInvalid},
		"another log":     {vault.NewOriginOptions{Reason: "x", Newest: [][]byte{append([]byte("x"), own...)}}, proof.ErrOrigin},
		"an edited size":  {vault.NewOriginOptions{Reason: "x", Newest: [][]byte{bytes.Replace(own, []byte("\n"), []byte("\n9"), 1)}}, proof.ErrSignature},
	} {
		if _, err := newOriginIn(d.restored, 20, c.o); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, expected %v", name, err, c.want)
		}
	}
	if _, err := newOriginIn(d.gone, 20, vault.NewOriginOptions{Reason: "x"}); !errors.Is(err, vault.ErrNoAdoption) {
		t.Errorf("a vault that has lost nothing: %v", err)
	}
	for _, note := range [][]byte{d.lost.Checkpoint, own} {
		if err := vaultdir.NoteNewest(fsx.NewDir(d.restored, fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}}).Sub("vaults/main"), note); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := adoptIn(d.restored, vault.AdoptOptions{NothingNewer: true}); !errors.Is(err, base.ErrLost) {
		t.Errorf("a plain adoption ignores what the restore found: %v", err)
	}
	if r, err := newOriginIn(d.restored, 20, vault.NewOriginOptions{Reason: "x"}); err != nil || r.Loss.LostSize != d.lost.Size {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestNewOriginWithALostLogKey(t *testing.T) {
	t.Parallel()
	s, saved := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), fsx.NewMem()
	safe, safeKey := vaulttest.ActorKey(t, "safe", proof.TypeEd25519)
	if _, err := s.Enact(s.Propose(rules.AuthorityChange{Add: []string{safeKey}})); err != nil {
		t.Fatal(err)
	}
	old := s.Vault.VKeys()[0]
	s.Backup(saved, backup.Options{})
	defer s.Close()
	d := vaulttest.MustRestore(t, saved)
	r, err := newOriginIn(d, 20, vault.NewOriginOptions{Reason: "fire", Propose: true})
	if err != nil {
		t.Fatal(err)
	}
	p := r.Proposal
	if _, err := newOriginIn(d, 21, vault.NewOriginOptions{Reason: "fire"}); !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("without a proposal: %v", err)
	}
	if _, err := newOriginIn(d, 21, vault.NewOriginOptions{Proposal: p}); !errors.Is(err, base.ErrDenied) {
		t.Errorf("without a signature: %v", err)
	}
	if err := p.Sign(safe); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Vault.EncodeProposal(p); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a running vault: %v", err)
	}
	if _, err := newOriginIn(d, 21, vault.NewOriginOptions{Proposal: p}); err != nil {
		t.Fatal(err)
	}
	next := reopened(t, d)
	defer next.Close()
	file, _ := prove.Handover(next.Vault.View())
	_, err = vaulttest.VerifierOf(t, old).Follow(file)
	if e, is := errors.AsType[*proof.NewOriginError](err); !is || e.Proven || e.Handover != nil {
		t.Errorf("the old key has signed nothing, but: %v", err)
	}
}

func TestNewOriginInMirrorsAndBackups(t *testing.T) {
	t.Parallel()
	d, behind, ahead := newDisaster(t), fsx.NewMem(), fsx.NewMem()
	vaulttest.MustSync(t, d.restored, behind)
	vaulttest.MustSync(t, d.gone, ahead)
	r, err := newOriginIn(d.restored, 20, vault.NewOriginOptions{Reason: "fire"})
	if err != nil {
		t.Fatal(err)
	}
	s := reopened(t, d.restored)
	s.Rotate()
	s.Group(vaulttest.Put("next", "3"))
	if head, err := s.Vault.View().HeadAt(d.recovered.Size); err != nil || head != d.recovered {
		t.Errorf("the recovered checkpoint is now %v, %v", head, err)
	}
	s.Backup(d.saved, backup.Options{WithKeys: true})
	s.Close()

	for _, key := range []string{"", d.oldKey} {
		if _, err := vaulttest.SyncDisks(d.restored, behind, delta.Options{VKey: key}); !errors.As(err, new(*proof.NewOriginError)) {
			t.Errorf("a sync with the key %q: %v", key, err)
		}
	}
	if _, err := vaulttest.SyncDisks(d.restored, behind, delta.Options{VKey: r.VKeys[0]}); err != nil {
		t.Fatal(err)
	}
	if name := "vaults/main/checkpoint"; !bytes.Equal(vaulttest.ReadAll(d.restored, name), vaulttest.ReadAll(behind, name)) {
		t.Error("the mirror has not followed with the new key")
	}
	before := vaulttest.LedgerOf(t, ahead)
	_, err = vaulttest.SyncDisks(d.restored, ahead, delta.Options{VKey: r.VKeys[0]})
	if !errors.Is(err, base.ErrLost) || errors.Is(err, base.ErrFork) || !maps.Equal(before, vaulttest.LedgerOf(t, ahead)) {
		t.Errorf("a mirror with lost records: %v", err)
	}

	again := vaulttest.MustRestore(t, d.saved)
	if _, err := newOriginIn(again, 22, vault.NewOriginOptions{Reason: "flood", Origin: d.recovered.Origin}); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("the first origin again: %v", err)
	}
	if second, err := newOriginIn(again, 22, vault.NewOriginOptions{Reason: "flood"}); err != nil || second.Loss.Origin != r.Head.Origin {
		t.Fatalf("got %+v, %v", second, err)
	}
	vaulttest.Hurt(t, d.restored, "vaults/main/"+vaulttest.LastLog(t, d.restored))
	if _, err := vaulttest.Repair(d.restored, d.saved); err != nil {
		t.Fatal(err)
	}
	for _, disk := range []fsx.Disk{again, behind, d.restored} {
		if report := vaulttest.CheckAll(t, disk, true); len(report.Findings) > 0 {
			t.Error(report.Findings)
		}
	}
}

func TestNewOriginMustNameTheTreeBeforeIt(t *testing.T) {
	t.Parallel()
	for want, lie := range map[string]func(*record.Predecessor){
		"continues from root": func(p *record.Predecessor) { p.Root[0]++ },
		"at size 1, but":      func(p *record.Predecessor) { p.Size = 1 },
		`continues "other"`:   func(p *record.Predecessor) { p.Origin = "other" },
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		signer, key := vaulttest.ActorKey(t, "next", proof.TypeEd25519)
		head := s.Vault.View().Head()
		doc := record.Authority{
			Threshold: 1, Keys: []record.AuthorityKey{{Roles: []string{record.RoleAuthority, record.RoleLog}, VKey: key}},
			Predecessor: &record.Predecessor{Origin: head.Origin, Size: head.Size, Root: head.Root, Reason: "x"},
		}
		lie(doc.Predecessor)
		text, _ := doc.Append(nil)
		forge(s, 1, text, func(message []byte) []record.Sig {
			old, _ := s.Vault.SigningKeys().Author().Sign(message)
			next, _ := signer.Sign(message)
			return []record.Sig{old, next}
		})
		s.Close()
		_, opening := vaulttest.SyncDisks(mem, fsx.NewMem(), delta.Options{})
		for _, got := range []any{opening, vaulttest.CheckAll(t, mem, true).Findings} {
			if !strings.Contains(fmt.Sprint(got), want) {
				t.Errorf("got %v, expected %q", got, want)
			}
		}
	}
}
