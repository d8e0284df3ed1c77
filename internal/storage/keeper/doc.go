// Package keeper changes the names in a store's folder for a process that may only read there.
//
// Who answers requests may be taken over by one of them. So it has no right to make, open for
// writing, move or remove a file by its name: it asks the keeper, another process, over a socket
// that both have inherited. The keeper does what the rules of fsx allow, and hands back an open
// file, which is then read, written and synced without it. What it does not do, nothing in the
// asking process can: a sealed block, a full log file and, once requests are answered, a tile
// can neither be opened for writing nor lose their names. A signing key changes only by the steps of
// a rotation (keys.go). A cluster's node can also move a whole replica to aside/ (node.go).
//
//	worker                                   keeper
//	reads by itself
//	open, link, rename, remove, mkdir ─────▶ allowed? done, with the rights of the folder's owner
//	writes, syncs             ◀──── the file
//
// Where it may, it also makes what is sealed immutable (chattr +i), so that nobody changes it
// through a file that was open before, and not even root without taking that away first. It takes
// that away only to evict a block, which needs a permit from the supervisor (permit.go), to free a
// block whose disposal it has had verified (dispose.go), and to delete a vault whose
// removal the operator has allowed (removal.go).
//
// A message is a datagram: its first byte says what is wanted, eight bytes hold flags and
// permissions, big-endian, and then come one or two names with a zero between them. The answer
// is the number of an error of the system in four bytes, 0 for none, and the file, if it is one.
//
// The keeper is for Linux alone. Its rules for names are also available as [Name], on any system.
package keeper
