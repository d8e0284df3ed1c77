// Package repair replaces damaged log files and blocks of a vault from a copy that it does not trust.
//
// Log files must continue the chain of commits up to a signed checkpoint, and blocks must have the hashes that the log
// states. Intact files are not touched, damaged ones are kept, and a repair can be run again after a crash. It works on
// the vault's folder, because a damaged vault may not open.
//
//	report, err := repair.Run(ctx, store, "main", from, repair.Options{})
package repair
