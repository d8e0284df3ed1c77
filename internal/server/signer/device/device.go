// Package device signs with Ed25519 keys that never leave an HSM or a key service.
//
// It has two backends. One is an SSH agent, through which OpenSSH reaches PKCS#11 tokens. The other is the Transit
// engine of HashiCorp Vault. A [Reference] is a small file that says where a key is:
//
//	ref, err := device.ParseReference(file)
//	key, err := ref.Open()
//	s, err := proof.NewMessageSignerFrom(ref.VKey.Name(), key)
//
// Every call has a time limit, and every signature is verified against the reference's verifier key. No state outlives a
// failure, so a key works again as soon as its device does.
//
// A reference holds no secret, but it must be trusted: it names a token file and the address to which the token is sent.
package device

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"time"

	"graven/internal/format/proof"
)

// ErrUnavailable means that a device did not answer, refused, or returned a wrong signature.
var ErrUnavailable = errors.New("the key device cannot sign")

// timeLimit is shorter than the time that a server waits for its signer.
const timeLimit = 5 * time.Second

// probeMessage has one line, so it is not a checkpoint, a document, a request or a report.
const probeMessage = "graven/probe/v1\n"

// Key is a [crypto.Signer] for a key in a device. It is safe for concurrent use.
type Key struct {
	ref  Reference
	sign func(ctx context.Context, message []byte) ([]byte, error)
}

// Open returns the key of a reference. It does not contact the device.
func (r Reference) Open() (*Key, error) {
	if _, err := ParseReference(r.Encode()); err != nil {
		return nil, err
	}
	if r.Agent != "" {
		return &Key{r, r.signWithAgent}, nil
	}
	t, err := newTransit(r)
	if err != nil {
		return nil, err
	}
	return &Key{r, t.sign}, nil
}

// Find completes a reference that has no verifier key yet. It reads the public key from the device, gives it a name, and
// tests that the device signs with it. A Version of 0 becomes the newest one. If an agent has several Ed25519 keys,
// choice is the comment or the fingerprint of one, as "ssh-add -l" prints them.
func Find(ctx context.Context, r Reference, name, choice string) (_ Reference, err error) {
	if err := r.checkPlace(); err != nil {
		return r, err
	}
	asking, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	var public ed25519.PublicKey
	if r.Agent != "" {
		public, err = r.findInAgent(asking, choice)
	} else {
		public, r.Version, err = r.findInTransit(asking)
	}
	if err != nil {
		return r, err
	}
	if r.VKey, err = proof.NewVKey(name, public); err != nil {
		return r, err
	}
	key, err := r.Open()
	if err != nil {
		return r, err
	}
	return r, key.Probe(ctx)
}

// Public returns an [ed25519.PublicKey].
func (k *Key) Public() crypto.PublicKey { return ed25519.PublicKey(k.ref.VKey.Public()) }

// Sign signs a whole message with plain Ed25519. A failure of the device wraps [ErrUnavailable].
func (k *Key) Sign(_ io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if o, ok := opts.(*ed25519.Options); opts.HashFunc() != 0 || ok && o.Context != "" {
		return nil, errors.New("device: only plain Ed25519 is supported")
	}
	return k.signVerified(context.Background(), message)
}

// Probe tests the device by signing a message that has no meaning.
func (k *Key) Probe(ctx context.Context) error {
	_, err := k.signVerified(ctx, []byte(probeMessage))
	return err
}

func (k *Key) signVerified(ctx context.Context, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	sig, err := k.sign(ctx, message)
	if err == nil && !ed25519.Verify(k.ref.VKey.Public(), message, sig) {
		err = errors.New("its signature does not match the reference's verifier key")
	}
	if err != nil {
		return nil, k.ref.unavailable(err)
	}
	return sig, nil
}

// unavailable does not wrap the cause: a missing socket must not look like a missing file of a vault.
func (r Reference) unavailable(cause error) error {
	return fmt.Errorf("%w: %s: %v", ErrUnavailable, r.Agent+r.Transit, cause)
}
