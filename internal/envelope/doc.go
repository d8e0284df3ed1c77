//go:build linux || darwin || freebsd

// Package envelope runs a vault as an isolated component: a WebAssembly guest whose storage is
// reached only through the port, and whose checkpoints are signed by the host.
//
//	caller ── Guest ══ pipes ══▶ worker process ┬ sandbox: the guest, with the engine
//	                                            ├ host:    the rules of the port ── folder or image
//	                                            └ signer:  the keys, and what they last signed
//
// A [Folder] holds one tenant: a store and, outside it, the signer's folder. [Start] gives it a
// worker, which is a second process of the same program; see [RunIfWorker]. A [Guest] sends the
// requests of its callers as they come, and passes each reply to its caller. With [Attach], the
// seL4 appliance takes the place of the worker, and a serial channel that of the pipes.
//
// Invariants:
//   - The guest is not trusted. Its replies are bounded in size and time, and are checked for form.
//     Their content is for clients to verify, with proofs.
//   - A signature leaves the signer only for the tenant's own origin, and only after the signer has
//     made the checkpoint durable, with a proof that it is consistent with the last one.
//   - A worker whose guest traps, hangs or breaks the protocol is killed and replaced. The store
//     takes that as a crash, so nothing that was acknowledged is lost.
//
// Example:
//
//	g, err := envelope.Start(ctx, "ledger", envelope.Options{Wasm: module, Cache: cache})
//	put := wire.Op{Key: []byte("greeting"), Value: []byte("hello")}
//	receipt, err := g.Do(ctx, &wire.Commit{Ops: []wire.Op{put}})
//	err = g.Close()
package envelope
