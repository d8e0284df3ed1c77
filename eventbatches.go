package graven

// TakesNewestBatches reports whether the vault's event streams take batches of the newest version that package events
// writes. In a cluster they do so once every node is known to read them.
func (v *Vault) TakesNewestBatches() bool { return v.engine().TakesNewestBatches() }
