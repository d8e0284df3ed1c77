package device

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"net"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

// withAgent connects anew for every request. That is cheap, and finds an agent that was restarted.
//
//safeguard:writes because a signer without its device is not ready
func (r Reference) withAgent(ctx context.Context, request func(agent.Agent) error) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", r.Agent)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := request(agent.NewClient(conn)); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// signWithAgent relies on RFC 8709 §6: the blob of an ssh-ed25519 signature is the plain signature.
func (r Reference) signWithAgent(ctx context.Context, message []byte) (raw []byte, err error) {
	public, err := ssh.NewPublicKey(ed25519.PublicKey(r.VKey.Public()))
	if err != nil {
		return nil, err
	}
	err = r.withAgent(ctx, func(a agent.Agent) error {
		sig, err := a.Sign(public, message)
		if err != nil {
			return fmt.Errorf("%w; check that ssh-add -l lists %s", err, ssh.FingerprintSHA256(public))
		}
		raw = sig.Blob
		return nil
	})
	return raw, err
}

func (r Reference) findInAgent(ctx context.Context, choice string) (ed25519.PublicKey, error) {
	var listed []*agent.Key
	if err := r.withAgent(ctx, func(a agent.Agent) (err error) { listed, err = a.List(); return err }); err != nil {
		return nil, r.unavailable(err)
	}
	var all []string
	var chosen []ed25519.PublicKey
	for _, k := range listed {
		key, err := ssh.ParsePublicKey(k.Blob)
		if err != nil || key.Type() != ssh.KeyAlgoED25519 {
			continue
		}
		fingerprint := ssh.FingerprintSHA256(key)
		all = append(all, fmt.Sprintf("%q (%s)", k.Comment, fingerprint))
		if choice == "" || choice == k.Comment || choice == fingerprint {
			chosen = append(chosen, key.(ssh.CryptoPublicKey).CryptoPublicKey().(ed25519.PublicKey))
		}
	}
	if len(all) == 0 {
		return nil, invalid("the agent at %s has no Ed25519 key; load one with ssh-add", r.Agent)
	}
	if len(chosen) != 1 {
		return nil, invalid("%d keys of the agent match; choose one of %s", len(chosen), strings.Join(all, ", "))
	}
	return chosen[0], nil
}
