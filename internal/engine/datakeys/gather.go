package datakeys

import "context"

// Gatherer is implemented by the [Peers] of a cluster.
type Gatherer interface {
	// GatherKeys imports the batches of all other replicas. It fails unless each of them has answered completely.
	GatherKeys(ctx context.Context) error
}

// Gather returns nil only if no other node has a batch that this keyring lacks.
func (r *Ring) Gather(ctx context.Context) error {
	if peers := r.peers.Load(); peers != nil {
		if all, is := (*peers).(Gatherer); is {
			return all.GatherKeys(ctx)
		}
	}
	return nil
}

// InBackup returns the paths that a batch's file has in a folder of [Ring.Backup], and in that of a key backup.
func (r *Ring) InBackup(folder string, id BatchID) []string {
	folder += "/" + r.Vault.String() + "/"
	return []string{folder + id.file(), folder + "data/" + id.String() + ".keys"}
}
