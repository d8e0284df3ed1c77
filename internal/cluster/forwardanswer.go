package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"graven/internal/engine/vault"
)

// The leader's answer to a forwarded transaction is two JSON values: the record, and whether it existed before.

// answerForwarded commits a transaction of another replica, and writes the answer.
func answerForwarded(ctx context.Context, w io.Writer, v *vault.Vault, tx []byte) error {
	ctx, replayed := vault.WatchReplay(ctx)
	seq, err := v.CommitForwarded(ctx, tx)
	if err != nil {
		return err
	}
	out := json.NewEncoder(w)
	return errors.Join(out.Encode(seq), out.Encode(replayed.Load()))
}

// readForwardAnswer reads what answerForwarded wrote.
func readForwardAnswer(ctx context.Context, body io.Reader) (seq uint64, err error) {
	var replayed bool
	in := json.NewDecoder(io.LimitReader(body, 4096))
	if err := in.Decode(&seq); err != nil {
		return 0, err
	}
	if err := in.Decode(&replayed); err != nil {
		return 0, err
	}
	vault.NoteReplay(ctx, replayed)
	return seq, nil
}
