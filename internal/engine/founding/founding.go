// Package founding holds the first records, documents and keys of a vault, and writes the files of a new vault from them.
package founding

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// Founding is all that a new vault is made of. Whoever has it can make the same vault again;
// the Keys are secret.
type Founding struct {
	Lines     []byte // the log lines of the first group: genesis and its commit line
	Authority []byte // the documents that genesis names
	Policy    []byte
	Keys      proof.Keys `json:"-"`
}

// Of reads the founding of an open vault, without its keys.
func Of(l *ledger.Ledger) (*Founding, error) {
	lines, err := l.Journal.Lines(0, 2)
	if err != nil {
		return nil, l.Damaged(err)
	}
	f := &Founding{Lines: append(bytes.Join(lines, []byte{'\n'}), '\n')}
	if f.Authority, err = l.ArtifactForReplica(l.Genesis.Authority); err != nil {
		return nil, err
	}
	f.Policy, err = l.ArtifactForReplica(l.Genesis.Policy)
	return f, err
}

// Vault returns the id of the vault.
func (f *Founding) Vault() (record.VaultID, error) {
	g, _, _, err := f.Read()
	if err != nil {
		return record.VaultID{}, err
	}
	return g.Vault, nil
}

// Name returns the name of the vault.
func (f *Founding) Name() (string, error) {
	g, _, _, err := f.Read()
	if err != nil {
		return "", err
	}
	return g.Name, nil
}

// Read holds the parts of a founding against each other.
func (f *Founding) Read() (g *record.Genesis, at time.Time, head proof.Checkpoint, err error) {
	s := logscan.NewScanner()
	n := 0
	for lines := f.Lines; len(lines) > 0; n++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := s.Line(uint64(n), line, journal.Pos{}); err != nil {
			return nil, at, head, err
		}
		lines = rest
	}
	g = s.Genesis
	switch {
	case n != 2 || s.Size != 2:
		return nil, at, head, fmt.Errorf("%w: found %d records, expected the genesis record and a commit line", base.ErrInvalid, n)
	case g.Authority != record.IDOf(f.Authority) || g.Policy != record.IDOf(f.Policy):
		return nil, at, head, fmt.Errorf("%w: the documents do not match those named in the genesis record", base.ErrInvalid)
	case !base.VaultName.MatchString(g.Name):
		return nil, at, head, fmt.Errorf("%w: the genesis record has the vault name %q", base.ErrInvalid, g.Name)
	}
	return g, s.Time, proof.Checkpoint{Origin: g.Origin, Size: 2, Root: s.Tree.Root()}, nil
}

// Replayable reports whether the keys can sign the vault's first checkpoint. After a rotation they cannot, nor if a
// signer process holds them. A new replica must then be a copy of another one.
func (f *Founding) Replayable() bool {
	return f.Keys.Log.SKey != "" && f.hasFirstKeys()
}

// AtSigner reports whether the keys are the vault's first ones, and a signer process holds both.
func (f *Founding) AtSigner() bool {
	return f.Keys.Log.SKey == "" && f.Keys.Log.VKey != "" && f.Keys.Cosigner.VKey != "" && f.hasFirstKeys()
}

func (f *Founding) hands(signer base.Signer) (h rules.Hands, err error) {
	if f.AtSigner() {
		return signingkeys.Borrow(signer, signingkeys.NoProof, f.Keys.Log.VKey, f.Keys.Cosigner.VKey)
	}
	if h.Signer, err = proof.NewSigner(f.Keys.Log.SKey); err == nil && f.Keys.Cosigner.SKey != "" {
		h.Cosigner, err = proof.NewCosigner(f.Keys.Cosigner.SKey)
	}
	return h, err
}

func (f *Founding) hasFirstKeys() bool {
	return bytes.Contains(f.Authority, []byte(f.Keys.Log.VKey)) && bytes.Contains(f.Authority, []byte(f.Keys.Cosigner.VKey))
}

// Fill writes the files of a new vault: the group of genesis in log and block,
// and what stands around it.
func (f *Founding) Fill(dir fsx.Dir, g *record.Genesis, at time.Time, head proof.Checkpoint, o *base.Options) error {
	if !f.Replayable() && (!f.AtSigner() || o.Signer == nil) {
		return fmt.Errorf("vault %q: %w: its signing keys were rotated or are held by a signer, so it cannot be created again from its first records", g.Name, base.ErrInvalid)
	}
	for _, k := range []struct{ name, skey string }{{vaultdir.LogKey, f.Keys.Log.SKey}, {vaultdir.CosignerKey, f.Keys.Cosigner.SKey}} {
		text, err := o.KeyFile(k.skey)
		if err == nil && len(text) > 0 { // a vault may have lost its cosigner's key
			err = dir.PublishBytes(k.name, []byte(strings.TrimSuffix(string(text), "\n")+"\n"))
		}
		if err != nil {
			return err
		}
	}
	if err := vaultdir.FillNew(dir, g, f.Lines, f.Authority, f.Policy, []string{f.Keys.Log.VKey, f.Keys.Cosigner.VKey}); err != nil {
		return err
	}
	hands, err := f.hands(o.Signer)
	if err != nil {
		return err
	}
	note, err := hands.Signer.SignCheckpoint(head)
	if err != nil {
		return err
	}
	if hands.Cosigner != nil {
		if note, err = hands.Cosigner.Cosign(note, vaultdir.CosignTime(at)); err != nil {
			return err
		}
	}
	if err := dir.Replace("checkpoint", note); err != nil {
		return err
	}
	return dir.Replace(vaultdir.CleanFile, vaultdir.CleanMark(head.Size))
}
