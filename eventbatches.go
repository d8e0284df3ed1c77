package graven

// NewestBatches returns the newest version of batches that the vault's event streams take. In a cluster, that is the newest one
// which every node is known to read.
func (v *Vault) NewestBatches() int { return v.engine().NewestBatches() }
