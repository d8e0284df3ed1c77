package vaultdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// ReadVKey reads the file of a verifier key. Its text is returned also if it is none.
func ReadVKey(dir fsx.Dir, name string) (string, error) {
	b, err := dir.ReadFile(name, MaxSetAside)
	if err != nil {
		return "", err
	}
	text := strings.TrimSuffix(string(b), "\n")
	if _, err := ParseVKey(text); err != nil {
		return string(b), fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// PublicKey is a verifier key of the vault: that in its file, or where that is missing
// or holds none the one that the authority names, if the copies of that follow from the
// log's first record.
func PublicKey(dir fsx.Dir, name string) (string, error) {
	text, err := ReadVKey(dir, name)
	if err == nil {
		return text, nil
	}
	role := map[string]string{LogPub: record.RoleLog, CosignerPub: record.RoleCosigner}[name]
	g, other := ReadGenesis(dir)
	if other != nil {
		return "", err
	}
	a := AuthorityOf(dir, g)
	if a == nil {
		return "", err
	}
	if keys := proof.KeysOf(a, role); len(keys) > 0 {
		return keys[0], nil
	}
	return "", err
}

// AuthorityOf is the authority in force as the copies in a vault's folder have it; nil if
// they do not follow from the log's first record.
func AuthorityOf(dir fsx.Dir, g *record.Genesis) *record.Authority {
	if s := Succeeded(dir, g); s != nil {
		return &s.Newest().Authority
	}
	doc, err := dir.ReadFile(AuthorityFile, MaxSetAside)
	if doc = bytes.TrimSuffix(doc, []byte{'\n'}); err != nil || record.IDOf(doc) != g.Authority {
		return nil
	}
	a, err := record.ParseAuthority(doc)
	if err != nil {
		return nil
	}
	return a
}

// KeysSoFar are all verifier keys that the log has had, if it has changed them. Whoever
// opens what lies in the vault's own folder takes each: while they change, the published
// checkpoint may have the old or the new one.
func KeysSoFar(dir fsx.Dir) (vkeys []string) {
	g, err := ReadGenesis(dir)
	if err != nil {
		return nil
	}
	if s := Succeeded(dir, g); s != nil {
		for i := range s.Reigns {
			for _, k := range s.Reigns[i].Keys {
				if k.Has(record.RoleLog) || k.Has(record.RoleCosigner) {
					vkeys = append(vkeys, k.VKey)
				}
			}
		}
	}
	return vkeys
}

// LoadPublicKeys takes the keys from their files, where the authority cannot be read.
func LoadPublicKeys(dir fsx.Dir) (vkeys []string, err error) {
	for _, name := range []string{LogPub, CosignerPub} {
		b, err := dir.ReadFile(name, 8192)
		if err != nil {
			return nil, err
		}
		vkeys = append(vkeys, strings.TrimSuffix(string(b), "\n"))
	}
	return vkeys, nil
}

// NoSigner says why a vault without its signing key cannot be written.
var NoSigner = notice.Of("the log's signing key, "+LogKey+", is missing, which is normal for a read-only copy; if a graven signer holds the key, pass --signer-socket; if the vault has lost its keys, install them with ", notice.Run("graven adopt --key FILE"))

// NoSignerOnNode is the same for a replica in a cluster.
const NoSignerOnNode = "the log's signing key, " + LogKey + ", is missing; if signers hold the vault's keys, give this node one and pass --signer-socket; otherwise stop the node and move the vault's folder out of its store, and the node copies it again from a peer"

// NewCosigner parses the vault's second signing key, which is ML-DSA-44: the first
// is Ed25519 already.
func NewCosigner(skey string) (*proof.Cosigner, error) {
	s, err := proof.NewCosigner(skey)
	if err == nil && s.Type() != proof.TypeMLDSA44 {
		return nil, fmt.Errorf("%w signing key: type %d, expected %d", proof.ErrFormat, s.Type(), proof.TypeMLDSA44)
	}
	return s, err
}

// ParseVKey parses a verifier key of a vault. Keys of witnesses, which package
// proof knows too, are none.
func ParseVKey(text string) (proof.VKey, error) {
	k, err := proof.ParseVKey(text)
	if err == nil && k.Type() == proof.TypeCosignEd25519 {
		return proof.VKey{}, fmt.Errorf("%w: verifier key %s has type %d, but a vault's keys have type %d or %d", proof.ErrUnknownVersion, k.KeyName(), k.Type(), proof.TypeEd25519, proof.TypeMLDSA44)
	}
	return k, err
}

// CosignTime is the time of a cosignature in POSIX seconds: that of the commit, so
// that whoever publishes the same commit again publishes the same bytes. It does not
// begin before 1970, as a clock that was never set may.
func CosignTime(commit time.Time) uint64 { return uint64(max(0, commit.Unix())) }

// Succeeded reads how a vault's log came to its authority, from the copy in its folder, and
// holds that against its first record. It is nil where there is none, or none that counts.
func Succeeded(dir fsx.Dir, g *record.Genesis) *proof.Succeeded {
	text, err := dir.ReadFile(SuccessionFile, MaxSetAside)
	if err != nil {
		return nil
	}
	s, err := proof.ParseSuccession(text)
	if err != nil {
		return nil
	}
	known, err := s.Verify()
	if err != nil || known.Genesis.Vault != g.Vault || known.Genesis.Authority != g.Authority {
		return nil
	}
	return known
}

// DropNextKeys removes the files of new signing keys that are in their place. Before that the disk
// must have them there, also where a process that was killed has put them; and behind it no power
// cut may bring the files back: who moves the keys elsewhere would leave a copy.
func DropNextKeys(dir fsx.Dir) error {
	syncFolder := func() error {
		if err := dir.Sync(LogKey); !errors.Is(err, fs.ErrNotExist) { // or a signer has it
			return err
		}
		return nil
	}
	if err := syncFolder(); err != nil {
		return err
	}
	if err := errors.Join(dir.Discard(NextLogKey), dir.Discard(NextCosignerKey)); err != nil {
		return err
	}
	return syncFolder()
}

// PublicKeys are the verifier keys in the vault's folder, the log's first; what
// cannot be read of them is left out.
func PublicKeys(dir fsx.Dir) (keys []string) {
	for _, name := range []string{LogPub, CosignerPub} {
		key, err := ReadVKey(dir, name)
		if err != nil {
			break
		}
		keys = append(keys, key)
	}
	return keys
}
