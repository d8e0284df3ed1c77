// Package store is a directory of vaults: its lock, its names, and creating, opening and closing the vaults in it.
//
// One process owns a store for writing, or several share it for reading. Within the process, whoever opens, closes or
// changes a vault first claims its name with [Store.Claim], so that work on other vaults does not wait.
//
//	s, err := store.Open(ctx, host, options, scrub.New)
//	v, err := s.Vault(ctx, "main")
package store
