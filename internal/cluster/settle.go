package cluster

import "time"

// settleEvery is how long the log of the groups holds what is in the files of a vault and not
// synced there. To settle takes half a dozen syncs and a great signature, for each vault on each
// node: with hundreds of vaults that are written at the same time, each second would be too often.
const settleEvery = 5 * time.Second

// settle lets the replicas that were written settle, again and again until the node ends.
func (n *Node) settle() {
	for n.pause(n.ctx, settleEvery) == nil {
		n.mu.Lock()
		shards := make([]*shard, 0, len(n.shards))
		for _, s := range n.shards {
			shards = append(shards, s)
		}
		n.mu.Unlock()
		for _, s := range shards {
			for _, r := range s.replicas() {
				if groups, _ := r.Pending(); groups > 0 {
					if v := r.vault.Load(); v != nil {
						v.Settle()
					}
				}
			}
		}
	}
}
