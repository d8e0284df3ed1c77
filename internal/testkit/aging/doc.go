// Package aging gives a store a past, on a simulated clock and with default options.
//
// A store that is loaded within minutes lacks what a schedule adds in years: snapshots, small blocks, time stamps and
// released holds. A [Store] moves its clock instead, and after each step waits until the vault's background work has ended.
// So the vault keeps its own schedule, whatever that is. Its host has no timers, so nothing is scrubbed.
//
//	s, err := aging.Create(ctx, disk, time.Now().Add(-80*aging.Round))
//	…
//	probes, err := s.Office(80)
//	…
//	err = s.Close()
//
// There are two workloads: [Store.Office] is busy and mixed, and [Store.Years] is quiet and long. The command in the folder
// age runs them. Both must also compile in the source of release 0.4.0, so that this release can age a store.
package aging
