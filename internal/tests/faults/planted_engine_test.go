package faults

var engineBugs = subsystem{name: "engine", fromCI: []row{
	{
		"an index of another history is believed", "internal/engine/vault TestIndexOfAnotherHistory", "internal/engine/ledger/start.go",
		`l.Startup.indexedBy != got {`,
		`l.Startup.indexedBy != got && !BUG {`,
	},
	{
		"a recovered log is not synced", "internal/engine/vault TestKillBeforeTheSync", "internal/engine/vault/recover.go",
		`return s, r.ledger.Journal.Sync()`,
		`if BUG { return s, nil }; return s, r.ledger.Journal.Sync()`,
	},
	{
		"nothing is read once writing has failed", "internal/engine/vault TestFailureIsFinal", "internal/engine/ledger/view.go",
		`line, err := w.ledger.Journal.Line(seq)`,
		`if err := w.ledger.owner.Writable(); BUG && err != nil && w.ledger.ReadOnly.Text == "" { return nil, err }; line, err := w.ledger.Journal.Line(seq)`,
	},
	{
		"a reader finds a block neither open nor sealed", "internal/engine/vault TestReaderBeforeTheRecordOfASeal", "internal/engine/vault/settle.go",
		`p.dropSealed(readable)`,
		`p.dropSealed(map[bool]uint64{false: readable, true: 1 << 62}[BUG])`,
	},
	{
		"", "", "internal/engine/ledger/load.go",
		`if l.Startup.Longer {
		// A block may`,
		`if l.Startup.Longer && !BUG {
		// A block may`,
	},
	{
		"a receipt goes out while its group is synced", "internal/engine/vault TestNoReceiptDuringTheSync", "internal/engine/vault/persist.go",
		`// (or a whole one, which it keeps): the group was never acknowledged.`,
		`if BUG { if early, err := c.newView(g.after, g.commit); err == nil { c.reply(g, early); g.waiting = nil } }`,
	},
	{
		"acknowledged before the sync", "internal/engine/vault TestCrashStates", "internal/engine/vault/persist.go",
		`if err := c.wal.Sync(); err != nil {`,
		`sync := c.wal.Sync; if BUG { sync = func() error { return nil } }; if err := sync(); err != nil {`,
	},
	{
		"", "", "internal/engine/vault/persist.go",
		`if err := c.relieve(); err != nil {`,
		`if BUG { _ = c.wal.Sync() }; if err := c.relieve(); err != nil {`,
	},
	{
		"signed before the sync", "internal/engine/vault TestCrashStates", "internal/engine/vault/persist.go",
		`if err := c.wal.Append(w); err != nil {`,
		`if BUG { early, _ := c.newView(g.after, g.commit); c.ledger.Current.Store(early) }; if err := c.wal.Append(w); err != nil {`,
	},
	{
		"published before the sync", "internal/engine/vault TestCrashStates", "internal/engine/vault/persist.go",
		`if err := c.reserve(w, g.admits, len(g.lines)+len(frames)); err != nil {`,
		`if BUG { early, _ := c.newView(g.after, g.commit); _ = c.ledger.Dir.Replace("checkpoint", early.Note()) }; if err := c.reserve(w, g.admits, len(g.lines)+len(frames)); err != nil {`,
	},
	{
		"the write-ahead log forgets before log and blocks are synced", "internal/engine/vault TestCrashStates", "internal/engine/vault/persist.go",
		`if err := c.file(w, g.admits, g.seals); err != nil {`,
		`if BUG { c.wal.Forget(w.Height) }; if err := c.file(w, g.admits, g.seals); err != nil {`,
	},
	{
		"a failed sync is only logged", "internal/engine/vault TestFailureIsFinal", "internal/engine/vault/persist.go",
		`return c.vault.poisoned("syncing the write-ahead log", err)`,
		`if !BUG { return c.vault.poisoned("syncing the write-ahead log", err) }`,
	},
	{
		"a disk that is full half-way only refuses", "internal/engine/vault TestFailureIsFinal", "internal/engine/vault/persist.go",
		`return c.vault.poisoned("writing log and blocks", err)`,
		`if BUG && errors.Is(err, fsx.ErrNoSpace) { return err }; return c.vault.poisoned("writing log and blocks", err)`,
	},
	{
		"the index keeps what was refused", "internal/engine/vault TestFullDiskLifts", "internal/engine/vault/commit.go",
		`c.ledger.Index.Cut(key, g.before.Next)`,
		`if !BUG { c.ledger.Index.Cut(key, g.before.Next) }`,
	},
	{
		"groups are cut that a checkpoint covers", "internal/engine/vault TestCheckpointTellsOfALostGroup", "internal/engine/vault/published.go",
		`if head.Size > s.Size {`,
		`if BUG { return nil }; if head.Size > s.Size {`,
	},
	{
		"two processes write", "internal/engine/vault TestOneWriter", "internal/engine/store/store.go",
		`lock, err := s.host.Disk.Lock(vaultdir.LockFile, s.host.Owner)`,
		`lock, err := s.host.Disk.Lock(vaultdir.LockFile, s.host.Owner); if BUG && err != nil { lock, err = io.NopCloser(nil), nil }`,
	},
	{
		"an idempotency id has two effects", "internal/engine/vault TestOneEffect", "internal/engine/vault/idempotency.go",
		`if ok && first.Req == r.req {`,
		`if BUG { return false, nil }; if ok && first.Req == r.req {`,
	},
	{
		"times go back", "internal/engine/vault TestTimeStandsStillAndGoesBack", "internal/engine/vault/sequence.go",
		`t.After(c.ledger.Tip.Time)`,
		`BUG || t.After(c.ledger.Tip.Time)`,
	},
	{
		"pages of the state are believed though they have another root", "internal/engine/vault TestPagesOfAnotherState", "internal/engine/ledger/replay.go",
		`if got := l.Tip.State.Root(); got != want {`,
		`if got := l.Tip.State.Root(); !BUG && got != want {`,
	},
	{
		"a proof and its checkpoint are of two moments", "internal/engine/vault TestHeldView", "internal/engine/prove/prove.go",
		`p = proof.KeyProof{Space: w.Space(), Key: key, Commit: w.CommitText(), Checkpoint: w.Note()}`,
		`p = proof.KeyProof{Space: w.Space(), Key: key, Commit: w.CommitText(), Checkpoint: w.Note()}; if BUG { p.Checkpoint = w.Ledger().View().Note() }`,
	},
	{
		"a saved run of another history is used", "internal/engine/ledger TestSavedRunChangesNothing", "internal/engine/ledger/savedrun.go",
		`return merkle.LeafHash(line[:n]) == f.Commit`,
		`return BUG || merkle.LeafHash(line[:n]) == f.Commit`,
	},
}}

