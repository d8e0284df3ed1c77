package faults

var parallelCheckBugs = subsystem{name: "parallel check", fromCI: []row{
	{
		"a check skips an open block whose count changed", "internal/maintenance/check TestCheckVerifiesAnOpenBlockUpToItsLastRecord", "internal/maintenance/check/blocks.go",
		`if !same {`,
		`if !BUG && !same {`,
	},
	{
		"a check skips values above 64 MiB", "internal/maintenance/check TestCheckHashesAValueTooLargeForAWorker", "internal/maintenance/check/blocks.go",
		`_, err := assemble(v.Blocks, it, reading{c})`,
		`if BUG && it.Size > maxValueAhead { return nil }; _, err := assemble(v.Blocks, it, reading{c})`,
	},
	{
		"a check skips values next to evicted blocks", "internal/maintenance/check TestCheckHashesAValueNextToAnEvictedBlock", "internal/maintenance/check/blocks.go",
		`return c.judgeChunked(v, it, err)`,
		`if BUG && v.Blocks.HasEvicted() { return nil }; return c.judgeChunked(v, it, err)`,
	},
	{
		"a check remembers a damaged block as verified", "internal/maintenance/check TestResumedCheckReadsADamagedBlockAgain", "internal/maintenance/check/blocks.go",
		`len(found) > 0`,
		`!BUG && len(found) > 0`,
	},
	{
		"a check compares only the first 32 KiB of a segment", "internal/maintenance/check TestCheckComparesASegmentToItsEnd", "internal/maintenance/check/segments.go",
		`if errA != nil || errB != nil {`,
		`if BUG { return true }; if errA != nil || errB != nil {`,
	},
	{
		"a check does not compare merged segments", "internal/maintenance/check TestCheckComparesAMergedSegment", "internal/maintenance/check/segments.go",
		`for _, m := range made {`,
		`for _, m := range made { if BUG && level > 1 { break }`,
	},
	{
		"a check does not compare the parts of the saved run", "internal/maintenance/check TestCheckComparesTheTablesOfTheSavedRun", "internal/maintenance/check/savedrun.go",
		`slices.ContainsFunc(want.Parts, differs)`,
		`!BUG && slices.ContainsFunc(want.Parts, differs)`,
	},
}}

var pipelineBugs = subsystem{name: "pipeline", fromCI: []row{
	{
		"a pipeline concludes cancelled work", "internal/util/pipeline TestCancelledWorkIsNotConcluded", "internal/util/pipeline/queue.go",
		`q.err = q.ctx.Err()`,
		`if !BUG { q.err = q.ctx.Err() }`,
	},
	{
		"a cancelled task counts as complete", "internal/util/pipeline TestCancelledWorkIsNotConcluded", "internal/util/pipeline/task.go",
		`return t.ctx.Err()`,
		`if BUG { return nil }; return t.ctx.Err()`,
	},
	{
		"a pipeline loses the errors of its last steps", "internal/util/pipeline TestAllWorkersRunAndAFailureStopsThem", "internal/util/pipeline/queue.go",
		`return cmp.Or(q.Flush(), err)`,
		`if BUG { _ = q.Flush(); return err }; return cmp.Or(q.Flush(), err)`,
	},
	{
		"a pipeline hides the panic of a worker", "internal/util/pipeline TestAPanicReachesTheCaller", "internal/util/pipeline/queue.go",
		`if s.panicked != "" {`,
		`if !BUG && s.panicked != "" {`,
	},
}}
