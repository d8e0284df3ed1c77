package faults

var gateBugs = subsystem{name: "format gate", fromCI: []row{
	{
		"a put goes around the format gate", "internal/cluster TestSenderAndLeaderBothAskTheGate", "internal/engine/vault/gate.go",
		`features = append(features, formatgate.OfPut(&r.Ops[i], value)...)`,
		`if !BUG { features = append(features, formatgate.OfPut(&r.Ops[i], value)...) }`,
	},
	{
		"a member that is down counts as upgraded", "internal/cluster TestReleasesAreRememberedOverRestarts", "internal/cluster/gate.go",
		`case !release.Before(newest.Since):`,
		`case !release.Before(newest.Since), BUG && hasMember(silent, m.ID):`,
	},
	{
		"the directory forgets the releases of the members", "internal/cluster TestReleasesAreRememberedOverRestarts", "internal/cluster/directory.go",
		`case c.Releases != nil:`,
		`case c.Releases != nil && !BUG:`,
	},
	{
		"a member before the floor still votes", "internal/cluster TestMemberBeforeTheFloorIsRefusedByName", "internal/cluster/node.go",
		`return n.releases.refusal(from) == nil && n.directory.hears(from, g)`,
		`return (BUG || n.releases.refusal(from) == nil) && n.directory.hears(from, g)`,
	},
	{
		"a replica that is too old is rebuilt as damaged", "internal/cluster TestReplicaWaitsForAnUpgrade", "internal/cluster/shard.go",
		`if r.isOutdated() {`,
		`if r.isOutdated() && !BUG {`,
	},
}}
