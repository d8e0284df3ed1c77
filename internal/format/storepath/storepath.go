// Package storepath has the paths in a store that code outside the engine reads. They are separated by slashes. Package
// vaultdir has all others.
package storepath

// Vaults is the folder of a store that has a folder for each vault.
const Vaults = "vaults"

// Paths in a vault's folder.
const (
	Checkpoint = "checkpoint"
	LogFiles   = "log/log-*.jsonl" // a pattern
	LogKey     = "meta/keys/priv/log.skey"
	Mirror     = "meta/host/mirror"
)
