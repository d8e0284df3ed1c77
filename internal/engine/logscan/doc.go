// Package logscan reads the lines of a log and verifies them against each other: sequence numbers, times, the chain of
// commits and the roots of the tree. It knows nothing of values or of the state.
//
// A [Scanner] takes one line at a time, from the first record or from a [Position]. [LineReader] reads lines from a
// file. [Mentions] and [ValueMentions] state which artifacts a record names, and in which order.
//
//	groups, err := logscan.Resume(genesis, position).Groups(lines)
package logscan
