package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"

	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/server/signer/device"
	"graven/internal/util/private"
)

// Author makes a transaction the actor's who writes, signed if there is a key, with
// an id of its own if it has none.
func (a *App) Author(tx *vault.Tx) error {
	tx.Actor = a.Conf.Actor
	if a.Conf.Sign == "" {
		return nil
	}
	if a.Signer == nil { // once: it may be gone when a long command has ended
		if err := a.ReadSigner(context.Background()); err != nil {
			return err
		}
	}
	tx.Sign = a.Signer.SignRequest
	if tx.ID == "" {
		// A signature counts once. Who puts the same again wants it again.
		tx.ID = rand.Text()
	}
	return nil
}

// Change is [App.Author] for an administrative change.
func (a *App) Change(reason string) (retention.Change, error) {
	var tx vault.Tx
	err := a.Author(&tx)
	return retention.Change{Actor: tx.Actor, Sign: tx.Sign, Reason: reason}, err
}

// ReadSigner reads the signing key of --sign.
func (a *App) ReadSigner(ctx context.Context) error {
	info, err := os.Stat(a.Conf.Sign) // to open a pipe would wait for ever
	if err != nil {
		return signingKeyAdvice(a.Conf.Sign, fmt.Errorf("signing key: %w", err))
	}
	if !info.Mode().IsRegular() {
		return Usage("signing key %s is not a regular file", a.Conf.Sign)
	}
	if text, err := ReadText(ctx, a.Conf.Sign, device.MaxReference); err == nil && device.IsReference(text) {
		return a.useReference(text, info)
	}
	skey, err := readSigningKey(ctx, a.Conf.Sign)
	if err != nil {
		return err
	}
	if private.Exposed(a.Conf.Sign, info) != 0 {
		return &UsageError{errreason.ExposedFile.Errorf("signing key %s can be read by others; restrict it with chmod 600, and treat the key as exposed", a.Conf.Sign)}
	}
	if a.Signer, err = proof.NewMessageSigner(skey); err != nil {
		return Usage("signing key %s: %w", a.Conf.Sign, err)
	}
	return nil
}
