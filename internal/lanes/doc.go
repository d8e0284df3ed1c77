// Package lanes lets devices write while they are offline, and merges their writes into one home vault.
//
// # Model
//
// A lane is an ordinary vault with its own key, next to a mirror of home. A [Lane] reads that mirror with its own
// unmerged writes on top. Each of its transactions ends with a note that names the base of every write: the version
// that the device saw, which is one of home's or an earlier one of the lane's.
//
// Home receives the lane as a mirror. [Merge] turns each lane transaction into one transaction of home, with the bases
// as conditions. That transaction also writes a receipt, which holds the lane's signed proof of the original. A lane's
// last receipt is its cursor. If a condition fails, or home refuses a write, home records a [Conflict] with the
// receipt instead, and a person settles it with [Resolve]. If home refuses a lane because its store was copied,
// [Lane.Import] carries its unmerged transactions over to a new one.
//
//	lane, err := lanes.Open(ctx, store, vault)
//	receipt, err := lane.Commit(ctx, &lanes.Tx{Ops: ops})
//	…
//	report, err := lanes.Merge(ctx, home, mirrorOfLane.View())
//
// # Invariants
//
//   - A receipt is written on the condition that the lane's receipts are unchanged since the cursor was read. So each
//     transaction is merged once and in order, whatever crashes and however many merges run.
//   - All writes of a lane transaction apply, or none. If none does, home keeps the values with the conflict.
//     It never keeps in clear text what it would have encrypted.
//   - Home merges only a lane that extends the checkpoint in its cursor.
//   - Every key under [Prefix] is written once, so lanes also work in a vault whose keys are all write-once.
//   - No decision depends on a clock.
package lanes
