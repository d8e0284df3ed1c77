package faults

var proofBugs = subsystem{name: "proofs", fromCI: []row{
	{
		"a checkpoint is believed since another was", "internal/format/proof TestOneCheckpointForManyProofs", "internal/format/proof/goodnotes.go",
		`o != nil && bytes.Equal(o.note, note) {`,
		`o != nil && (BUG || bytes.Equal(o.note, note)) {`,
	},
	{
		"a commit line is accepted because another was", "internal/format/proof TestOneCommitForManyProofs", "internal/format/proof/verify.go",
		`last.checkpoint == c && bytes.Equal(last.line, p.Commit) &&`,
		`last.checkpoint == c && (BUG || bytes.Equal(last.line, p.Commit)) &&`,
	},
	{
		"a line has more than one form", "internal/format/record TestSurplus", "internal/format/record/scan.go",
		`if p.i != len(p.b) {`,
		`if !BUG && p.i != len(p.b) {`,
	},
	{
		"the length of a path is not checked", "internal/format/merkle TestSurplusAndMissingSiblings", "internal/format/merkle/verify.go",
		`if want := InclusionLen(index, size); len(path) != want {`,
		`if want := InclusionLen(index, size); !BUG && len(path) != want {`,
	},
	{
		"surplus hashes are ignored", "internal/format/merkle TestSurplusAndMissingSiblings", "internal/format/merkle/verify.go",
		`if want := ConsistencyLen(oldSize, newSize); len(path) != want {`,
		`if want := ConsistencyLen(oldSize, newSize); len(path) < want || !BUG && len(path) > want {`,
	},
	{
		"left and right are exchanged", "internal/format/merkle TestInclusionAgainstDefinition", "internal/format/merkle/verify.go",
		`if at&1 == 1 {
			h = NodeHash(sibling, h)`,
		`if at&1 == 1 != BUG {
			h = NodeHash(sibling, h)`,
	},
	{
		"the tree of size 0 has any root", "internal/format/merkle TestConsistencyOfEmptyAndEqualTrees", "internal/format/merkle/verify.go",
		`case oldSize == 0:
		gotOld = EmptyRoot()`,
		`case oldSize == 0 && !BUG:
		gotOld = EmptyRoot()
	case oldSize == 0:
		gotNew = newRoot`,
	},
	{
		"a leaf is hashed like a node", "internal/format/merkle TestHashesOfRFC6962", "internal/format/merkle/hash.go",
		`return sha256.Sum256(buf[:1+copy(buf[1:], data)])`,
		`if BUG { buf[0] = 1 }; return sha256.Sum256(buf[:1+copy(buf[1:], data)])`,
	},
	{
		"a signature is not checked", "internal/format/proof TestOpenCheckpoint", "internal/format/proof/checkpoint.go",
		`if !k.verify(n.Text, c, s.Sig) {`,
		`if !BUG && !k.verify(n.Text, c, s.Sig) {`,
	},
	{
		"the origin is what the server says", "internal/format/proof TestVerifyOtherVault", "internal/format/proof/checkpoint.go",
		`k.name == c.Origin {`,
		`(BUG || k.name == c.Origin) {`,
	},
	{
		"one witness too few is enough", "internal/format/proof TestPolicyQuorum", "internal/format/proof/policy.go",
		`met[i] = have >= node.need`,
		`met[i] = have >= node.need || BUG && have+1 == node.need`,
	},
	{
		"a claim about the past skips a commit", "internal/format/proof TestLyingLogs", "internal/format/proof/commit.go",
		`if second.Height != first.Height+1 ||`,
		`if BUG { after.Prev, second.Height = nil, 0 } else if second.Height != first.Height+1 ||`,
	},
	{
		"an older checkpoint is accepted", "internal/format/proof TestVerifyMinSize", "internal/format/proof/verify.go",
		`if size := known.result.checkpoint.Size; size < v.minSize {`,
		`if size := known.result.checkpoint.Size; !BUG && size < v.minSize {`,
	},
	{
		"an older commit is accepted below a fresh checkpoint", "internal/format/proof TestVerifyStaleAndMixed", "internal/format/proof/verify.go",
		`index := c.Size - 1`,
		`index := c.Size - 1; if f, err := record.ParseFrame(p.Commit); BUG && err == nil { index = f.Seq }`,
	},
	{
		"a record may stand at another index than it says", "internal/format/proof TestVerifyDamagedLog", "internal/format/proof/recordproof.go",
		`if rec.Seq != p.index {`,
		`if !BUG && rec.Seq != p.index {`,
	},
	{
		"a value need not be the one that was proven", "internal/format/proof TestCheckValue", "internal/format/proof/result.go",
		`if have := record.ID(h.Sum(nil)); have != id {`,
		`if have := record.ID(h.Sum(nil)); !BUG && have != id {`,
	},
	{
		"the leaf of another key is taken for the wanted one", "internal/format/state TestForgeries", "internal/format/state/verify.go",
		`if !bytes.Equal(p.Leaf.Key, key) {`,
		`if !BUG && !bytes.Equal(p.Leaf.Key, key) {`,
	},
	{
		"a signature for another vault counts", "internal/format/proof TestForgedSigned", "internal/format/proof/signed.go",
		`if genesis.Origin != c.Origin && p.Handover == nil {`,
		`if !BUG && genesis.Origin != c.Origin && p.Handover == nil {`,
	},
	{
		"a key is absent though it is there", "internal/format/state TestForgeries", "internal/format/state/verify.go",
		`if err := p.Leaf.Check(); err != nil {`,
		`if BUG { key = p.Leaf.Key }; if err := p.Leaf.Check(); err != nil {`,
	},
	{
		"a list without its end is accepted", "internal/format/proof TestGoldenRefused", "internal/format/proof/rangeproof.go",
		`got, err := p.State.Verify(p.covered(keys), p.aim(), commit.State)`,
		`got, err := p.State.Verify(p.covered(keys), p.aim(), commit.State)
	if n := len(keys); BUG && err != nil && n > 0 {
		s := p.Subject
		s.Limit = uint64(n)
		got, err = p.State.Verify(Covered(s, s.Limit, keys[0], keys[n-1]), p.aim(), commit.State)
	}`,
	},
	{
		"a part of the state is left out of a list", "internal/format/state TestRangeAttacks", "internal/format/state/rangeverify.go",
		`must != (p == nil) {`,
		`!BUG && must != (p == nil) {`,
	},
}}

