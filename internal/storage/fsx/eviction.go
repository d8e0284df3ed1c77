package fsx

// EvictionRules are those under which an eviction replaces sealed blocks by stubs, once an archive has them
// (docs/format.md, "Evicted blocks"). The keeper of a tenant's store has narrower rules, and requires a permit.
func EvictionRules() Rules {
	return Rules{
		{"blocks/sealed/*/*.blk", Discard},
		{"blocks/healed/*/*", Discard},
		{"blocks/evicted/*.stub", Replace | Discard},
		{"blocks/evicted/reserve", Append | Discard},
		{"blocks/open/evicted-blocks-need-a-newer-graven", Append | Discard},
	}
}
