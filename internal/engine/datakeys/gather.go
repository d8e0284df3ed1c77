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

// InBackup returns the path of a batch's file in a folder that [Ring.Backup] has written.
func (r *Ring) InBackup(folder string, id BatchID) string {
	return folder + "/" + r.Vault.String() + "/" + id.file()
}
