package signingkeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// Peers are the other replicas of a vault. New signing keys travel between them outside the replicated log.
type Peers interface {
	// SpreadSigningKeys makes the keys of a future authority durable on a majority of the replicas.
	SpreadSigningKeys(ctx context.Context, authority uint64, keys proof.Keys) error
	// SigningKeys returns the private keys for the verifier keys of an authority. If the authority is decided, it waits
	// until a replica that has them answers, and fails with [base.ErrDiverged] if a later rotation has destroyed them.
	// The error is [ErrAtSigner] if this replica's signer has them.
	SigningKeys(authority uint64, vkeys []string, decided bool) (proof.Keys, error)
	// PrepareSigners returns nil if the signer of every other replica will continue the log with these keys.
	PrepareSigners(ctx context.Context, vkeys []string) error
}

// ErrAtSigner says that there are no private keys to get, because a signer process holds them.
var ErrAtSigner = errors.New("the signer holds these keys")

// HasNewKeys reports whether the next authority has a signing key that the one in force lacks.
func HasNewKeys(now, next *rules.Authority) bool {
	return slices.ContainsFunc(next.Vkeys, func(k string) bool { return !slices.Contains(now.Vkeys, k) })
}

// Files are the contents of key files, by name.
type Files map[string][]byte

// NextFiles returns the "next" key files for new keys. They are encrypted if the options say so.
func NextFiles(dir fsx.Dir, o *base.Options, keys proof.Keys) (Files, error) {
	old, err := dir.ReadFile(vaultdir.LogKey, 8192)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if o.SealKey == nil && base.IsSealed(old) {
		return nil, fmt.Errorf("%w: %s is encrypted, and no passphrase was given to encrypt the new keys", base.ErrPassphrase, vaultdir.LogKey)
	}
	files := Files{}
	for name, skey := range byFile(keys) {
		if files[name], err = o.KeyFile(skey); err != nil {
			return nil, err
		}
	}
	return files, nil
}

func byFile(keys proof.Keys) map[string]string {
	return map[string]string{vaultdir.NextLogKey: keys.Log.SKey, vaultdir.NextCosignerKey: keys.Cosigner.SKey}
}

// Write makes the files durable.
func (f Files) Write(dir fsx.Dir) error {
	for _, name := range []string{vaultdir.NextLogKey, vaultdir.NextCosignerKey} {
		if len(f[name]) == 0 {
			continue
		}
		if err := dir.Replace(name, f[name]); err != nil {
			return base.MarkFull(fmt.Errorf("saving new signing keys: %w", err))
		}
	}
	return nil
}

// Handover is what a replica needs to sign under a new authority.
type Handover struct {
	Hands rules.Hands
	Keys  proof.Keys // zero if the authority has no new keys
	Files Files      // must be durable before the authority's record is in the replica's log

	AtSigner bool // the new keys are with a signer process, so Keys and Files are empty
}

// FromPeers prepares a replica for the authority that follows the one in force. peers may be nil.
func FromPeers(peers Peers, dir fsx.Dir, o *base.Options, now, next *rules.Authority, decided bool) (h Handover, err error) {
	if HasNewKeys(now, next) {
		if peers == nil {
			return h, ErrNoPeers
		}
		if h.Keys, err = peers.SigningKeys(next.Number, next.Vkeys, decided); err != nil {
			return h, err
		}
		if h.Files, err = NextFiles(dir, o, h.Keys); err != nil {
			return h, err
		}
	}
	if h.Hands, err = HandsFor(next, now.Hands, func(name string) (string, error) { return byFile(h.Keys)[name], nil }); err != nil {
		return h, err
	}
	return h, h.Hands.Fit(next)
}

// ErrNoPeers refuses a rotation in a replicated log that does not implement [Peers].
var ErrNoPeers = fmt.Errorf("%w: the keys of this replicated vault cannot be rotated, because its log cannot bring new signing keys to the other replicas", base.ErrInvalid)
