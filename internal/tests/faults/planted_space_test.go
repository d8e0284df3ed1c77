package faults

var moveBugs = subsystem{name: "moves", fromCI: []row{
	{
		"a move is accepted without its copies", "internal/maintenance/disposal TestCommitterRefusesAMoveWithoutItsCopy", "internal/format/retain/moves.go",
		`if !copies[s] {`,
		`if !BUG && !copies[s] {`,
	},
	{
		"the committer does not look for the copies of a move", "internal/maintenance/disposal TestCommitterRefusesAMoveWithoutItsCopy", "internal/engine/vault/copies.go",
		`c.vault.refuseUncopiedMoves(r); err != nil`,
		`c.vault.refuseUncopiedMoves(r); !BUG && err != nil`,
	},
	{
		"a replay accepts a move without its copies", "internal/maintenance/disposal TestCheckFindsAMoveWithoutItsCopy", "internal/engine/ledger/moves.go",
		`len(survivors) == 0`,
		`BUG || len(survivors) == 0`,
	},
	{
		"a move needs only the copy of its first survivor", "internal/maintenance/disposal TestEverySurvivorNeedsACopyInItsClass", "internal/format/retain/moves.go",
		`for _, s := range survivors {`,
		`for i, s := range survivors { if BUG && i > 0 { break }`,
	},
}}

var expirationBugs = subsystem{name: "expiration", fromCI: []row{
	{
		"expiration deletes an object that was rewritten meanwhile", "internal/maintenance/disposal TestExpirationSparesAnObjectThatIsRewrittenMeanwhile", "internal/maintenance/disposal/lifecycle.go",
		`tx.Delete([]byte(l.key), vault`,
		`if BUG { tx.Delete([]byte(l.key), vault.DeleteOptions{AllowAbsent: true}); continue }; tx.Delete([]byte(l.key), vault`,
	},
	{
		"expiration overlooks the removal of the current version", "internal/maintenance/disposal TestExpirationSparesAnObjectWhoseVersionIsHiddenMeanwhile", "internal/maintenance/disposal/lifecycle.go",
		`name := retain.HiddenKey(`,
		`if BUG { break }; name := retain.HiddenKey(`,
	},
	{
		"expiration overlooks a change of its rule", "internal/maintenance/disposal TestExpirationSparesAnObjectWhoseRuleIsRemovedMeanwhile", "internal/maintenance/disposal/lifecycle.go",
		`tx.In(record.SpaceSystem)`,
		`if !BUG { tx.In(record.SpaceSystem) }`,
	},
	{
		"expiration for one class deletes the objects of others", "internal/maintenance/disposal TestExpirationOfOneClassSparesTheOthers", "internal/maintenance/disposal/lifecycle.go",
		`return filed.Class == s.class, err`,
		`return BUG || filed.Class == s.class, err`,
	},
	{
		"objects expire a day early", "internal/maintenance/disposal TestExpirationWaitsForTheMidnightAfterItsDays", "internal/format/retain/expiration.go",
		`return written.UTC()`,
		`if BUG { days-- }; return written.UTC()`,
	},
}}

var headroomBugs = subsystem{name: "headroom", fromCI: []row{
	{
		"a retried short write restarts at the old offset", "internal/storage/health TestShortWriteResumesWhereItStopped", "internal/storage/health/disk.go",
		`off+int64(n))`,
		`off+map[bool]int64{false: int64(n)}[BUG])`,
	},
	{
		"a delete takes the headroom of disposals", "internal/storage/health TestEachClaimGetsItsShareOfTheHeadroom", "internal/storage/health/headroom.go",
		`if claim == fsx.HalfClaim {`,
		`if !BUG && claim == fsx.HalfClaim {`,
	},
	{
		"background writes take the headroom", "internal/storage/health TestEachClaimGetsItsShareOfTheHeadroom", "internal/storage/health/headroom.go",
		`|| !mayBorrow(name)`,
		`|| !BUG && !mayBorrow(name)`,
	},
	{
		"new data is admitted before the headroom is back", "internal/storage/health TestNewDataWaitsUntilTheHeadroomIsBack", "internal/storage/health/headroom.go",
		`if !h.short.Load() ||`,
		`if BUG || !h.short.Load() ||`,
	},
}}
