package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/fsx"
)

// Found writes the files of a new store to an empty disk that nobody else uses. Unlike [Create] it does not open the
// vault, so a program that calls only this links little of the engine.
func Found(host base.Host, c base.CreateOptions) error {
	s := newStore(host, base.Options{}, nil)
	f, err := s.Draft(c)
	if err != nil {
		return err
	}
	return s.Plant(f)
}

// Draft prepares a vault without making it.
func (s *Store) Draft(c base.CreateOptions) (*vault.Founding, error) {
	c.Vault = cmp.Or(c.Vault, vaultdir.DefaultVault)
	if !base.VaultName.MatchString(c.Vault) {
		return nil, fmt.Errorf("vault name %q: %w: a name must have 1-63 characters from a-z, 0-9, '.', '_', '-', and start with a letter or digit", c.Vault, base.ErrInvalid)
	}
	if err := s.CheckFree(c.Vault); err != nil {
		return nil, err
	}
	g, err := s.newGenesis(c)
	if err != nil {
		return nil, err
	}
	f := &vault.Founding{}
	if f.Keys, err = s.firstKeys(c, g.Origin); err != nil {
		return nil, err
	}
	if f.Authority, f.Policy, err = firstDocuments(g, f.Keys); err != nil {
		return nil, err
	}
	f.Lines, err = firstGroup(g, s.host.Now().UTC().Round(0))
	return f, err
}

// Plant makes the vault of a founding: its folder is whole and synced, then it is named. A
// crash before the rename leaves a folder that the next open sweeps away; one after it leaves
// the vault. [base.ErrVaultExists]: there is one of that name.
func (s *Store) Plant(f *vault.Founding) error {
	g, at, head, err := f.Read()
	if err != nil {
		return fmt.Errorf("initial records of the vault: %w", err)
	}
	if err := s.CheckFree(g.Name); err != nil {
		return err
	}
	if err := vaultdir.FitToSign(s.host.Disk); err != nil {
		return base.OfVault(g.Name, err)
	}
	if f.AtSigner() && s.opts.Signer != nil && s.host.Share == nil { // a cluster does this before it decides
		// A crash after this leaves an origin that the signer will not begin again.
		if err := signingkeys.Introduce(s.opts.Signer, f.Keys.Log.VKey, head, signingkeys.NoProof); err != nil {
			return base.OfVault(g.Name, err)
		}
	}
	err = s.dir.PublishFolder(vaultdir.VaultsName+"/"+g.Name, func(d fsx.Disk) error {
		return f.Fill(fsx.NewDir(d, fsx.VaultRules()), g, at, head, &s.opts)
	})
	if errors.Is(err, fs.ErrExist) {
		err = base.ErrVaultExists
	}
	if err != nil {
		return base.OfVault(g.Name, err)
	}
	return nil
}

// newGenesis is the first record of a vault that is being made.
func (s *Store) newGenesis(c base.CreateOptions) (*record.Genesis, error) {
	g := record.DefaultGenesis()
	if _, err := io.ReadFull(s.host.Rand, g.Vault[:]); err != nil {
		return nil, fmt.Errorf("random vault id: %w", err)
	}
	g.Store = s.id(g.Vault)
	g.Name, g.Origin, g.Region = c.Vault, c.Origin, c.Region
	if g.Origin == "" {
		g.Origin = "graven.local/" + g.Vault.String()
	}
	if err := proof.ValidOrigin(g.Origin); err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if c.Genesis != nil {
		c.Genesis(&g)
	}
	return &g, nil
}

// id is the store's id: that of the first vault made in it, which every later
// one repeats.
func (s *Store) id(first record.VaultID) record.VaultID {
	entries, err := s.dir.ReadDir(vaultdir.VaultsName)
	if err != nil {
		return first
	}
	for _, e := range entries {
		if g, err := vaultdir.ReadGenesis(s.VaultDir(e.Name)); err == nil {
			return g.Store
		}
	}
	return first
}

// firstDocuments are the authority and the policy that genesis names.
func firstDocuments(g *record.Genesis, keys proof.Keys) (authority, policy []byte, err error) {
	a := record.Authority{Threshold: 1, Keys: []record.AuthorityKey{
		{Roles: []string{"authority", "log"}, VKey: keys.Log.VKey},
		{Roles: []string{"cosigner"}, VKey: keys.Cosigner.VKey},
	}}
	slices.SortFunc(a.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
	if authority, err = a.Append(nil); err != nil {
		return nil, nil, err
	}
	p := record.Policy{Features: g.Features, Classes: []string{g.Class}}
	if policy, err = p.Append(nil); err != nil {
		return nil, nil, err
	}
	g.Authority, g.Policy = record.IDOf(authority), record.IDOf(policy)
	return authority, policy, nil
}

// firstGroup is genesis and its commit line.
func firstGroup(g *record.Genesis, at time.Time) ([]byte, error) {
	lines, err := record.New(0, at, g).Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	root := merkle.RootOf([]merkle.Hash{merkle.LeafHash(lines)})
	lines = append(lines, '\n')
	commit := &record.Commit{Lines: record.IDOf(lines), Root: root, State: state.Map{}.Root()}
	lines, err = record.New(1, at, commit).Append(lines)
	return append(lines, '\n'), err
}
