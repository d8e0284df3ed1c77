package faults

const operatorTest = "cmd/graven TestOperatorOfExitCodes"

// exitCodeBugs has one bug for each promise that an exit code makes.
var exitCodeBugs = subsystem{name: "exit codes", fromCI: []row{
	{
		"a backup without keys succeeds", operatorTest, "cmd/graven/internal/admin/backup.go",
		`} else if !b.keyFlags.ledgerOnly && !b.info[name].Mirror {`,
		`} else if !b.keyFlags.ledgerOnly && !b.info[name].Mirror && !BUG {`,
	},
	{
		"a hold keeps only its last selection", operatorTest, "cmd/graven/internal/retentioncmd/selections.go",
		`steps = append(steps, planned...)`,
		`if steps = append(steps, planned...); BUG { steps = planned }`,
	},
	{
		"a shred leaves a person's clear text", operatorTest, "internal/format/retain/incomplete.go",
		`if report.Readable == 0 || r.Partial || r.Class != "" {`,
		`if BUG || report.Readable == 0 || r.Partial || r.Class != "" {`,
	},
	{
		"a refused shred has destroyed keys", operatorTest, "internal/maintenance/retentionadmin/plan.go",
		`if len(p.report.Blocked) > 0 && !r.Partial || retain.Incomplete(base.ErrDenied, r, p.report) != nil {`,
		`if !BUG && (len(p.report.Blocked) > 0 && !r.Partial || retain.Incomplete(base.ErrDenied, r, p.report) != nil) {`,
	},
}}
