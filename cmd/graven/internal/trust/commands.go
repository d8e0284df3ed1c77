// Package trust implements the commands that make and verify proofs, manage keys, and decide who may
// read, write, sign and cosign. It also has graven reads, which reports who has read a vault.
//
// The command verify opens no store and contacts no server. It trusts only the keys or the witness
// policy that it is given.
package trust

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		proveCommand(a), verifyCommand(a),
		keyCommand(a), keygenCommand(a), authorityCommand(a), witnessesCommand(a), anchorCommand(a),
		policyCommand(a), grantCommand(a), readsCommand(a),
	}
}
