package graven

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/internal/journal"
	"graven/merkle"
	"graven/proof"
	"graven/record"
	"graven/rescue"
	"graven/state"
)

// defaultVault is the name of a vault that was given none.
const defaultVault = "main"

const (
	classLog  = "log" // the class of documents and op lines: never dropped
	cleanFile = "meta/host/clean"
	openMark  = "open\n" // in it, from the first group after an open on

	authorityFile = "meta/authority/current.json"
	policyFile    = "meta/policy/current.json"

	cosignerKey = "meta/keys/priv/cosigner.skey"
	logKey      = "meta/keys/priv/log.skey"
	cosignerPub = "meta/keys/pub/cosigner.vkey"
	logPub      = "meta/keys/pub/log.vkey"

	successionFile  = "meta/authority/succession" // once the authority has changed
	nextCosignerKey = "meta/keys/priv/cosigner.next.skey"
	nextLogKey      = "meta/keys/priv/log.next.skey"
)

// Founding is all that a new vault is made of. Whoever has it can make the same vault again;
// the Keys are secret.
type Founding struct {
	Lines     []byte // the log lines of the first group: genesis and its commit line
	Authority []byte // the documents that genesis names
	Policy    []byte
	Keys      proof.Keys `json:"-"`
}

// Draft prepares a vault without making it.
func (s *Store) Draft(c CreateOptions) (*Founding, error) {
	c.Vault = cmp.Or(c.Vault, defaultVault)
	if !vaultName.MatchString(c.Vault) {
		return nil, fmt.Errorf("vault name %q: %w: a name must have 1-63 characters from a-z, 0-9, '.', '_', '-', and start with a letter or digit", c.Vault, ErrInvalid)
	}
	g, err := s.newGenesis(c)
	if err != nil {
		return nil, err
	}
	f := &Founding{}
	if f.Keys, err = proof.GenerateKeys(g.Origin, s.host.Rand); err != nil {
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
// the vault. [ErrVaultExists]: there is one of that name.
func (s *Store) Plant(f *Founding) error {
	g, at, head, err := f.read()
	if err != nil {
		return fmt.Errorf("initial records of the vault: %w", err)
	}
	if err := fitToSign(s.host.Disk); err != nil {
		return ofVault(g.Name, err)
	}
	err = s.dir.PublishFolder(vaultsName+"/"+g.Name, func(d fsx.Disk) error {
		return f.fill(fsx.NewDir(d, fsx.VaultRules()), g, at, head, &s.opts)
	})
	if errors.Is(err, fs.ErrExist) {
		err = ErrVaultExists
	}
	if err != nil {
		return ofVault(g.Name, err)
	}
	return nil
}

// Vault returns the id of the vault.
func (f *Founding) Vault() (record.VaultID, error) {
	g, _, _, err := f.read()
	if err != nil {
		return record.VaultID{}, err
	}
	return g.Vault, nil
}

// Name returns the name of the vault.
func (f *Founding) Name() (string, error) {
	g, _, _, err := f.read()
	if err != nil {
		return "", err
	}
	return g.Name, nil
}

// read holds the parts of a founding against each other.
func (f *Founding) read() (g *record.Genesis, at time.Time, head proof.Checkpoint, err error) {
	s := newScanner()
	n := 0
	for lines := f.Lines; len(lines) > 0; n++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := s.line(uint64(n), line, journal.Pos{}); err != nil {
			return nil, at, head, err
		}
		lines = rest
	}
	g = s.genesis
	switch {
	case n != 2 || s.size != 2:
		return nil, at, head, fmt.Errorf("%w: found %d records, expected the genesis record and a commit line", ErrInvalid, n)
	case g.Authority != record.IDOf(f.Authority) || g.Policy != record.IDOf(f.Policy):
		return nil, at, head, fmt.Errorf("%w: the documents do not match those named in the genesis record", ErrInvalid)
	case !vaultName.MatchString(g.Name):
		return nil, at, head, fmt.Errorf("%w: the genesis record has the vault name %q", ErrInvalid, g.Name)
	}
	return g, s.time, proof.Checkpoint{Origin: g.Origin, Size: 2, Root: s.tree.Root()}, nil
}

// newGenesis is the first record of a vault that is being made.
func (s *Store) newGenesis(c CreateOptions) (*record.Genesis, error) {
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
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if c.genesis != nil {
		c.genesis(&g)
	}
	return &g, nil
}

// id is the store's id: that of the first vault made in it, which every later
// one repeats.
func (s *Store) id(first record.VaultID) record.VaultID {
	entries, err := s.dir.ReadDir(vaultsName)
	if err != nil {
		return first
	}
	for _, e := range entries {
		if g, err := readGenesis(s.vaultDir(e.Name)); err == nil {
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

// fill writes the files of a new vault: the group of genesis in log and block,
// and what stands around it.
func (f *Founding) fill(dir fsx.Dir, g *record.Genesis, at time.Time, head proof.Checkpoint, o *Options) error {
	readme, script := rescue.Files()
	first, err := o.KeyFile(f.Keys.Log.SKey)
	if err != nil {
		return err
	}
	second, err := o.KeyFile(f.Keys.Cosigner.SKey)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name string
		text string
	}{
		{"README.txt", string(readme)},
		{"rescue.sh", string(script)},
		{logKey, string(first)},
		{cosignerKey, string(second)}, // a vault may have lost it
		{logPub, f.Keys.Log.VKey},
		{cosignerPub, f.Keys.Cosigner.VKey},
	} {
		if f.text == "" {
			continue
		}
		if err := dir.PublishBytes(f.name, []byte(strings.TrimSuffix(f.text, "\n")+"\n")); err != nil {
			return err
		}
	}
	for name, doc := range map[string][]byte{authorityFile: f.Authority, policyFile: f.Policy} {
		if err := dir.Replace(name, append(slices.Clone(doc), '\n')); err != nil {
			return err
		}
	}
	if err := fileFirstGroup(dir, g, f.Lines, f.Authority, f.Policy); err != nil {
		return err
	}
	signer, err := proof.NewSigner(f.Keys.Log.SKey)
	if err != nil {
		return err
	}
	note, err := signer.SignCheckpoint(head)
	if err != nil {
		return err
	}
	if f.Keys.Cosigner.SKey != "" {
		cosigner, err := proof.NewCosigner(f.Keys.Cosigner.SKey)
		if err != nil {
			return err
		}
		if note, err = cosigner.Cosign(note, cosignTime(at)); err != nil {
			return err
		}
	}
	if err := dir.Replace("checkpoint", note); err != nil {
		return err
	}
	return dir.Replace(cleanFile, cleanMark(head.Size))
}

// firstGroup is genesis and its commit line.
func firstGroup(g *record.Genesis, at time.Time) ([]byte, error) {
	lines, err := record.New(0, at, g).Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	root := merkle.RootOf([]merkle.Hash{merkle.LeafHash(lines)})
	lines = append(lines, '\n')
	commit := &record.Commit{Lines: record.IDOf(lines), Root: root, State: state.Map{}.Root()}
	lines, err = record.New(1, at, commit).Append(lines)
	return append(lines, '\n'), err
}

// fileFirstGroup puts the first group where every later one goes, synced.
func fileFirstGroup(dir fsx.Dir, g *record.Genesis, lines, authority, policy []byte) error {
	log, err := journal.Open(dir.Sub("log"), journal.Options{FileRecords: g.FileRecords, FileBytes: g.FileBytes})
	if err != nil {
		return err
	}
	defer log.Close()
	if _, err := log.Scan(nil); err != nil { // of nothing: the log is ready to be written
		return err
	}
	blocks, err := block.Open(dir.Sub("blocks"), g.Vault)
	if err != nil {
		return err
	}
	defer blocks.Close()
	number, offset, _ := blocks.Tail(classLog)
	frames := blocks.Encode(classLog, []block.Artifact{{ID: g.Authority, Bytes: authority}, {ID: g.Policy, Bytes: policy}})
	if err := blocks.Append(classLog, number, offset, frames); err != nil {
		return err
	}
	if err := log.Append(lines, 2); err != nil {
		return err
	}
	log.EndGroup()
	if err := blocks.Sync(); err != nil {
		return err
	}
	return log.Sync()
}
