package fsx

// DisposalRules are those under which a disposal, and nothing else, removes sealed blocks from a vault's folder
// (docs/format.md §28). The keeper of a tenant's store does not know them, and so refuses.
func DisposalRules() Rules {
	return Rules{
		{"blocks/sealed/*/*.blk", Discard},
		{"blocks/healed/*/*", Discard},
		{"blocks/open/*.blk", Discard},
	}
}

// WithRules returns the same folder under other rules. Use it only to discard files: the two share no record of
// temporary names.
func (d Dir) WithRules(rules Rules) Dir { return NewDir(d.disk, rules).Sub(d.path) }
