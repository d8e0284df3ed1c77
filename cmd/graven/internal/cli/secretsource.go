package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/knadh/koanf/v2"
	"github.com/spf13/cobra"
)

// SecretSource is where a secret comes from: the flag --NAME-file or --NAME-command.
type SecretSource struct {
	Name    string
	File    string
	Command SecretCommand
}

// Passphrase returns the source of the signing keys' passphrase.
func (c *Config) Passphrase() SecretSource {
	return SecretSource{"passphrase", c.PassphraseFile, c.PassphraseCommand}
}

// MasterKey returns the source of the secret that protects the keyrings.
func (c *Config) MasterKey() SecretSource {
	return SecretSource{"master-key", c.MasterKeyFile, c.MasterKeyCommand}
}

// Given reports whether there is a file or a command.
func (s SecretSource) Given() bool { return s.File != "" || s.Command != "" }

// Flag returns the flag that is used, without its dashes.
func (s SecretSource) Flag() string {
	if s.Command != "" {
		return s.Name + "-command"
	}
	return s.Name + "-file"
}

// String names the source in messages. It leaves out a command, whose arguments may be secret.
func (s SecretSource) String() string { return strings.TrimSpace("--" + s.Flag() + " " + s.File) }

// AddFlags declares both flags of a secret that only one command takes.
func (s *SecretSource) AddFlags(cmd *cobra.Command, fileUsage, commandUsage string) {
	cmd.Flags().StringVar(&s.File, s.Name+"-file", "", fileUsage)
	cmd.Flags().StringVar((*string)(&s.Command), s.Name+"-command", "", commandUsage)
}

// printedSecrets holds the output of each command, because one run of Graven may open a store several times.
type printedSecrets struct {
	mu sync.Mutex
	by map[SecretCommand][]byte
}

// OpenSource opens the file of a secret, or runs its command.
func (a *App) OpenSource(ctx context.Context, s SecretSource) (io.ReadCloser, error) {
	if s.Command == "" {
		return OpenSecret("--"+s.Flag(), s.File)
	}
	if s.File != "" {
		return nil, Usage("--%s-file and --%[1]s-command cannot be used together", s.Name)
	}
	printed := a.Conf.printed
	printed.mu.Lock()
	defer printed.mu.Unlock()
	if printed.by[s.Command] == nil {
		secret, err := s.Command.Run(ctx, a.Conf.Env.All()...)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", s, err)
		}
		if len(secret) == 0 {
			return nil, Usage("%v: the program printed nothing", s)
		}
		printed.by[s.Command] = secret
	}
	return io.NopCloser(bytes.NewReader(printed.by[s.Command])), nil
}

// secretSettings are those that have a file and a command.
var secretSettings = []string{"passphrase", "master-key"}

// chooseSecretSources lets a secret's file and command override each other as two values of one setting would.
func (c *Config) chooseSecretSources(k *koanf.Koanf, cmd *cobra.Command) error {
	c.printed = &printedSecrets{by: map[SecretCommand][]byte{}}
	rank := func(key string) int {
		if cmd.Flags().Changed(key) {
			return 1
		}
		return -slices.IndexFunc(c.sources, func(s settingSource) bool { return s.has(key) })
	}
	for _, secret := range secretSettings {
		switch file, command := secret+"-file", secret+"-command"; {
		case k.String(file) == "" || k.String(command) == "":
		case rank(file) > rank(command):
			Must(k.Set(command, ""))
		case rank(file) < rank(command):
			Must(k.Set(file, ""))
		default:
			return Usage("--%s and --%s cannot be used together", file, command)
		}
	}
	return nil
}
