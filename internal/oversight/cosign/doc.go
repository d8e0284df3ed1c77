// Package cosign brings the checkpoints of vaults to the witnesses that their records name, by C2SP
// tlog-witness and tlog-mirror, and their cosignatures back.
//
// # Model
//
//	vault grows ─▶ a round: one view ─┬▶ witness ─┐
//	                                  ├▶ witness ─┼▶ quorum ─▶ Vault.Endorse ─▶ readers of the log
//	                                  └▶ mirror  ─┘         └▶ Collector.Await ─▶ receipts, proofs
//
// Signatures add up only under one checkpoint, so all are asked for the same: that is a round. The
// next one may begin when it has its quorum, or its time is up. Each address has one request under
// way at most, and gets the newest round when it is free. An answer counts for its round however
// late it is.
//
// In a cluster, only the collector of a vault's leader contacts witnesses. See [Cluster].
//
// # Invariants
//
//   - Only views leave, and a view is durable. The committer knows nothing of this package.
//   - What is endorsed has the quorum of the document that is in force at its size, each signature
//     verified.
//   - Records go to those whom that document calls mirrors, whatever anybody answers. No redirect
//     is followed.
//
// # Example
//
//	c := cosign.New(cosign.Options{})
//	defer c.Close() // before the store
//	receipt, err := vault.Commit(ctx, tx)
//	view, err := c.Await(ctx, vault, receipt.Size)
//	file, err := view.ProveRecord(receipt.Seq)
package cosign
