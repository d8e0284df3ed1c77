package target

// Some answers of a server come without a proof. This file checks those that claim a change or an erasure.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/client"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/signedwire"
	"graven/record"
	"graven/record/retention"
)

// judge fails for a claim that is false. It prints a note for one that could not be checked, as when a caller has
// revoked its own grant.
func (r *Remote) judge(claim string, err error) error {
	if errors.Is(err, client.ErrLie) {
		return fmt.Errorf("the server says that %s, but: %w", claim, err)
	}
	if err != nil {
		r.App.Talk("note: it is unverified that %s: %s", claim, cli.OneLine(Answered(err).Error()))
	}
	return nil
}

// checkGrant checks that a new record stores a grant under a key, or revokes it if value is nil.
func (r *Remote) checkGrant(ctx context.Context, seq uint64, key string, value []byte) error {
	before, _ := r.Client.Checkpoint()
	proven, err := r.Client.Record(ctx, seq)
	if err == nil {
		writes := func(op record.Op) bool { return op.Space == record.SpaceSystem && signedwire.Writes(key, value)(op) }
		if tx, is := proven.Record.Body.(*record.Tx); !is || seq < before.Size || !slices.ContainsFunc(tx.Ops, writes) {
			err = fmt.Errorf("%w: it is not the change that was asked for", client.ErrLie)
		}
	}
	return r.judge(fmt.Sprintf("record %d changes the grant", seq), err)
}

// checkErased checks a version that the server reports as erased, by reading it.
func (r *Remote) checkErased(ctx context.Context, key []byte, v retention.Version) error {
	f, err := r.Client.Lookup(ctx, key, record.Moment{}) // a grant with a prefix can prove only the present
	if err != nil || f.Seq != v.Seq {
		f, err = r.Client.Lookup(ctx, key, record.Moment{At: v.Seq})
	}
	if err == nil && f.Size == 0 { // there are no bytes to ask for
		return nil
	}
	if err == nil {
		value := r.Client.Value(ctx, key, f.Version)
		defer value.Close()
		if _, err = value.Read(make([]byte, 1)); errors.Is(err, retention.ErrErased) {
			return nil
		}
	}
	if err == nil || err == io.EOF { //nolint:errorlint // a wrapped EOF is a broken connection
		if err = errors.New("it can still be read"); f.Enc != "" { // another class may hold equal clear text
			err = fmt.Errorf("%w: %w", client.ErrLie, err)
		}
	}
	return r.judge(fmt.Sprintf("the value of record %d is erased", v.Seq), err)
}
