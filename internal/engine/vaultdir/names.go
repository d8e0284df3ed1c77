package vaultdir

import (
	"fmt"

	"graven/internal/format/storepath"
	"graven/internal/storage/journal"
)

// DefaultVault is the name of a vault that was given none.
const DefaultVault = "main"

const (
	ClassLog  = "log" // the class of documents and op lines: never dropped
	CleanFile = "meta/host/clean"
	OpenMark  = "open\n" // in it, from the first group after an open on

	AuthorityFile = "meta/authority/current.json"
	PolicyFile    = "meta/policy/current.json"

	CosignerKey = "meta/keys/priv/cosigner.skey"
	LogKey      = storepath.LogKey
	CosignerPub = "meta/keys/pub/cosigner.vkey"
	LogPub      = "meta/keys/pub/log.vkey"

	SuccessionFile  = "meta/authority/succession" // once the authority has changed
	NextCosignerKey = "meta/keys/priv/cosigner.next.skey"
	NextLogKey      = "meta/keys/priv/log.next.skey"
)

func LogName(first uint64) string { return "log/" + journal.Name(first) }

// folder is where a snapshot's files stand in the vault's folder.
func SnapshotFolder(number uint64) string {
	return fmt.Sprintf("%s/snapshot-%08d", SnapshotsName, number)
}

const (
	SnapshotsName  = "snapshots"
	ManifestName   = "manifest.yaml"
	PinnedSegments = "pinned-segments.txt"
	PinnedBlocks   = "pinned-blocks.txt"
)

const (
	LockFile    = "lock"
	VaultsName  = storepath.Vaults
	AsideName   = "aside"    // replicas that were made again, see Retire
	ClusterName = "cluster"  // what a cluster keeps of this machine
	SpoolsName  = "incoming" // what has come for mirrors and cannot be applied yet, see spool
)
