package graven

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"time"

	"graven/internal/fsx"
	"graven/proof"
	"graven/record"
)

// keyring has the signing keys that were here when the vault was opened. Those in force are in the authority's hands.
type keyring struct {
	component
	signer   signer        // fixed: the log's key; nil if read-only
	author   messageSigner // fixed: the same key, for documents
	cosigner cosigner      // fixed: nil if read-only, or its key is not here
	changing sync.Mutex    // held while keys change, from their making to the end
}

// documents reads the policies, authorities and lists of witnesses that a log names, and puts them into force at
// the ledger's tip.
type documents struct {
	ledger  *Ledger
	first   *policy    // fixed: the policy of genesis
	founder *authority // fixed: the authority of genesis
}

// loadDocuments reads the authority and the policy that genesis names; a replay
// applies those that followed.
func (d *documents) loadDocuments() (err error) {
	if d.founder, err = d.firstAuthority(); err != nil {
		return err
	}
	d.first, err = d.firstPolicy()
	return err
}

// writePublicKeys makes the key files again that are missing or hold no key: they
// stand in the authority. Another key than that is left for a check to name.
func (k *keyring) writePublicKeys() error {
	vkeys := k.ledger.tip.authority.vkeys
	for i, name := range []string{logPub, cosignerPub} {
		if i >= len(vkeys) {
			break
		}
		text, err := readVKey(k.ledger.dir, name)
		switch {
		case err == nil:
			continue
		case errors.Is(err, fs.ErrNotExist):
			k.ledger.made(name, "the file was missing")
		case errors.Is(err, proof.ErrFormat), errors.Is(err, proof.ErrUnknownVersion):
			k.ledger.made(name, err.Error()+"; the damaged file was saved in meta/host/cut")
		default:
			return err
		}
		if err := replaceDerived(k.ledger.dir, name, []byte(text), []byte(vkeys[i]+"\n")); err != nil {
			return err
		}
	}
	return nil
}

