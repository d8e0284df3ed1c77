package cluster

import "context"

// Barrier implements [vault.Follower].
func (r *replica) Barrier(ctx context.Context) error {
	_, err := r.shard.node.barrier(ctx, r.name)
	return err
}
