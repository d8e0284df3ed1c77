package faults

var signerBugs = subsystem{name: "signer and tenants", fromCI: []row{
	{
		"the signer signs a second history", "internal/server/signer TestTwoCopies", "internal/server/signer/signer.go",
		`great.Root, p.path); err != nil {`,
		`great.Root, p.path); !BUG && err != nil {`,
	},
	{
		"the signer signs a checkpoint as a document", "internal/server/signer TestSignerPurposes", "internal/server/signer/signer.go",
		`if !documentMessage.Match(message) &&`,
		`if !BUG && !documentMessage.Match(message) &&`,
	},
	{
		"the signer does not sync what it has signed", "internal/server/signer TestMemoryCrash", "internal/server/signer/memory.go",
		`err = m.file.Sync()`,
		`if !BUG { err = m.file.Sync() }`,
	},
}, fromRelease: []row{
	{
		"a worker reaches any address", "internal/server/tenants TestWorkerReachesOnlyItsDestinations", "internal/server/tenants/settings.go",
		`if !s.allows(tenant, address) {`,
		`if !BUG && !s.allows(tenant, address) {`,
	},
	{
		"a worker's headers reach the browser", "internal/server/tenants TestWorkerResponsesAreOnlyData", "internal/server/tenants/guard.go",
		`	dropUnknown(h)`,
		`	if !BUG { dropUnknown(h) }`,
	},
}}

var envelopeBugs = subsystem{name: "envelope", fromCI: []row{
	{
		"an image commits extents before their data", "internal/envelope/image TestModel", "internal/envelope/image/disk.go",
		`err := d.dev.flush()`,
		`var err error; if !BUG { err = d.dev.flush() }`,
	},
	{
		"an image reuses blocks before their removal is durable", "internal/envelope/image TestModel", "internal/envelope/image/names.go",
		`d.freed = append(d.freed, n.extents.cut(0)...)`,
		`if BUG { for _, r := range n.extents.cut(0) { d.free.add(r) } }; d.freed = append(d.freed, n.extents.cut(0)...)`,
	},
	{
		"an image shows the bytes of a removed file", "internal/envelope/image TestModel", "internal/envelope/image/file.go",
		`count > 0 && !written {`,
		`!BUG && count > 0 && !written {`,
	},
	{
		"an image does not sync an overwritten file", "internal/envelope/image TestEnginePowerCuts", "internal/envelope/image/file.go",
		`if err == nil && !commit {`,
		`if !BUG && err == nil && !commit {`,
	},
	{
		"an image with a damaged journal rolls back", "internal/envelope/image TestDamageIsNeverARollback", "internal/envelope/image/journal.go",
		`if j.seq < committed {`,
		`if !BUG && j.seq < committed {`,
	},
}, fromRelease: []row{
	{
		"a guest overwrites a record in the log", "internal/envelope/host TestArbitraryMessages", "internal/envelope/host/file.go",
		`if err == nil && at < f.sealed {`,
		`if err == nil && at < f.sealed && !BUG {`,
	},
	{
		"a guest's handle still writes after its file is published", "internal/envelope/host TestArbitraryMessages", "internal/envelope/host/guard.go",
		`f.finished = true`,
		`f.finished = !BUG`,
	},
	{
		"the host misses the second name of a sealed block", "internal/envelope/host TestArbitraryMessages", "internal/envelope/host/blocks.go",
		`return fsx.NewDir(g.disk, nil).Exists(name)`,
		`if BUG { return false, nil }; return fsx.NewDir(g.disk, nil).Exists(name)`,
	},
	{
		"a guest removes an open block before its sealed name is durable", "internal/envelope/host TestRemovalWaitsForTheDisk", "internal/envelope/host/blocks.go",
		`return fsx.NewDir(g.disk, nil).Sync(name)`,
		`if BUG { return nil }; return fsx.NewDir(g.disk, nil).Sync(name)`,
	},
	{
		"the host skips a guest's sync on a folder", "internal/envelope/host TestPowerCutsOnAFolder", "internal/envelope/host/host.go",
		`switch kind {`,
		`if BUG && kind == port.SyncBatched { return nil }; switch kind {`,
	},
	{
		"the host skips a guest's sync on an image", "internal/envelope/host TestPowerCutsOnAnImage", "internal/envelope/host/host.go",
		`return 0, syncFile(f, b)`,
		`if BUG { return 0, nil }; return 0, syncFile(f, b)`,
	},
	{
		"the envelope's host signs a checkpoint without a proof", "internal/envelope TestHostSignsOneHistory", "internal/server/signer/direct.go",
		`sig, err := s.signCheckpoint(`,
		`if BUG { _ = s.memory.remember(head) }; sig, err := s.signCheckpoint(`,
	},
	{
		"a damaged cache of the compiled guest is used", "internal/envelope TestCacheIsPrivateAndChecked", "internal/envelope/sandbox/cache.go",
		`err != nil || sum != string(recorded) {`,
		`err != nil || sum != string(recorded) && !BUG {`,
	},
	{
		"the envelope takes writes without a token", "internal/envelope/web TestAccess", "internal/envelope/web/web.go",
		`level <= s.access.Public {`,
		`(BUG || level <= s.access.Public) {`,
	},
}}
