package server

// Every request that changes a vault, by any protocol, takes the two steps in this file. [Server.write] makes the
// change durable, and [Server.confirm] waits for witnesses. They are separate because a SQL transaction may take
// several commits, and releases its locks before it waits.

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/wire/signedwire"
)

// writeKind selects the rules that apply to a write.
type writeKind int

const (
	// dataWrite stores keys, values, rows or objects.
	dataWrite writeKind = iota
	// documentWrite changes the policy or the authority.
	documentWrite
	// controlWrite is any other administration. It is admitted without witnesses, because revoking a token or placing
	// a hold must work while they cannot be reached.
	controlWrite
)

// author returns who writes: the caller, or the actor who signs the request. The caller's grant decides what is allowed.
func (d *desk) author(ctx context.Context) retention.Change {
	return signedwire.Author(ctx, d.actor(), base.ErrDenied)
}

// write admits a change that the caller has the right to make, lets apply make it, and counts it.
func (s *Server) write(ctx context.Context, v *vault.Vault, kind writeKind, apply func() error) error {
	if err := s.checkKnowledge(ctx, v); err != nil {
		return err
	}
	if kind == dataWrite {
		if err := lanes.RefuseDirectWrite(v); err != nil {
			return err
		}
	}
	if kind != controlWrite {
		if err := s.CanWait(v); err != nil {
			return err
		}
	}
	defer s.metrics.wrote(time.Now())
	err := apply()
	s.position(ctx, v.View().Size())
	return err
}

// control is [Server.write] for administration that returns a result.
func control[T any](ctx context.Context, s *Server, v *vault.Vault, apply func() (T, error)) (result T, err error) {
	err = s.write(ctx, v, controlWrite, func() (err error) {
		result, err = apply()
		return err
	})
	return result, err
}

// transact is [Server.write] for a transaction.
func (s *Server) transact(ctx context.Context, v *vault.Vault, tx *vault.Tx) (receipt *vault.Receipt, err error) {
	err = s.write(ctx, v, dataWrite, func() (err error) {
		receipt, err = v.Commit(ctx, tx)
		return err
	})
	return receipt, err
}

// commit takes both steps for a transaction.
func (s *Server) commit(ctx context.Context, v *vault.Vault, tx *vault.Tx) (*vault.Receipt, error) {
	receipt, err := s.transact(ctx, v, tx)
	if err != nil {
		return nil, err
	}
	receipt, _, err = s.confirmReceipt(ctx, v, receipt, 0)
	return receipt, err
}

// CommitTables commits a SQL transaction under the rules of every other write. The caller has checked its guest's
// rights, and calls [Server.Witnessed] before it reports success. It is safe for concurrent use.
func (s *Server) CommitTables(ctx context.Context, v *vault.Vault, tx *vault.Tx) (*vault.Receipt, error) {
	if tx.ID == "" && s.Replicated() {
		tx.ID = "sql-" + rand.Text() // if the leader fails, the next one can say whether the transaction committed
	}
	return s.transact(ctx, v, tx)
}

// CanWait refuses, before anything is written, a vault whose receipts are to wait for witnesses
// whom this server does not ask. The error is [base.ErrReadOnly].
func (s *Server) CanWait(v *vault.Vault) error {
	if s.opts.Cosigning == nil && v.View().Witnesses().Wait() > 0 && v.Status().Mirror == "" { // a mirror has a better reason
		return fmt.Errorf("vault %q: %w: its receipts must wait for witnesses, but %s; serve it with %w, or run: %w", v.Name(), base.ErrReadOnly, noCosigning, notice.Run("graven serve"), notice.Run("graven witnesses clear"))
	}
	return nil
}

// confirm waits until the witnesses have cosigned record seq and the size known, if the vault's receipts wait. The view
// has their signatures, and is nil if nothing waits. state and advice are for the error: what has happened although the
// wait failed, and what the caller should do.
func (s *Server) confirm(ctx context.Context, v *vault.Vault, seq, known uint64, state string, advice notice.Notice) (*ledger.View, error) {
	now := v.View()
	wait := now.Witnesses().Wait()
	if wait == 0 || s.opts.Cosigning == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	w, err := s.opts.Cosigning.AwaitRecords(ctx, v, max(seq+1, min(known, now.Size())))
	if err != nil {
		return nil, notice.With(unwitnessedError(fmt.Sprintf("%s record %d of vault %q, but has no quorum of witnesses yet (receipts wait %v); %s: %v", state, seq, v.Name(), wait, advice, err)), advice.Commands)
	}
	return w, nil
}

// Witnessed waits, if the vault's receipts are to, until its witnesses have cosigned record seq,
// which is durable, and a size that the caller knows. The view has their signatures; nil: nothing
// waits here. The error says that the record stays. It is [base.ErrUnknown], since the caller does
// the same: he asks again with his idempotency id.
func (s *Server) Witnessed(ctx context.Context, v *vault.Vault, seq, known uint64) (*ledger.View, error) {
	return s.confirm(ctx, v, seq, known, "the write IS durable, as", notice.Of("retry only with the same idempotency id"))
}

// confirmReceipt is [Server.Witnessed] for a receipt, which it returns under the cosigned checkpoint.
func (s *Server) confirmReceipt(ctx context.Context, v *vault.Vault, receipt *vault.Receipt, known uint64) (*vault.Receipt, *ledger.View, error) {
	w, err := s.Witnessed(ctx, v, receipt.Seq, known)
	if w != nil {
		receipt = receipt.Under(w)
	}
	s.position(ctx, receipt.Size)
	return receipt, w, err
}

type unwitnessedError string

func (e unwitnessedError) Error() string { return string(e) }

// Is makes errors.Is(err, base.ErrUnknown) hold.
func (unwitnessedError) Is(target error) bool { return target == base.ErrUnknown }
