package vault

// Eviction describes the blocks that this copy of a vault has evicted.
type Eviction struct {
	Blocks     int
	Bytes      int64    // of those blocks
	LocalBytes int64    // of the other blocks, and of the stubs of the evicted ones
	Archives   []string // the locations of the evicted blocks, each up to "/blocks/sealed/", in order and without repeats
}

// Eviction describes the evicted blocks, without using the archive.
func (v *Vault) Eviction() (Eviction, error) {
	blocks := v.ledger.Blocks
	e, err := blocks.Eviction()
	_, all := blocks.Stats()
	return Eviction{Blocks: e.Blocks, Bytes: e.Bytes, LocalBytes: max(0, all-e.Bytes) + e.StubBytes, Archives: e.Archives}, err
}

// Memory returns the budget of the vault's store in bytes, or 0 if it has none. See [base.Options.Memory].
func (v *Vault) Memory() int64 {
	if b := v.ledger.Options.Budget; b != nil {
		return b.Bytes()
	}
	return 0
}
