package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/server/signer"
)

// MasterKey is the type of [base.Options.MasterKey].
type MasterKey = func(record.VaultID) ([32]byte, error)

// ReadMasterKey reads a master key from a file or a command. It serves every vault.
func ReadMasterKey(ctx context.Context, a *cli.App, source cli.SecretSource) (MasterKey, error) {
	f, err := a.OpenSource(ctx, source)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, 2048))
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", source.Flag(), err)
	}
	key, err := local.ParseMasterKey(file)
	if err != nil {
		return nil, cli.Usage("%v: %w", source, err)
	}
	return func(record.VaultID) ([32]byte, error) { return key, nil }, nil
}

// masterKeyOf returns the external master key of the settings, or nil. from may be nil.
//
// A signer counts as its source unless it says that it has none. So a signer that is down never causes a new keyring
// to be left unprotected. A reader makes no keyring, and asks a signer or a command only for an encrypted value.
func masterKeyOf(ctx context.Context, a *cli.App, from *signer.Client, readOnly bool) (MasterKey, error) {
	source := a.Conf.MasterKey()
	if readOnly && source.Command != "" {
		fetch := sync.OnceValues(func() (MasterKey, error) { return ReadMasterKey(ctx, a, source) })
		return func(vault record.VaultID) ([32]byte, error) {
			key, err := fetch()
			if err != nil {
				return [32]byte{}, err
			}
			return key(vault)
		}, nil
	}
	if source.Given() {
		return ReadMasterKey(ctx, a, source)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if from == nil || !readOnly && from.LacksMasterKey(ctx) {
		return nil, nil
	}
	return from.MasterKey, nil
}

// masterKeyName is the name under which the engine asks OpenKey for the master key.
const masterKeyName = "the keyring's master key"

// ForReading makes options from [WithKeys] open the store read-only. A reader is asked for the passphrase only if it
// needs the keyring's master key, and never for a signing key.
func ForReading(a *cli.App, o base.Options) base.Options {
	o.ReadOnly = true
	if open := o.OpenKey; !a.Conf.Passphrase().Given() {
		o.OpenKey = func(name string, file []byte) ([]byte, error) {
			if name != masterKeyName {
				return nil, errors.New("it is encrypted, and no passphrase was given")
			}
			return open(name, file)
		}
	}
	return o
}

// warnOfClock tells a writer that the newest record is dated after the host's clock, which also dates the next one.
func warnOfClock(a *cli.App, v *vault.Vault) {
	if newest, err := v.View().Time(); err == nil && time.Until(newest) > time.Minute {
		a.Talk("warning: the newest record is dated %s, but this host's clock shows %s; new records get the later time until the clock catches up",
			newest.UTC().Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	}
}

// CheckMasterKey refuses to write to a vault whose keyring the master key of the settings does not protect.
func CheckMasterKey(a *cli.App, v *vault.Vault) error {
	if !a.Conf.MasterKey().Given() {
		return nil
	}
	if ring, err := v.Keyring().Describe(); err != nil || ring.Master == "" || ring.Master == "external" {
		return nil
	}
	return cli.WithHint(cli.Usage("vault %q: --%s does not protect its keyring, which was made without it", v.Name(), a.Conf.MasterKey().Flag()),
		"Nothing was written. To protect it, stop the store's server if one runs, and run: ", RotateToMasterKey(a))
}

// RotateToMasterKey returns the command that makes the master key of the settings protect a keyring.
func RotateToMasterKey(a *cli.App) notice.Notice {
	if a.Conf.MasterKeyCommand != "" {
		return notice.Run("graven keyring rotate --new-master-key-command COMMAND")
	}
	return notice.Run("graven keyring rotate --new-master-key-file FILE")
}