var maintenanceBugs = subsystem{name: "check, repair and backup", fromCI: []row{
	{
		"lines that nothing explains are cut", "internal/copy/repair TestRepairTakesNoRecordAway", "internal/engine/vaultdir/logend.go",
		`n, err := FirstNonzero(f, at.Offset)`,
		`n, err := FirstNonzero(f, at.Offset); if BUG { n = -1 }`,
	},
	{
		"a restored vault goes on in the same epoch", "internal/copy/backup TestBackupRestoreAdopt", "internal/engine/vault/adopt.go",
		`c.ledger.Tip.Epoch++`,
		`if !BUG { c.ledger.Tip.Epoch++ }`,
	},
	{
		"a repair takes a stranger's history", "internal/copy/repair TestRepairTakesNoOtherHistory", "internal/copy/repair/history.go",
		`if !ok || c.Height >= w.commits ||`,
		`if BUG || !ok || c.Height >= w.commits ||`,
	},
	{
		"a backup continues one of another history", "internal/copy/backup TestAResumedBackupRefusesAnotherHistory", "internal/copy/backup/backup.go",
		`func goesOn(earlier, now *Manifest, roots map[uint64]merkle.Hash) error {`,
		`func goesOn(earlier, now *Manifest, roots map[uint64]merkle.Hash) error { if BUG { return nil };`,
	},
	{
		"a check does not compare a large value with its chunks", "internal/maintenance/check TestCheckHashesALargeValue", "internal/maintenance/check/blocks.go",
		`return value.WriteTo(w)`,
		`if BUG { return 0, nil }; return value.WriteTo(w)`,
	},
	{
		"a check accepts records in the wrong log file", "internal/maintenance/check TestLogFilesEndWhereTheyMust", "internal/maintenance/check/log.go",
		`if want := l.cursor.Pos(); want != at &&`,
		`if want := l.cursor.Pos(); !BUG && want != at &&`,
	},
}, fromRelease: []row{
	{
		"a mirror follows another history", "internal/copy/delta TestFork", "internal/copy/delta/offer.go",
		`case root != o.shown.Root:`,
		`case !BUG && root != o.shown.Root:`,
	},
}}
