package faults

var sealTagBugs = subsystem{name: "seal tags", fromCI: []row{
	{
		"a buffer that changed after its hash gets a tag", "internal/storage/block TestTaggedSealFindsDamage", "internal/storage/block/sealtags.go",
		`if a.Fingerprint != FingerprintOf(`,
		`if !BUG && a.Fingerprint != FingerprintOf(`,
	},
	{
		"a seal does not compare frames with their tag", "internal/storage/block TestTaggedSealFindsDamage", "internal/storage/block/sealtags.go",
		`w.units.tagOf(w.buf) != t.tag`,
		`!BUG && w.units.tagOf(w.buf) != t.tag`,
	},
	{
		"a seal does not compare its finished file with the tags", "internal/storage/block TestTaggedSealFindsDamage", "internal/storage/block/sealtags.go",
		`return h.units.tagOf(unit) == h.tags[i]`,
		`return BUG || h.units.tagOf(unit) == h.tags[i]`,
	},
	{
		"a seal does not read back the end of its file", "internal/storage/block TestTaggedSealFindsDamage", "internal/storage/block/sealtags.go",
		`return slices.Equal(unit, h.rest)`,
		`return BUG || slices.Equal(unit, h.rest)`,
	},
	{
		"an upload does not read back the header of a tagged frame", "internal/storage/block TestTaggedUploadReadsAllOfAFrameBack", "internal/storage/block/readback.go",
		`if !intact ||`,
		`if !BUG && !intact ||`,
	},
}}

var sealedBlockBugs = subsystem{name: "sealed blocks", fromCI: []row{
	{
		"recovery compares with the table of another sealed block", "internal/storage/block TestRestoreComparesEachSealedBlockWithItsOwnTable", "internal/storage/block/section.go",
		`if last.of == b {`,
		`if last.of == b || BUG && last.of != nil {`,
	},
	{
		"a disposal removes a block with another table", "internal/storage/block TestDisposeKeepsABlockWithAnotherTable", "internal/storage/block/dispose.go",
		`if st.Seq = seq; st.Table != table {`,
		`if st.Seq = seq; !BUG && st.Table != table {`,
	},
	{
		"a stub without a record removes a second copy", "internal/storage/block TestSecondCopyStaysUntilARecordConfirmsTheStub", "internal/storage/block/dispose.go",
		`!recorded(d.Block)`,
		`!BUG && !recorded(d.Block)`,
	},
}}