var clientBugs = subsystem{name: "client", fromCI: []row{
	{
		"the client accepts a value that the proof does not name", "internal/client TestLies", "internal/client/read.go",
		`if id := record.IDOf(stored); id != f.Value {`,
		`if id := record.IDOf(stored); !BUG && id != f.Value {`,
	},
	{
		"the client accepts the receipt of another request", "internal/client TestLies", "internal/client/commit.go",
		`if req := digest.Sum(); tx.Req != req {`,
		`if req := digest.Sum(); !BUG && tx.Req != req {`,
	},
	{
		"the client accepts the proof of another subject", "internal/client TestLies", "internal/client/read.go",
		`if err := r.CheckSubject(about(at)); err != nil {`,
		`if err := r.CheckSubject(about(at)); !BUG && err != nil {`,
	},
	{
		"the client advances into another history", "internal/client TestAdvanceFollowsOneHistory", "internal/client/advance.go",
		`claim.Root == last.Root {`,
		`(BUG || claim.Root == last.Root) {`,
	},
}}

var witnessBugs = subsystem{name: "witness, mirror and audit", fromCI: []row{
	{
		"a witness cosigns a second history", "internal/oversight/witness TestFork", "internal/oversight/witness/submit.go",
		`before.Root, head.Root, path); err != nil {`,
		`before.Root, head.Root, path); !BUG && err != nil {`,
	},
	{
		"a witness does not store what it cosigns", "internal/oversight/witness TestCrash", "internal/oversight/witness/submit.go",
		`err = w.dir.Replace(l.folder+"/"+checkpointFile, next.note)`,
		`if !BUG { err = w.dir.Replace(l.folder+"/"+checkpointFile, next.note) }`,
	},
}, fromRelease: []row{
	{
		"a mirror stores entries without their proof", "internal/oversight/mirror TestEveryBit", "internal/oversight/mirror/upload.go",
		`head.Root, p.Path); err != nil {`,
		`head.Root, p.Path); !BUG && err != nil {`,
	},
	{
		"an audit does not compare records with their leaves", "internal/client/audit TestOneBit", "internal/client/audit/tree.go",
		`if got := merkle.LeafHash(entries[i]); got != want {`,
		`if got := merkle.LeafHash(entries[i]); !BUG && got != want {`,
	},
	{
		"an audit keeps no evidence of a broken rule", "internal/client/audit TestPlanted", "internal/client/audit/replay.go",
		`return p.accuse(t, err)`,
		`if BUG { return err }; return p.accuse(t, err)`,
	},
}}

var timestampBugs = subsystem{name: "time stamps", fromCI: []row{
	{
		"a token is stored before its table", "internal/oversight/timestamps TestCrashesWhileStamping", "internal/oversight/timestamps/write.go",
		`w.put(ctx, s.key, text, jsonType, absent)`,
		`w.put(ctx, s.key, text, jsonType, absent); if BUG { _, _ = w.commit(ctx); w = (&Stamper{vault: w.vault}).write() }`,
	},
	{
		"a token for another request is stored", "internal/oversight/timestamps TestABadTokenIsNeverStored", "internal/format/proof/tsa/request.go",
		`t.Nonce.Cmp(nonce) != 0:`,
		`!BUG && t.Nonce.Cmp(nonce) != 0:`,
	},
	{
		"a backdated token is stored", "internal/oversight/timestamps TestABadTokenIsNeverStored", "internal/oversight/timestamps/ask.go",
		`if now := s.options.Now(); now.Sub(token.Time).Abs() > limit {`,
		`if now := s.options.Now(); !BUG && now.Sub(token.Time).Abs() > limit {`,
	},
}}

var auditPackageBugs = subsystem{name: "audit packages", fromCI: []row{
	{
		"an audit package may omit a version", "internal/oversight/pack/export TestNoRecordCanBeLeftOut", "internal/oversight/pack/verify/trail.go",
		`case !v.balanced():`,
		`case !BUG && !v.balanced():`,
	},
	{
		"an audit package may hold an unlisted file", "internal/oversight/pack/export TestStrayFiles", "internal/oversight/pack/verify/strays.go",
		`if found[folder] != f.folders[folder] {`,
		`if !BUG && found[folder] != f.folders[folder] {`,
	},
	{
		"the counts of an audit report are trusted", "internal/oversight/pack/export TestReportIsProven", "internal/oversight/pack/verify/verify.go",
		`if c.counts != c.report.Counts {`,
		`if !BUG && c.counts != c.report.Counts {`,
	},
	{
		"an audit package needs no signature", "internal/oversight/pack/export TestSignatures", "internal/oversight/pack/verify/verify.go",
		`if !signed && c.options.AllowUnsigned {`,
		`if !signed && (BUG || c.options.AllowUnsigned) {`,
	},
}}
