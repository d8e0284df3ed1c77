// Package signingkeys finds the private keys that a vault's authority lists. They are in the vault's key files, in a
// signer process, or, when a replica meets a rotation, on the other nodes of its cluster.
//
// A rotation writes the new keys into the "next" key files before its record is in the log. Publishing the first
// checkpoint under the new authority then moves them over the old keys. So after a crash at any point, the files hold
// the keys of whichever authority the log ends with.
package signingkeys
