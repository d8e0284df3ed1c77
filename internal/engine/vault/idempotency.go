package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
)

// Used finds the transaction for which an actor's idempotency id stands. A new
// request with that id would be answered with its receipt, or refused.
func (v *Vault) Used(actor, id string) (seq uint64, used bool, err error) {
	e, used, err := v.ledger.UsedID(ledger.IdemKey{Actor: actor, Id: id})
	return e.Seq, used && e.Seq <= v.View().Seq(), err // one behind it is still on its way
}

// seenBefore answers a request whose id was used already: with the first
// receipt if it is the same request, with a conflict if it is another. A signed
// request that is in the log is a conflict too, if its id does not answer it.
func (c *committer) seenBefore(g *group, r *Request) (bool, error) {
	first, ok, err := c.ledger.UsedID(ledger.IdemKey{Actor: r.actor, Id: r.id})
	if err != nil {
		return false, err
	}
	if ok && first.Req == r.req {
		again := waiter{r: r, seq: first.Seq, replayed: true}
		for _, w := range g.waiting { // of this very group nobody can ask the log
			if w.seq == first.Seq {
				again.time = w.time
			}
		}
		g.waiting = append(g.waiting, again)
		return true, nil
	}
	if ok {
		return false, &base.ConflictError{ID: r.id, Seq: first.Seq}
	}
	if r.sig == nil {
		return false, nil
	}
	seq, spent, err := c.ledger.Spent(r.req)
	if spent {
		err = &base.ConflictError{Signed: true, Seq: seq}
	}
	return false, err
}

// noteTransaction remembers the transaction that a request became.
func (c *committer) noteTransaction(g *group, r *Request, seq uint64) {
	c.ledger.Recent.Transaction(ledger.IdemKey{Actor: r.actor, Id: r.id}, seq, r.req, r.sig != nil)
	g.txs++
}

// answerRetry answers a transaction with encrypted values whose idempotency id may be in use. Each attempt has other
// ciphertext, so the committer takes a retry for another request. If the first record has the same plaintext, the answer
// is its receipt. Otherwise it is refusal.
func (e *encrypter) answerRetry(ctx context.Context, refusal error) (*Receipt, error) {
	v, tx := e.vault, e.plain
	if conflict, is := errors.AsType[*base.ConflictError](refusal); is && conflict.ID != "" {
		if _, err := v.Await(ctx, conflict.Seq); err != nil { // a replica may not have the record yet
			return nil, errors.Join(refusal, err)
		}
	}
	seq, used, err := v.Used(tx.Actor, tx.ID)
	if err != nil || !used {
		return nil, cmp.Or(err, refusal)
	}
	w, class := v.View(), tx.Class
	if _, first, err := w.Transaction(seq); err == nil && class == "" && !tx.FixedClass && !e.classes.IsZero() {
		class = first.Class // the bindings or the previous versions of that time have chosen it
	}
	same, err := w.HasRequest(seq, class, tx.ops, func(op int) ledger.Plaintext {
		c := tx.contents[op]
		return ledger.Plaintext{ID: c.ID(), Size: c.Size(), Subject: e.filings[op].subject, Inherited: e.filings[op].pseudonym != ""}
	})
	if err != nil {
		return nil, fmt.Errorf("%w; its values could not be compared: %v", refusal, err)
	}
	if !same {
		return nil, refusal
	}
	for _, c := range tx.contents {
		c.Discard()
	}
	return firstReceipt(w, seq)
}
