package faults

var ingestBugs = subsystem{name: "ingest", fromCI: []row{
	{
		"an import does not hash the values of immudb", "internal/ingest/immudb TestEveryFieldIsCovered", "internal/ingest/immudb/chain.go",
		`if len(e.Value) > 0 && !e.matches(e.Value) {`,
		`if !BUG && len(e.Value) > 0 && !e.matches(e.Value) {`,
	},
	{
		"an import does not compare the entries of immudb with their header", "internal/ingest/immudb TestEveryFieldIsCovered", "internal/ingest/immudb/chain.go",
		`if root := tree.Root(); Hash(root) != Hash(h.Root) {`,
		`if root := tree.Root(); !BUG && Hash(root) != Hash(h.Root) {`,
	},
}, fromRelease: []row{
	{
		"an import continues after a change to a missing row", "internal/ingest TestNothingCommitsAfterAFailure", "internal/ingest/session.go",
		`if st.One && strings.HasSuffix(tag, " 0") {`,
		`if !BUG && st.One && strings.HasSuffix(tag, " 0") {`,
	},
	{
		"two imports from PostgreSQL commit from the same cursor", "internal/ingest/postgres TestStoredState", "internal/ingest/postgres/state.go",
		`One: true,`,
		`One: !BUG,`,
	},
}}

var laneBugs = subsystem{name: "lanes and federation", fromCI: []row{
	{
		"a lane's cursor advances without a condition", "internal/lanes TestTwoHistoriesAtOnce", "internal/lanes/merge.go",
		`from := receiptsOf(m.ID())`,
		`from := receiptsOf(m.ID()); if BUG { from = receiptsOf("other") }`,
	},
	{
		"a lane with another root at its cursor is merged", "internal/lanes TestForkedLane", "internal/lanes/home.go",
		`return head.Root == c.root, err`,
		`return BUG || head.Root == c.root, err`,
	},
	{
		"a link of a chain of custody is trusted without its key", "internal/format/proof/custody TestOnlyGivenKeysAreTrusted", "internal/format/proof/custody/verify.go",
		`if c[i].signedFor(v) == nil {`,
		`if BUG || c[i].signedFor(v) == nil {`,
	},
	{
		"custody carries over to a later version", "internal/format/proof/custody TestTamperedChains", "internal/format/proof/custody/verify.go",
		`case op.Seq != h.Seq:`,
		`case !BUG && op.Seq != h.Seq:`,
	},
	{
		"a holder's value is not compared with the origin's", "internal/format/proof/custody TestTamperedChains", "internal/format/proof/custody/verify.go",
		`case h.Enc == "" && e.Enc == "" && (`,
		`case !BUG && h.Enc == "" && e.Enc == "" && (`,
	},
}, fromRelease: []row{
	{
		"a lane's write is merged without its base", "internal/lanes TestModel", "internal/lanes/merge.go",
		`b.Ops = append(b.Ops, op.HomeOp)`,
		`if BUG && op.Kind.WritesKey() { op.If = nil }; b.Ops = append(b.Ops, op.HomeOp)`,
	},
	{
		"a fetch replaces a local value unasked", "cmd/graven TestFetchAndLocalValues", "internal/ingest/federation/item.go",
		`case earlier == nil && !f.Overwrite:`,
		`case !BUG && earlier == nil && !f.Overwrite:`,
	},
	{
		"a fetch follows a source with another history", "cmd/graven TestFetchRefusesAnotherHistory", "internal/ingest/federation/item.go",
		`if r.CheckOld(was.Checkpoint) != nil {`,
		`if !BUG && r.CheckOld(was.Checkpoint) != nil {`,
	},
}}
