package faults

var retentionBugs = subsystem{name: "retention", fromCI: []row{
	{
		"a data key is used before it is durable", "internal/testkit/retentiontest TestCrashesWithKeys", "internal/engine/datakeys/ring.go",
		`return keys, r.write(b)`,
		`if BUG { return keys, nil }; return keys, r.write(b)`,
	},
	{
		"a half-done shred is not completed", "internal/testkit/retentiontest TestCrashesWithKeys", "internal/engine/vault/open.go",
		`r.vault.finishShreds()`,
		`if !BUG { r.vault.finishShreds() }`,
	},
	{
		"the old master key goes before the keys are rewrapped", "internal/testkit/retentiontest TestCrashesWithKeys", "internal/engine/datakeys/master.go",
		`if err := r.writeMasters(masters, &next); err != nil {`,
		`if err := r.writeMasters(masters[:map[bool]int{true: 1, false: len(masters)}[BUG]], &next); err != nil {`,
	},
	{
		"a value at the end of its marker's window is overlooked", "internal/testkit/retentiontest TestAHoldFindsEveryValue", "internal/format/retain/log.go",
		`last := min(end-1, marker.Seq+Window)`,
		`last := min(end-1, marker.Seq+Window-map[bool]uint64{true: 8}[BUG])`,
	},
	{
		"a jump of the clock ends periods", "internal/testkit/retentiontest TestRandomCommandsAndClocks", "internal/engine/clockwatch/clockwatch.go",
		`r.Jumped = r.Now.After(r.Expected.Add(tolerance))`,
		`r.Jumped = r.Now.After(r.Expected.Add(tolerance)); if BUG && r.Jumped { r.Jumped, r.Expected = false, r.Now }`,
	},
	{
		"an old keyring backup brings a shredded key back", "internal/testkit/retentiontest TestRestoringTheKeyring", "internal/engine/datakeys/marks.go",
		`		if erased != nil {
			s.shredded`,
		`		if !BUG && erased != nil {
			s.shredded`,
	},
}, fromRelease: []row{
	{
		"a hold does not keep the companions of a value", "internal/tests/protection TestReportsTellTheTruth", "internal/format/retain/protection.go",
		`if alike || !kind.IsCompanion()`,
		`if BUG || alike || !kind.IsCompanion()`,
	},
	{
		"a rewritten table loses its holds and its binding", "internal/tests/protection TestReportsTellTheTruth", "internal/format/retain/tables.go",
		`if !s.tables.has(name, number) {`,
		`if !s.tables.has(name, number) && !(BUG && len(d.Earlier) > 0) {`,
	},
	{
		"the erasure report hides a correction without a subject", "internal/tests/protection TestReportsTellTheTruth", "internal/maintenance/retentionadmin/readable.go",
		`case value.Pseudonym == "":`,
		`case value.Pseudonym == "": if BUG { return "", false, nil }`,
	},
	{
		"a correction drops its subject", "internal/tests/protection TestReportsTellTheTruth", "internal/engine/vault/inherit.go",
		`f.pseudonym, f.bound = was.Pseudonym, true`,
		`if !BUG { f.pseudonym, f.bound = was.Pseudonym, true }`,
	},
	{
		"an approval is used twice", "internal/format/retain TestApprovalVectors", "internal/format/retain/approvals.go",
		`return a.usable[action] > max(seq, a.since), err`,
		`return a.usable[action] > max(seq, a.since) || BUG && a.usable[action] > a.since, err`,
	},
	{
		"an override removes a lock in compliance mode", "internal/format/retain TestLockVectors", "internal/format/retain/locks.go",
		`if earlier.Mode == retention.Compliance || !j.puts(OverrideKey) {`,
		`if !BUG && earlier.Mode == retention.Compliance || !j.puts(OverrideKey) {`,
	},
	{
		"the shred mark of another copy destroys a held key", "cmd/graven TestLife", "internal/engine/datakeys/marks.go",
		`if reason := facts.refusal(from); reason != "" {`,
		`if reason := facts.refusal(from); reason != "" && !BUG {`,
	},
	{
		"check accepts a key that no record has shredded", "cmd/graven TestLife", "internal/maintenance/check/keyring.go",
		`case errors.Is(err, ledger.ErrForeignShred):`,
		`case errors.Is(err, ledger.ErrForeignShred) && !BUG:`,
	},
	{
		"the drill accepts a key that no record has shredded", "cmd/graven TestLife", "internal/maintenance/retentionadmin/inventory.go",
		`err = keys.Losses().JudgeMark(id)`,
		`if !BUG { err = keys.Losses().JudgeMark(id) }`,
	},
	{
		"retention show calls a missing value kept", "cmd/graven TestLife", "internal/maintenance/retentionadmin/show.go",
		`v.State, v.Cause = where.State, where.Cause`,
		`if BUG && where.State == retention.Missing { where = retention.Whereabouts{State: retention.Readable} }; v.State, v.Cause = where.State, where.Cause`,
	},
}}

