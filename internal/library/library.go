// Package library has the types that the two public Go libraries share: package graven for an embedded vault, and package
// client for a server. Both export them as aliases, so that one function can serve either.
//
// A [Tx] only collects ops. Each library reads them with [Ops] at the commit, and builds its own transaction. So this
// package needs neither the engine nor the network.
package library

import (
	"context"
	"fmt"
	"time"

	"graven/internal/format/errvalue"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// Ledger is what an embedded vault and the client of a server both offer, with the same errors.
type Ledger interface {
	// Commit makes a transaction durable. A failed condition is ErrConflict.
	Commit(ctx context.Context, tx *Tx) (*Receipt, error)
	// Get returns the version of a key at a moment, whose zero value means now. An absent key is ErrNotFound.
	Get(ctx context.Context, key []byte, at record.Moment) (*Found, error)
}

// Receipt is the result of a commit.
type Receipt struct {
	Seq        uint64      // the number of the transaction's record
	Time       time.Time   // of the record
	Size       uint64      // of a tree that has the record
	Root       merkle.Hash // of that tree
	Checkpoint []byte      // the signed note over Size and Root
	Replayed   bool        // the transaction was a retry, and was committed earlier

	// Warnings name values that have less protection than the previous version of their key, or than the default class
	// or the default retention gives. The transaction is committed all the same. A server's are unverified.
	Warnings []string

	prover Prover
}

// A Prover returns the proof of a receipt.
type Prover interface{ Proof() ([]byte, error) }

// WithProof gives a receipt its proof, and returns it.
func WithProof(r *Receipt, p Prover) *Receipt {
	r.prover = p
	return r
}

// Proof returns the C2SP tlog-proof that the transaction's record is in the log. For a retry through a server, its
// checkpoint can be newer than the receipt's. For an embedded vault, call it before the store is closed.
func (r *Receipt) Proof() ([]byte, error) {
	if r.prover == nil {
		return nil, fmt.Errorf("%w: the receipt did not come from a commit", errvalue.ErrInvalid)
	}
	return r.prover.Proof()
}

// Found is a version of a key, with its proof.
type Found struct {
	proof.Version
	// Content are the bytes of the value. A client's Lookup leaves them out.
	Content []byte
	// Proof is the file that shows the version to others.
	Proof []byte
	// Key is set with the Content of an encrypted value. Content is then the plaintext, while Value, Size and the proof
	// are about the ciphertext. Others need the key to check Content against the proof.
	Key *encryption.ValueKey
}

// Hit is a put or an append that wrote a value.
type Hit struct {
	Seq    uint64 // the transaction's record
	Number int    // of the op in the transaction, from 0
	Time   time.Time
	Op     record.Op
}
