// Package scrub verifies an open vault in the background, a little at a time, so that damage is found while a good copy
// still exists.
//
// It reports damage to the log and the blocks, and rebuilds derived files. It holds no lock while it reads, and saves its
// progress, so it resumes after a restart. [New] is a [vault.NewTask].
package scrub
