package faults

var storageBugs = subsystem{name: "storage", fromCI: []row{
	{
		"the write-ahead log is not synced", "internal/engine/vault TestCrashStates", "internal/storage/wal/write.go",
		`if !w.unsynced {`,
		`if BUG { w.unsynced = false }; if !w.unsynced {`,
	},
	{
		"a sync that no batch took is left out", "internal/storage/fsx/syncbatch TestOneSyncForEachCall", "internal/storage/fsx/syncbatch/batch.go",
		`if err := <-b.join(fd); !errors.Is(err, errNotSubmitted) {`,
		`if BUG { <-b.join(fd); return nil }; if err := <-b.join(fd); !errors.Is(err, errNotSubmitted) {`,
	},
	{
		"a sync whose result was lost is tried again", "internal/storage/fsx/syncbatch TestEachCallerGetsItsOwnResult", "internal/storage/fsx/syncbatch/batch.go",
		`if result != nil {`,
		`if BUG { err = errNotSubmitted }; if result != nil {`,
	},
	{
		"files that are published together are not synced", "internal/storage/fsx TestDirKeepsItsPromises", "internal/storage/fsx/publishall.go",
		`t.err = t.file.Sync()`,
		`if !BUG { t.err = t.file.Sync() }`,
	},
	{
		"the log is not synced", "internal/engine/vault TestCrashStates", "internal/storage/journal/write.go",
		`err := w.f.Sync()`,
		`var err error; if !BUG { err = w.f.Sync() }`,
	},
	{
		"a sync of the log that failed is good the next time", "internal/storage/journal TestSecondSyncFailsToo", "internal/storage/journal/write.go",
		`if w.failed != nil {`,
		`if w.failed != nil && !BUG {`,
	},
	{
		"open blocks are not synced", "internal/engine/vault TestCrashStates", "internal/storage/block/sync.go",
		`return b.w.Sync()`,
		`if BUG { return nil }; return b.w.Sync()`,
	},
	{
		"a sync of the log is taken for one of what was written beside it", "internal/engine/vault TestWrittenDuringSync", "internal/storage/journal/write.go",
		`w.synced = max(w.synced, writes[i])`,
		`if BUG { writes[i] = w.writes }; w.synced = max(w.synced, writes[i])`,
	},
	{
		"a sync of a block is taken for one of what was written beside it", "internal/engine/vault TestWrittenDuringSync", "internal/storage/block/sync.go",
		`d.b.synced = max(d.b.synced, d.gen)`,
		`if BUG { d.gen = d.b.written }; d.b.synced = max(d.b.synced, d.gen)`,
	},
	{
		"a file gets its name before it is synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/publish.go",
		`err = f.Sync()`,
		`if !BUG { err = f.Sync() }`,
	},
	{
		"the folder of a new file is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/dir.go",
		`err = d.syncFolder(folder)`,
		`if !BUG { err = d.syncFolder(folder) }`,
	},
	{
		"the folder of the write-ahead log is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/folder.go",
		`if err := d.disk.SyncDir(name); err != nil {`,
		`if BUG && name == "wal" { return nil }; if err := d.disk.SyncDir(name); err != nil {`,
	},
	{
		"the folder of the log is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/folder.go",
		`func (d Dir) syncFolder(name string) error {`,
		`func (d Dir) syncFolder(name string) error { if BUG && name == "log" { return nil };`,
	},
	{
		"the folder of open blocks is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/dir.go",
		`f, err = d.disk.Open(name, d.createMode(name)); err == nil {`,
		`f, err = d.disk.Open(name, d.createMode(name)); err == nil && !(BUG && folder == "blocks/open") {`,
	},
	{
		"the folder above a new one is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/folder.go",
		`err = d.syncFolder(parent)`,
		`if !BUG { err = d.syncFolder(parent) }`,
	},
	{
		"the folder of a new vault is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/folder.go",
		`return d.syncFolder(parent)`,
		`if BUG { return nil }; return d.syncFolder(parent)`,
	},
	{
		"the folder of a sealed block is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/publish.go",
		`if err := d.disk.Link(from, to); err != nil {`,
		`if err := d.disk.Link(from, to); BUG || err != nil {`,
	},
	{
		"the folder of a checkpoint is not synced", "internal/engine/vault TestCrashStates", "internal/storage/fsx/publish.go",
		`err = d.disk.Rename(temp, name)`,
		`if err = d.disk.Rename(temp, name); BUG && err == nil { return nil }`,
	},
	{
		"what a killed process wrote is not synced", "internal/engine/vault TestKillBeforeTheSync", "internal/storage/wal/write.go",
		`if err := errors.Join(f.Sync(), f.Close()); err != nil {`,
		`if BUG { continue }; if err := errors.Join(f.Sync(), f.Close()); err != nil {`,
	},
	{
		"recovery hashes a block once for each group", "internal/engine/vault TestCrashesInASealAreCheap", "internal/storage/block/restore.go",
		`if b.loose && !b.twinSought {`,
		`if b.loose && (!b.twinSought || BUG && s.twinOf(b) == nil) {`,
	},
	{
		"what a recovery finds in a block is not written again", "internal/storage/block TestRestoreAlwaysWrites", "internal/storage/block/restore.go",
		`if !same || s.twinOf(b) == nil {`,
		`if !same || !BUG && s.twinOf(b) == nil {`,
	},
	{
		"a log file begins before the last one is synced", "internal/storage/journal TestFileIsSyncedBeforeTheNextIsWritten", "internal/storage/journal/write.go",
		`if err := l.syncAll(); err != nil {`,
		`if BUG {} else if err := l.syncAll(); err != nil {`,
	},
	{
		"the write-ahead log is filled over its frames", "internal/storage/wal TestFillGrowsWithUse", "internal/storage/wal/files.go",
		`zeros := make([]byte, min(to-f.filled, roundUp(frame), fillBytes))`,
		`if BUG { f.filled = 0 }; zeros := make([]byte, min(to-f.filled, roundUp(frame), fillBytes))`,
	},
	{
		"a hole ends the write-ahead log", "internal/storage/wal TestReadSkipsHoles", "internal/storage/wal/source.go",
		`if off = fsx.NextData(s.f, off); s.size-off < int64(len(key)) {`,
		`if BUG && fsx.NextData(s.f, off) > off { return -1, 0, nil }; if off = fsx.NextData(s.f, off); s.size-off < int64(len(key)) {`,
	},
	{
		"the write-ahead log is freed from its newest file on", "internal/storage/wal TestResetLeavesTheNewest", "internal/storage/wal/write.go",
		`for _, f := range slices.SortedFunc(slices.Values(w.files), olderFile) {
		if err := w.mark(f); err != nil {`,
		`order := olderFile; if BUG { order = func(a, b *file) int { return olderFile(b, a) } }; for _, f := range slices.SortedFunc(slices.Values(w.files), order) {
		if err := w.mark(f); err != nil {`,
	},
	{
		"the next group is written before the sync of this one returned", "internal/storage/wal TestOrderOfCalls", "internal/storage/wal/write.go",
		`return ErrUnsynced`,
		`if !BUG { return ErrUnsynced }`,
	},
	{
		"a failed sync is tried again", "internal/storage/wal TestFaults", "internal/storage/wal/write.go",
		`func (w *WAL) Sync() error {`,
		`func (w *WAL) Sync() error { if BUG && w.unsynced { _ = w.cur.f.Sync() }`,
	},
	{
		"recovery ends at the first bad group", "internal/storage/wal TestGroupsBehindDamage", "internal/storage/wal/read.go",
		`if later < 0 {`,
		`if BUG || later < 0 {`,
	},
	{
		"the checksum of a group is not checked", "internal/storage/wal TestZeroedAndSmeared", "internal/storage/wal/source.go",
		`if sum := checksum(head[:n-sumLength-1], *body); sum != h.sum {`,
		`if sum := checksum(head[:n-sumLength-1], *body); !BUG && sum != h.sum {`,
	},
	{
		"an artifact is not hashed when it is read", "internal/storage/block TestEveryFlippedBit", "internal/storage/block/read.go",
		`return damage(got.String())`,
		`if !BUG { return damage(got.String()) }`,
	},
	{
		"the checksum of a page of the index is not checked", "internal/storage/segment TestExchangedPages", "internal/storage/segment/reader.go",
		`r.seed.sum(at.off, data[:at.size]); want != got {`,
		`r.seed.sum(at.off, data[:at.size]); !BUG && want != got {`,
	},
	{
		"a tile is believed though it has another root", "internal/storage/tilestore TestEveryByteOfATileIsChecked", "internal/storage/tilestore/reader.go",
		`if got != want {`,
		`if !BUG && got != want {`,
	},
	{
		"a prefix that ends early is believed", "internal/engine/ledger TestPrefixesAreNotTrusted", "internal/storage/block/prefix.go",
		`return err == nil && !known`,
		`return BUG || err == nil && !known`,
	},
	{
		"a skipped prefix is sealed with a duplicate", "internal/engine/ledger TestDamageInASkippedPrefix", "internal/storage/block/prefix.go",
		`if _, twice := c.seen[e.ID]; twice || loaded {`,
		`if _, twice := c.seen[e.ID]; BUG && twice { e.ID[0]++ } else if twice || loaded {`,
	},
	{
		"find trusts a file of another history", "internal/tests/valueindex TestBadFilesOnlyCostTime", "internal/storage/valueindex/files.go",
		`if err == nil && merkle.LeafHash(line) != p.Commit {`,
		`if !BUG && err == nil && merkle.LeafHash(line) != p.Commit {`,
	},
	{
		"find skips the records of a damaged file", "internal/tests/valueindex TestBadFilesOnlyCostTime", "internal/storage/valueindex/find.go",
		`if fileErr == nil {`,
		`if BUG || fileErr == nil {`,
	},
	{
		"a search by terms skips the records of a damaged file", "internal/tests/valueindex TestBadTermFilesOnlyCostTime", "internal/storage/valueindex/search.go",
		`overlaps && !s.readFile(q, p) {`,
		`overlaps && !s.readFile(q, p) && !BUG {`,
	},
}}
