package client

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/wire/ledgerpb"
)

// A log may change its key. The server then shows what took the place of the one that the
// client knows: a proof of a handover (docs/format.md §10.10), kept in a file beside the
// checkpoint. From then on the old key counts for nothing, whoever has it.

const handoverSuffix = ".handover"

// maxHandovers is how many are fetched in a row, so that a log cannot hold its auditor for ever.
const maxHandovers = 16

// VKey is the log's verifier key by which the client judges now: the one that it was given, or
// what has taken its place.
func (c *Client) VKey() string { return c.memory.verifier.Load().LogKeys()[0] }

// KnownBy reports whether a verifier key is one that the log has, or has had as far as the client
// knows. A key of an earlier origin is not.
func (c *Client) KnownBy(vkey string) bool {
	v := c.memory.verifier.Load()
	return slices.Contains(append(v.LogKeys(), v.FormerKeys()...), vkey) && originOf(vkey) == originOf(c.VKey())
}

// verify verifies a proof. If another key than the log's has signed it, the server has to show
// that this one has taken its place.
func (c *Client) verify(ctx context.Context, size uint64, file string) (*proof.Result, error) {
	v := c.memory.verifier.Load()
	r, err := v.AtLeast(size).Verify([]byte(file))
	for tries := 3; errors.Is(err, proof.ErrSignature) && tries > 0; tries-- { // it may change again meanwhile
		next, other := c.memory.follow(v, func() ([]byte, error) { return c.handover(ctx, v) })
		if errors.Is(other, proof.ErrSignature) && tries > 1 {
			continue
		}
		if other != nil {
			return nil, fmt.Errorf("%w; could not verify that the log has changed its key: %w", err, other)
		}
		v = next
		r, err = v.AtLeast(size).Verify([]byte(file))
	}
	if errors.Is(err, proof.ErrOrigin) {
		err = c.orNewOrigin(ctx, err)
	}
	return r, err
}

// handover asks for the proof of one, and holds its history against what the client knows. The key
// may change between the two, so it asks again as long as each handover leads further than the last.
// A server that only pretends so gains no more than one that does not answer.
func (c *Client) handover(ctx context.Context, v *proof.Verifier) ([]byte, error) {
	var last uint64
	for range maxHandovers {
		file, err := c.LogFile(ctx, "handover")
		if err != nil {
			return nil, err
		}
		next, err := v.Follow(file)
		if err != nil {
			return nil, err
		}
		r, err := next.Verify(file)
		if err != nil {
			return nil, err
		}
		if err = c.oneHistory(ctx, next, known{r.Checkpoint(), r.Note()}, file); err == nil {
			return file, nil
		}
		number := r.Claim().(proof.Handover).Number // Follow has seen that it is one
		if !errors.Is(err, proof.ErrSignature) || number <= last {
			return nil, err
		}
		last = number
	}
	return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("the log's key changed %d times while fetching its handover; try again", maxHandovers))
}

// oneHistory wants the checkpoint in the file of a handover to be of the history that the client
// knows: whoever stole the old key can make another one.
func (c *Client) oneHistory(ctx context.Context, next *proof.Verifier, shown known, file []byte) error {
	old := c.memory.newest()
	if old.Size == 0 {
		return nil
	}
	p, err := c.api.ProveConsistency(ctx, connect.NewRequest(&ledgerpb.ProveConsistencyRequest{Vault: c.vault, OldSizes: []uint64{old.Size, shown.Size}}))
	if err != nil {
		return err
	}
	if n := len(p.Msg.Proofs); n != 2 {
		return fmt.Errorf("got %d consistency proofs, expected 2", n)
	}
	for i, k := range []known{old, shown} {
		r, err := next.AtLeast(max(old.Size, shown.Size)).Verify([]byte(p.Msg.Proofs[i]))
		if err == nil {
			err = c.same(k, r, p.Msg.Proofs[i])
		}
		if fork := (*ForkError)(nil); errors.As(err, &fork) {
			fork.Handover = file
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// follow goes over to the verifier that a handover leads to, unless somebody has meanwhile. It is
// in the file before anything is believed that the new key has signed.
func (m *memory) follow(from *proof.Verifier, ask func() ([]byte, error)) (*proof.Verifier, error) {
	m.following.Lock()
	defer m.following.Unlock()
	if now := m.verifier.Load(); now != from {
		return now, nil
	}
	file, err := ask()
	if err != nil {
		return nil, err
	}
	next, err := from.Follow(file)
	if err != nil {
		return nil, err
	}
	if m.file != "" {
		if err := replace(m.file+handoverSuffix, file); err != nil {
			return nil, fmt.Errorf("client: saving the handover: %w", err)
		}
	}
	m.verifier.Store(next)
	return next, nil
}

// followKept goes on from the key that was given to the one that an earlier client, or another one
// with the same file, was led to.
func (m *memory) followKept() error {
	if m.file == "" {
		return nil
	}
	f, err := os.Open(m.file + handoverSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	next, err := saved.ReadProof(f, m.verifier.Load().Follow)
	if errors.Is(err, proof.ErrSignature) {
		return nil // the key that was given is a newer one
	}
	if err != nil {
		return fmt.Errorf("client: the handover saved in %s: %w", m.file+handoverSuffix, err)
	}
	m.verifier.Store(next)
	return nil
}