var disposalBugs = subsystem{name: "disposal", fromCI: []row{
	{
		"a block is removed before it has its stub", "internal/maintenance/disposal TestCrashDuringDisposal", "internal/storage/block/dispose.go",
		`if err := s.ensureStub(rec, seq, table); err != nil {`,
		`if st, err := s.StubFromBlock(rec); BUG && err == nil { _ = s.dir.WithRules(fsx.DisposalRules()).Discard(sealedName(rec.ID)); st.Seq = seq; _ = s.files.stubs.write(st) }; if err := s.ensureStub(rec, seq, table); err != nil {`,
	},
	{
		"a disposal that a crash interrupted is not finished", "internal/maintenance/disposal TestCrashDuringDisposal", "internal/storage/block/dispose.go",
		`if len(names) == 0 && s.hasStub(rec.ID) {`,
		`if (BUG || len(names) == 0) && s.hasStub(rec.ID) {`,
	},
	{
		"a disposal overlooks a later put of the same bytes", "internal/maintenance/disposal TestRepeatedValueKeepsItsBlock", "internal/format/retain/appraise.go",
		`!s.Shredded && !named[key.id] {`,
		`!BUG && !s.Shredded && !named[key.id] {`,
	},
	{
		"a disposal overlooks a hold that arrives after its verdict", "internal/maintenance/disposal TestWriteBetweenVerdictAndDisposal", "internal/engine/vault/retention.go",
		`tx.Verdict != nil {`,
		`!BUG && tx.Verdict != nil {`,
	},
	{
		"a shred overlooks a value that arrives after its verdict", "internal/maintenance/disposal TestWriteBetweenVerdictAndShred", "internal/format/retain/judgefacts.go",
		`if err != nil || v == nil ||`,
		`if BUG || err != nil || v == nil ||`,
	},
	{
		"pruning counts a deleted successor", "internal/maintenance/disposal TestTheRuleKeepsWhatIsCurrent", "internal/format/retain/prune.go",
		`if err == nil && v.Hidden == 0 {`,
		`if err == nil && (BUG || v.Hidden == 0) {`,
	},
	{
		"a small value that is written again after pruning gets no copy", "internal/maintenance/disposal TestPrunedBytesCanBeWrittenAgain", "internal/engine/vault/copies.go",
		`case !gone:`,
		`case BUG || !gone:`,
	},
}, fromRelease: []row{
	{
		"a dry run counts no current rows", "cmd/graven TestLife", "internal/maintenance/places/tally.go",
		`return t.live[number] && e.Seq == u.Seq, err`,
		`return t.live[number] && e.Seq == u.Seq && !BUG, err`,
	},
	{
		"import calls a disposed file unchanged", "cmd/graven TestImportSkipsADisposedFile", "cmd/graven/internal/data/importvault.go",
		`case where.By != nil:`,
		`case where.By != nil: if BUG { return true, nil }`,
	},
	{
		"a package names an earlier disposal of equal bytes", "cmd/graven TestLife", "internal/oversight/pack/export/support.go",
		`d, err := e.find(s, use, erased.Seq)`,
		`d, err := e.find(s, use, erased.Seq)
	if BUG { for seq := range use.Seq { if earlier, failed := e.find(s, use, seq); failed == nil { d = earlier } } }`,
	},
}}

var archiveBugs = subsystem{name: "archive", fromCI: []row{
	{
		"an archive is read without version ids", "internal/copy/archive TestRestoreAfterARaid", "internal/copy/archive/restore.go",
		`objects = append(objects, versions[i].Object)`,
		`if BUG { versions[i].Version = "" }; objects = append(objects, versions[i].Object)`,
	},
	{
		"an outage hides an index of the archive", "internal/copy/archive TestOutageDuringARestore", "internal/copy/archive/index.go",
		`case !errors.Is(err, base.ErrDamaged) && !errors.Is(err, ErrNoObject):`,
		`case !BUG && !errors.Is(err, base.ErrDamaged) && !errors.Is(err, ErrNoObject):`,
	},
	{
		"the archive does not extend the locks of earlier objects", "internal/copy/archive TestOutageDuringABackup", "internal/copy/archive/locks.go",
		`if p.wanted(*part, f.Group) == *part {`,
		`if BUG || p.wanted(*part, f.Group) == *part {`,
	},
}, fromRelease: []row{
	{
		"a block is evicted before it has its stub", "internal/maintenance/evict TestCrashDuringEviction", "internal/storage/block/evict.go",
		`if err := dir.Replace(evictedName(rec.ID), text); err != nil {`,
		`if BUG { _ = dir.Discard(sealedName(rec.ID)) }; if err := dir.Replace(evictedName(rec.ID), text); err != nil {`,
	},
	{
		"a stub is removed before its block is back", "internal/maintenance/evict TestCrashDuringRecall", "internal/storage/block/evict.go",
		`if err = fs.ErrExist; evicted {`,
		`if BUG { _ = s.dir.WithRules(fsx.EvictionRules()).Discard(evictedName(id)) }; if err = fs.ErrExist; evicted {`,
	},
	{
		"bytes from the archive are not hashed", "internal/maintenance/evict TestWrongBytesFromTheArchive", "internal/storage/block/archived.go",
		`if got := record.IDOf(b); got != id {`,
		`if got := record.IDOf(b); got != id && !BUG {`,
	},
	{
		"a backup of keys does not report a keyring that missed a shred", "internal/copy/keybackup TestAShreddedKeyNeverReturns", "internal/copy/keybackup/batches.go",
		`case o.ahead:`,
		`case !BUG && o.ahead:`,
	},
}}
