// Package target opens the vault that a command works on: one in a local store, or one on the server
// that --server names.
//
// [Ledger] and [View] hide the difference, so that each command is written once. A remote view
// verifies what it reads against the log's verifier key, which is saved in the user's state directory.
// [Answered] maps a server's errors to those of a local store, so both give the same exit codes.
//
//	return target.WithView(ctx, a, at, func(w target.View) error {
//		entry, err := w.Get(key)
//		…
//	})
//
// Before a command writes to a local store, [Choose] looks for that store's server. [Served] then says whether the
// command works through a server, while the setting Server says only what the user has named.
//
// A command does not ask the settings which kind it has. It calls [WithLedger], or [With] if the two kinds need
// different work, and names the place with [cli.Config.Place]. Package cli lists the calls that a server cannot serve.
//
// Commands that read or write keys use [WithKeyValues], which shows a lane together with its copy of home.
// Commands that need the store's files use [WithStore] or [WithVault], which refuse --server.
//
// Opening the chosen vault compares it with the user's verifier key. A command that opens vaults in another way calls
// [CompareKey], [CompareStore] or [CompareVaults]; one that reports them as verified uses [GivenKey].
package target
