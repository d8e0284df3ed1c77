package cli

// UseHandedSecrets replaces both secret commands by what another process has got from them. A nil secret removes its command.
// This process then runs neither.
func (c *Config) UseHandedSecrets(passphrase, masterKey []byte) {
	c.printed = &printedSecrets{by: map[SecretCommand][]byte{}}
	keep := func(name SecretCommand, secret []byte) SecretCommand {
		if secret == nil {
			return ""
		}
		c.printed.by[name] = secret
		return name
	}
	c.PassphraseCommand, c.MasterKeyCommand = keep("(passphrase)", passphrase), keep("(master key)", masterKey)
}
