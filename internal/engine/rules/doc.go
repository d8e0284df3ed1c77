// Package rules has the documents that govern a vault, as immutable values: the [Policy] says who may write what, the
// [Authority] says whose signatures count, and [Witnesses] says who cosigns checkpoints.
//
// It decides, and reads no log. Package ledger puts the documents into force as it replays their records.
//
//	err := policy.Allows(vaultID, actor, class, request, signature, ops)
package rules
