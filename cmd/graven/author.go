package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"

	"graven"
	"graven/proof"
)

// author makes a transaction the actor's who writes, signed if there is a key, with
// an id of its own if it has none.
func (a *app) author(tx *graven.Tx) error {
	tx.Actor = a.conf.Actor
	if a.conf.Sign == "" {
		return nil
	}
	if a.signer == nil { // once: it may be gone when a long command has ended
		if err := a.readSigner(context.Background()); err != nil {
			return err
		}
	}
	tx.Sign = a.signer.SignRequest
	if tx.ID == "" {
		// A signature counts once. Who puts the same again wants it again.
		tx.ID = rand.Text()
	}
	return nil
}

// readSigner reads the signing key of --sign.
func (a *app) readSigner(ctx context.Context) error {
	info, err := os.Stat(a.conf.Sign) // to open a pipe would wait for ever
	if err != nil {
		return signingKeyAdvice(a.conf.Sign, fmt.Errorf("signing key: %w", err))
	}
	if !info.Mode().IsRegular() {
		return usage("signing key %s is not a regular file", a.conf.Sign)
	}
	skey, err := readSigningKey(ctx, a.conf.Sign)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o077 != 0 {
		return usage("signing key %s can be read by others; restrict it with chmod 600, and treat the key as exposed", a.conf.Sign)
	}
	if a.signer, err = proof.NewMessageSigner(skey); err != nil {
		return usage("signing key %s: %w", a.conf.Sign, err)
	}
	return nil
}
