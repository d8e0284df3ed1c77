package client

// A checkpoint is saved under its log's key, and not under a vault's name. So a vault that lacks the saved records may
// simply be another one. This file tells that mistake from a loss.

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
)

// names returns the names of the vaults that have proven to be the log. Python and TypeScript note none.
func (m *memory) names() []string {
	if m.file == "" {
		return nil
	}
	text, _ := os.ReadFile(m.file + ".vaults") // without names, every missing vault counts as lost
	return strings.Fields(string(text))
}

// noteName adds one of those names. If that fails, the list is removed, because it would excuse the loss of this vault.
func (m *memory) noteName(vault string) {
	if m.file == "" || slices.Contains(m.names(), vault) {
		return
	}
	f, err := os.OpenFile(m.file+".vaults", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.WriteString(vault + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		_ = os.Remove(m.file + ".vaults")
	}
}

// asOtherVault returns the error for a vault that was never seen to be the log: refusal if the server has no such vault,
// and a wrong origin if it has another log there. It returns nil if the server may have lost the log's records.
func (c *Client) asOtherVault(ctx context.Context, refusal error) error {
	if names := c.memory.names(); len(names) == 0 || slices.Contains(names, c.vault) {
		return nil
	}
	note, err := c.LogFile(ctx, "checkpoint")
	if connect.CodeOf(err) == connect.CodeNotFound {
		return refusal
	} else if err != nil { // another failure shows nothing, so it must not excuse a loss
		return nil
	}
	if _, err := c.memory.verifier.Load().OpenKept(note); errors.Is(err, proof.ErrOrigin) {
		return lie(c.orNewOrigin(ctx, err))
	}
	return nil
}
