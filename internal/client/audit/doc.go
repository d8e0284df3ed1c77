// Package audit follows logs that others run, and checks what they sign. It is a second opinion:
// it stands on the light side and on package client, and knows nothing of the engine.
//
// # Model
//
// A round over one log opens its folder, does this, and lets everything go again:
//
//	growth       the newest checkpoint is signed, and extends the one that was kept
//	depth        Replay: each new record is hashed, and each group applied to a state of our own
//	             Transitions: the server proves each new group; no state is kept
//	             Probe: neither
//	watches      unless it is a probe: no transaction has breached an append-only table or a retention rule
//	samples      some records from all over the log, and a value of each
//	sweep        the values of all new records, or of all records, if that is asked for
//	quorum       enough witnesses have cosigned this history, if a policy wants that
//
// Groups and values are fetched, parsed and hashed ahead on several cores. They are judged in the order of the log, so
// the first finding does not depend on the number of cores.
//
// A round ends well, or with a [Finding], or unfinished. A finding is evidence if the log's own
// signature shows it to everybody, and an alarm if only this auditor has seen it. A server that
// is away, busy or behind leaves the round unfinished ([ErrAway]), and accuses nobody.
//
// # Invariants
//
//   - A record is held to the rules only when it is known to be under a signed checkpoint. So
//     damage on the way never looks like a broken rule.
//   - A replay has all that its evidence needs before it judges a group, and verifies that evidence.
//   - What is kept as checked was checked, under a checkpoint that was durable before.
//   - A finding stays until a person moves it away. A sample stays until it was delivered.
//   - Memory is that of the workers and one cache. Between its rounds a log has a name and some numbers.
//
// # Example
//
//	a, err := audit.Open(audit.Options{Dir: "audit", URLs: []string{"https://ledger.example/log/main"},
//		Logs: policy.Logs(), Token: token, Samples: 4})
//	defer a.Close()
//	err = a.Follow(ctx, time.Minute)
package audit
