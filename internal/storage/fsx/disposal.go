package fsx

// DisposalRules are those under which a disposal removes sealed blocks from a vault's folder
// (docs/format.md §28). The keeper of a tenant's store does not know them, and verifies each disposal.
func DisposalRules() Rules {
	return Rules{
		{"blocks/sealed/*/*.blk", Discard},
		{"blocks/healed/*/*", Discard},
		{"blocks/open/*.blk", Discard},
		{"blocks/evicted/*.stub", Discard},
	}
}

// WithRules returns the same folder under other rules. The two share no record of temporary names, so they must not
// write the same file at once.
func (d Dir) WithRules(rules Rules) Dir { return NewDir(d.disk, rules).Sub(d.path) }
