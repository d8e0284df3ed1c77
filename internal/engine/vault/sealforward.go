package vault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"graven/internal/engine/base"
)

// A replica asks the leader to seal blocks with this line, followed by the classes as a JSON array. The answer is the
// leader's newest record.
const sealRequest = "seal\n"

// sealAtLeader is [Vault.SealBlocks] on a replica that does not lead.
func (rep *replication) sealAtLeader(ctx context.Context, classes []string) error {
	list, err := json.Marshal(classes)
	if err != nil {
		return err
	}
	seq, err := rep.shared.Forward(ctx, append([]byte(sealRequest), list...), nil, nil)
	if errors.Is(err, base.ErrInvalid) || errors.Is(err, base.ErrUnknown) && ctx.Err() == nil {
		return fmt.Errorf("%w, and has not sealed the blocks: %v", base.ErrNotLeader, err) // asking again is harmless
	}
	if err == nil {
		_, err = rep.vault.Await(ctx, seq)
	}
	if err != nil {
		return err
	}
	return errors.Join(rep.vault.publisher.Settle(), rep.vault.publisher.sealable())
}

// sealForwarded is the leader's side of sealAtLeader.
func (v *Vault) sealForwarded(ctx context.Context, text []byte) (seq uint64, err error) {
	var classes []string
	if err := json.Unmarshal(text[len(sealRequest):], &classes); err != nil {
		return 0, fmt.Errorf("a request to seal from another replica: %w: %w", base.ErrInvalid, err)
	}
	if err := v.sealHere(ctx, classes); err != nil {
		return 0, err
	}
	return v.View().Size() - 1, nil
}
