package faults

var gateBugs = subsystem{name: "format gate", fromCI: []row{
	{
		"SQL goes around the format gate", "cluster TestSenderAndLeaderBothAskTheGate", "internal/engine/vault/gate.go",
		`features = append(features, f.At(r.Ops[i].Key))`,
		`if !BUG { features = append(features, f.At(r.Ops[i].Key)) }`,
	},
	{
		"a member that is down counts as upgraded", "cluster TestOldNodePreventsBindings", "cluster/gate.go",
		`case !release.Before(needed):`,
		`case !release.Before(needed), BUG && hasMember(silent, m.ID):`,
	},
	{
		"the directory forgets the releases of the members", "cluster TestReleasesAreRememberedOverRestarts", "cluster/directory.go",
		`case c.Releases != nil:`,
		`case c.Releases != nil && !BUG:`,
	},
	{
		"a replica that is too old is rebuilt as damaged", "cluster TestReplicaWaitsForAnUpgrade", "cluster/shard.go",
		`if r.isOutdated() {`,
		`if r.isOutdated() && !BUG {`,
	},
}}