// readVKey reads the file of a verifier key. Its text is returned also if it is none.
func readVKey(dir fsx.Dir, name string) (string, error) {
	b, err := dir.ReadFile(name, maxSetAside)
	if err != nil {
		return "", err
	}
	text := strings.TrimSuffix(string(b), "\n")
	if _, err := parseVKey(text); err != nil {
		return string(b), fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// publicKey is a verifier key of the vault: that in its file, or where that is missing
// or holds none the one that the authority names, if the copies of that follow from the
// log's first record.
func publicKey(dir fsx.Dir, name string) (string, error) {
	text, err := readVKey(dir, name)
	if err == nil {
		return text, nil
	}
	role := map[string]string{logPub: record.RoleLog, cosignerPub: record.RoleCosigner}[name]
	g, other := readGenesis(dir)
	if other != nil {
		return "", err
	}
	a := authorityOf(dir, g)
	if a == nil {
		return "", err
	}
	if keys := proof.KeysOf(a, role); len(keys) > 0 {
		return keys[0], nil
	}
	return "", err
}

// authorityOf is the authority in force as the copies in a vault's folder have it; nil if
// they do not follow from the log's first record.
func authorityOf(dir fsx.Dir, g *record.Genesis) *record.Authority {
	if s := succeeded(dir, g); s != nil {
		return &s.Newest().Authority
	}
	doc, err := dir.ReadFile(authorityFile, maxSetAside)
	if doc = bytes.TrimSuffix(doc, []byte{'\n'}); err != nil || record.IDOf(doc) != g.Authority {
		return nil
	}
	a, err := record.ParseAuthority(doc)
	if err != nil {
		return nil
	}
	return a
}

// keysSoFar are all verifier keys that the log has had, if it has changed them. Whoever
// opens what lies in the vault's own folder takes each: while they change, the published
// checkpoint may have the old or the new one.
func keysSoFar(dir fsx.Dir) (vkeys []string) {
	g, err := readGenesis(dir)
	if err != nil {
		return nil
	}
	if s := succeeded(dir, g); s != nil {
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

// loadPublicKeys takes the keys from their files, where the authority cannot be read.
func loadPublicKeys(dir fsx.Dir) (vkeys []string, err error) {
	for _, name := range []string{logPub, cosignerPub} {
		b, err := dir.ReadFile(name, 8192)
		if err != nil {
			return nil, err
		}
		vkeys = append(vkeys, strings.TrimSuffix(string(b), "\n"))
	}
	return vkeys, nil
}

// noSigner says why a vault without its signing key cannot be written.
const noSigner = "the log's signing key, " + logKey + ", is missing, which is normal for a read-only copy; if a graven signer holds the key, pass --signer-socket; if the vault has lost its keys, install them with graven adopt --key FILE"

// loadSigner reads the log's signing key, which nobody else may be able to read.
func (k *keyring) loadSigner() error {
	skey, err := k.readSigner(logKey)
	if errors.Is(err, fs.ErrNotExist) && k.ledger.opts.Signer != nil {
		return k.borrowKeys()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", ErrReadOnly, noSigner)
	}
	if err != nil {
		return err
	}
	if info, err := k.ledger.dir.Stat(logKey); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if err == nil && !info.Private {
		return fmt.Errorf("%w: other users can read %s; restrict it with chmod 600 and consider the key exposed", ErrInvalid, logKey)
	}
	s, err := proof.NewSigner(skey)
	if err != nil {
		return fmt.Errorf("%s: %w", logKey, err)
	}
	if k.author, err = proof.NewMessageSigner(skey); err != nil {
		return fmt.Errorf("%s: %w", logKey, err)
	}
	k.signer = s
	if skey, err = k.readSigner(cosignerKey); errors.Is(err, fs.ErrNotExist) {
		k.ledger.note("%s is missing, so checkpoints are published without a cosignature", cosignerKey)
		return nil
	} else if err != nil {
		return err
	}
	c, err := newCosigner(skey)
	if err != nil {
		return fmt.Errorf("%s: %w", cosignerKey, err)
	}
	k.cosigner = c
	return nil
}

// newCosigner parses the vault's second signing key, which is ML-DSA-44: the first
// is Ed25519 already.
func newCosigner(skey string) (*proof.Cosigner, error) {
	s, err := proof.NewCosigner(skey)
	if err == nil && s.Type() != proof.TypeMLDSA44 {
		return nil, fmt.Errorf("%w signing key: type %d, expected %d", proof.ErrFormat, s.Type(), proof.TypeMLDSA44)
	}
	return s, err
}

// parseVKey parses a verifier key of a vault. Keys of witnesses, which package
// proof knows too, are none.
func parseVKey(text string) (proof.VKey, error) {
	k, err := proof.ParseVKey(text)
	if err == nil && k.Type() == proof.TypeCosignEd25519 {
		return proof.VKey{}, fmt.Errorf("%w: verifier key %s has type %d, but a vault's keys have type %d or %d", proof.ErrUnknownVersion, k.KeyName(), k.Type(), proof.TypeEd25519, proof.TypeMLDSA44)
	}
	return k, err
}

// cosignTime is the time of a cosignature in POSIX seconds: that of the commit, so
// that whoever publishes the same commit again publishes the same bytes. It does not
// begin before 1970, as a clock that was never set may.
func cosignTime(commit time.Time) uint64 { return uint64(max(0, commit.Unix())) }

// splitNote parts a published checkpoint into what the log's key alone has signed
// and the whole, nil if nobody else has.
func (l *Ledger) splitNote(note []byte) (own, both []byte, err error) {
	key, err := parseVKey(l.tip.authority.vkeys[0])
	if err != nil {
		return nil, nil, err
	}
	if own, err = proof.SignedBy(note, key); err != nil {
		return nil, nil, err
	}
	if !bytes.Equal(own, note) {
		both = note
	}
	return own, both, nil
}

// privateKeys are the vault's keys with their secrets, for a new replica.
func (k *keyring) privateKeys() (keys proof.Keys, err error) {
	keys.Log.VKey = k.signer.VKey()
	if keys.Log.SKey, err = k.readSigner(logKey); err != nil {
		return keys, err
	}
	if k.cosigner == nil {
		return keys, nil
	}
	keys.Cosigner.VKey = k.cosigner.VKey()
	keys.Cosigner.SKey, err = k.readSigner(cosignerKey)
	return keys, err
}
