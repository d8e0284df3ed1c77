package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/local"
	"graven/record"
	"graven/signer"
)

// MasterKey is the type of [graven.Options.MasterKey].
type MasterKey = func(record.VaultID) ([32]byte, error)

// ReadMasterKey reads a file with a master key, which serves every vault.
func ReadMasterKey(flag, name string) (MasterKey, error) {
	f, err := cli.OpenSecret(flag, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, 2048))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	key, err := local.ParseMasterKey(file)
	if err != nil {
		return nil, cli.Usage("%s %s: %w", flag, name, err)
	}
	return func(record.VaultID) ([32]byte, error) { return key, nil }, nil
}

// masterKeyOf returns the external master key of the settings, or nil. from may be nil.
//
// A signer counts as its source unless it says that it has none. So a signer that is down never causes a new keyring
// to be left unprotected. A reader makes no keyring, and asks the signer only when it meets an encrypted value.
func masterKeyOf(ctx context.Context, a *cli.App, from *signer.Client, readOnly bool) (MasterKey, error) {
	if a.Conf.MasterKeyFile != "" {
		return ReadMasterKey("--master-key-file", a.Conf.MasterKeyFile)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if from == nil || !readOnly && from.LacksMasterKey(ctx) {
		return nil, nil
	}
	return from.MasterKey, nil
}

// ForReading makes options from [WithKeys] open the store read-only. A reader is asked for the passphrase only if it
// needs the keyring's master key, and never for a signing key.
func ForReading(a *cli.App, o graven.Options) graven.Options {
	o.ReadOnly = true
	if open := o.OpenKey; a.Conf.PassphraseFile == "" {
		o.OpenKey = func(name string, file []byte) ([]byte, error) {
			if !strings.Contains(name, "master key") {
				return nil, errors.New("it is encrypted, and no passphrase was given")
			}
			return open(name, file)
		}
	}
	return o
}

// warnOfClock tells a writer that the newest record is dated after the host's clock, which also dates the next one.
func warnOfClock(a *cli.App, v *graven.Vault) {
	if newest, err := v.View().Time(); err == nil && time.Until(newest) > time.Minute {
		a.Talk("warning: the newest record is dated %s, but this host's clock shows %s; new records get the later time until the clock catches up",
			newest.UTC().Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	}
}

// warnOfUnusedMasterKey tells a writer that --master-key-file does not protect a keyring that was made without it.
func warnOfUnusedMasterKey(a *cli.App, v *graven.Vault) {
	if a.Conf.MasterKeyFile == "" {
		return
	}
	if ring, err := v.Keyring().Describe(); err == nil && ring.Master != "" && ring.Master != "external" {
		a.Talk("note: --master-key-file does not protect this vault's keyring yet; run: graven keyring rotate --new-master-key-file FILE")
	}
}
