package target

// Some answers of a server come without a proof. This file checks those that claim a fact of the ledger.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/verdict"
	"graven/internal/server"
	"graven/internal/wire/signedwire"
)

// judge fails for a claim that is false, or whose proof this program cannot read. It prints a note if there is no proof, as when a caller has
// revoked its own grant.
func (r *Remote) judge(claim string, err error) error {
	if errors.Is(err, client.ErrLie) || verdict.CannotTell(err) {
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

// checkGrants compares a list of grants with the ledger. A difference can be a change since the client's checkpoint, or a
// grant that the server cannot read. Both only leave the list unverified.
func (r *Remote) checkGrants(list []server.Grant) error {
	const claim = "these are the grants"
	before, _ := r.Client.Checkpoint()
	said := map[string]server.Grant{}
	for _, g := range list {
		key, _ := g.Stored()
		said[key] = g
	}
	prefix, _ := server.Grant{}.Stored()
	count, equal := 0, true
	for it, err := range r.Client.List(r.ctx, record.RangeSubject{Prefix: []byte(prefix)}, client.ListOptions{System: true}) {
		if err != nil {
			return r.judge(claim, err)
		}
		g := said[string(it.Key)]
		_, value := g.Stored()
		count, equal = count+1, equal && g.Seq == it.Seq && record.IDOf(value) == it.Value
	}
	if equal && count == len(list) {
		return nil
	}
	err := errors.New("the ledger has other grants now")
	unreadable := slices.ContainsFunc(list, func(g server.Grant) bool { return len(g.Roles)+len(g.Tables) == 0 })
	if now, _ := r.Client.Checkpoint(); now.Size == before.Size && !unreadable {
		err = fmt.Errorf("%w: %w", client.ErrLie, err)
	}
	return r.judge(claim, err)
}

// checkSnapshot checks that the ledger has the record of a snapshot. Its files are only the server's claim.
func (r *Remote) checkSnapshot(ctx context.Context, info vault.SnapshotInfo) error {
	proven, err := r.Client.Record(ctx, info.Seq)
	if err == nil {
		said := record.Snapshot{Number: info.Number, Position: info.Position, Manifest: info.Manifest}
		if s, is := proven.Record.Body.(*record.Snapshot); !is || *s != said {
			err = fmt.Errorf("%w: the record says otherwise", client.ErrLie)
		} else {
			r.App.NoteUnverified("the snapshot's record is verified; its time and its files are unverified")
		}
	}
	return r.judge(fmt.Sprintf("record %d has snapshot %d", info.Seq, info.Number), err)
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
