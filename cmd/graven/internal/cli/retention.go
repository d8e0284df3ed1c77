package cli

import (
	"errors"
	"strings"

	"graven"
)

// LacksSubject is in the refusal of a write whose binding requires a data subject.
const LacksSubject = "but the write names none"

// retentionHint returns the advice for an error of retention or encryption. It replaces that for the error's general
// kind, because neither a grant nor a signature helps. Refusals by the rules have no type that a server passes on.
func retentionHint(err error, vault string) (hint string, is bool) {
	text := err.Error()
	denied := func(part string) bool { return errors.Is(err, graven.ErrDenied) && strings.Contains(text, part) }
	switch {
	case errors.Is(err, graven.ErrWrittenOff):
		return "The value's proofs still verify. To see who wrote off its key and why, run graven show with that record.", true
	case errors.Is(err, graven.ErrErased) && strings.Contains(text, "that this ledger lacks"):
		return "The keyring is newer than this ledger. After a restore, record that with: graven keyring write-off --reason TEXT", true
	case denied(`until an admin runs "graven keyring write-off"`):
		return "Until then, you can accept the server's claim with --trust-erasures.", true
	case errors.Is(err, graven.ErrErased):
		return "The value was destroyed on purpose, and its proofs still verify. To see who erased it and why, run graven show with that record.", true
	case errors.Is(err, graven.ErrRetained):
		in := ""
		if vault != "main" {
			in = " --vault " + vault
		}
		return "See what keeps a value with: graven retention show KEY" + in + ". See the legal holds with: graven hold list" + in, true
	case errors.Is(err, graven.ErrPassphrase) && strings.Contains(text, "master key"):
		return "Encrypted values need the passphrase of the keyring. Give it with --passphrase-file FILE.", true
	case errors.Is(err, graven.ErrNoSigner) && strings.Contains(text, "keyring"):
		return "Encrypted values need the signer that has the keyring's master key. Start it with graven signer.", true
	case errors.Is(err, graven.ErrNoKey) && strings.Contains(text, "external master key"):
		return "Give the master key with --master-key-file FILE or --master-key-command COMMAND, or the signer that has it with --signer-socket FILE.", true
	case errors.Is(err, graven.ErrNoKey) && strings.Contains(text, "restore"):
		return "Restore the keyring with: graven keyring restore DIR", true
	case errors.Is(err, graven.ErrClock), denied("policy set --retention"), denied("policy set --timestamps"), denied("policy set --protection"),
		denied("while approvals are on"), denied("is not lost:"), denied("a lane does not have home's data keys"):
		return "", true // the message says what to do
	case denied(LacksSubject):
		return "Name the person whom the data is about with: --data-subject SUBJECT", true
	case denied("requires an override"):
		return "Nothing was written. To make this change anyway, add: --override --reason TEXT", true
	case denied("is in compliance mode"), denied("not among the officers"), denied("is closed, and"), denied("cannot be closed"),
		denied("cannot be switched off"), denied("cannot be bound"), denied("cannot have a data subject"), denied("cannot get class"):
		return "Nothing was written. See the rules with: graven retention list", true
	case denied("cannot be shortened"), denied("already has the event"):
		return "Nothing was written. See what keeps a value with: graven retention show KEY", true
	case denied("is bound to class"):
		return "See the bindings with: graven retention list", true
	}
	return "", false
}
