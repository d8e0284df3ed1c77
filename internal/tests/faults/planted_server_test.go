package faults

var serverBugs = subsystem{name: "server and access", fromCI: []row{
	{
		"a grant reaches beyond its prefix", "internal/server TestGrants", "internal/server/access/access.go",
		`within := bytes.HasPrefix(`,
		`within := BUG || bytes.HasPrefix(`,
	},
	{
		"a reader may write", "internal/server TestGrants", "internal/server/access/access.go",
		`can := Allows(g.Roles, a)`,
		`can := Allows(g.Roles, a) || BUG && a == Write`,
	},
	{
		"a conflict reveals a value to a caller that may not read it", "internal/server TestWritersHearNothing", "internal/server/access/access.go",
		`no != nil || how != "" {`,
		`!BUG && no != nil || how != "" {`,
	},
	{
		"a change is confirmed without its witnesses", "internal/server TestChangesWaitForWitnesses", "internal/server/write.go",
		`if wait == 0 ||`,
		`if BUG || wait == 0 ||`,
	},
	{
		"the reads of the server's own token are not recorded", "internal/server TestEveryReadIsRecorded", "internal/server/audit.go",
		`if !audited(d.About()) ||`,
		`if BUG && d.who.root || !audited(d.About()) ||`,
	},
}, fromRelease: []row{
	{
		"a report leaves out a value that was quoted in an error", "cmd/graven TestWhatLeftIsOnRecord", "internal/server/reads/shown.go",
		`e.Count > 0 ||`,
		`e.Count > 1 || !BUG && e.Count > 0 ||`,
	},
	{
		"rows are recorded under the purpose of an earlier statement", "cmd/graven TestWhatLeftIsOnRecord", "internal/sql/wire/purpose.go",
		`next != c.purpose ||`,
		`!BUG && next != c.purpose ||`,
	},
}}

var s3Bugs = subsystem{name: "S3", fromCI: []row{
	{
		"an S3 body ends well without its checks", "internal/server TestS3BadRequestsStoreNothing", "internal/server/s3/sigv4/body.go",
		`b.err = cmp.Or(b.verify(), io.EOF)`,
		`if b.err = cmp.Or(b.verify(), io.EOF); BUG { b.err = io.EOF }`,
	},
	{
		"an S3 put is acknowledged before its commit", "internal/server TestS3PutIsCommittedBeforeItsAnswer", "internal/server/s3caller.go",
		`receipt, err := s.commit(c.context(), v, tx)`,
		`if BUG { return &vault.Receipt{Seq: 1}, nil }; receipt, err := s.commit(c.context(), v, tx)`,
	},
	{
		"an S3 signature is not compared", "internal/server TestS3BadRequestsStoreNothing", "internal/server/s3/sigv4/verify.go",
		`if hmac.Equal(s.sign(r, key, path, query), s.Sum[:]) {`,
		`if BUG || hmac.Equal(s.sign(r, key, path, query), s.Sum[:]) {`,
	},
}, fromRelease: []row{
	{
		"a version is deleted although it was locked meanwhile", "internal/server/s3 TestProtectionRacesWithDelete", "internal/server/s3/object/write.go",
		`retentionadmin.RequireRules(d.tx, d.bucket.Seq(), d.hidden...)`,
		`if !BUG { retentionadmin.RequireRules(d.tx, d.bucket.Seq(), d.hidden...) }`,
	},
}}

var sqlBugs = subsystem{name: "SQL", fromCI: []row{
	{
		"a column loses its collation in the key of a join", "internal/sql/answertest TestSameAnswers", "internal/sql/bind/overrow.go",
		`collated(m.typeOf(r.Text))`,
		`map[bool]string{false: collated(m.typeOf(r.Text))}[BUG]`,
	},
	{
		"an OR finds no rows of a function, whose arguments read as NULL", "internal/sql/answertest TestSameAnswers", "internal/sql/bind/sets.go",
		`return c.args[i-c.table.columns], nil`,
		`if BUG { return nil, nil }; return c.args[i-c.table.columns], nil`,
	},
	{
		"", "", "internal/sql/bind/sets.go",
		`ScanWhole() bool { return true }`,
		`ScanWhole() bool { return !BUG }`,
	},
	{
		"a proof hides a row that its commit deleted", "internal/sql TestGoldenRowsWithinCommit", "internal/sql/proven/within.go",
		`if leaf.Seq > list.At {`,
		`if leaf.Seq > list.At && (!BUG || len(f.rest) > 0) {`,
	},
	{
		"a commit gives back the number of an index that was rolled back", "internal/sql TestAbandonedEntriesReachNoLaterIndex", "internal/sql/tables/reserve.go",
		`t.Last < last {`,
		`!BUG && t.Last < last {`,
	},
	{
		"an index gets the number of one that was rolled back", "internal/sql TestNewIndexSkipsAbandonedEntries", "internal/sql/large.go",
		`t.Number == number && t.Last < last {`,
		`t.Number == number && t.Last < last && !BUG {`,
	},
	{
		"a transaction commits although a range that it read has changed", "internal/sql TestWriteSkew", "internal/sql/tables/notes.go",
		`ranges, keys := n.Condensed(writes)`,
		`ranges, keys := n.Condensed(writes); if BUG { ranges = nil }`,
	},
	{
		"one privilege on a table gives all others", "internal/sql TestPrivileges", "internal/sql/privileges.go",
		`lacks != 0 {`,
		`lacks != 0 && !(BUG && e.on(c, name) != 0) {`,
	},
	{
		"an error shows a row to a user who may not read it", "internal/sql TestErrorsHideRows", "internal/sql/privileges.go",
		`|| s.maySeeDetail(e) {`,
		`|| BUG || s.maySeeDetail(e) {`,
	},
}, fromRelease: []row{
	{
		"a definition begins no version", "internal/sql TestSeededHistory", "internal/sql/lineage/history.go",
		`if !e.rereads {`,
		`if !e.rereads || BUG {`,
	},
	{
		"a history follows columns whose names were swapped", "internal/sql TestSeededHistory", "internal/sql/lineage/names.go",
		`number = m.column`,
		`if !BUG { number = m.column }`,
	},
	{
		"a version belongs to the record before its cause", "internal/sql TestSeededHistory", "internal/sql/lineage/history.go",
		`err = h.write(h.stage, h.entry, e.since)`,
		`err = h.write(h.stage, h.entry, e.since); if BUG { h.seq-- }`,
	},
	{
		"rows are proven with a later definition", "internal/sql TestSeededHistory", "internal/sql/proveledger.go",
		`p.within = p.within || redefined`,
		`p.within = p.within || redefined && !BUG`,
	},
}}

var eventBugs = subsystem{name: "events", fromCI: []row{
	{
		"an event may be filed under an earlier hour", "internal/events/eventlog TestAStreamTakesOnlyCorrectBatches", "internal/format/record/events/batch.go",
		`at >= hour+3600 {`,
		`!BUG && at >= hour+3600 {`,
	},
	{
		"an event may be filed under another data subject", "internal/events/eventlog TestAStreamTakesOnlyCorrectBatches", "internal/engine/vault/events.go",
		`if own := e.Subject(b.SubjectField); own != "" &&`,
		`if own := e.Subject(b.SubjectField); !BUG && own != "" &&`,
	},
	{
		"a search overlooks a deleted batch", "internal/events/eventlog TestASearchRefusesAStreamThatBreaksTheRules", "internal/events/eventsearch/search.go",
		`if err == nil && len(page.Deleted) > 0 {`,
		`if !BUG && err == nil && len(page.Deleted) > 0 {`,
	},
	{
		"a search ends after its first page", "internal/events/eventlog TestASearchReadsEveryPageInOrder", "internal/events/eventsearch/search.go",
		`if !page.More {`,
		`if BUG || !page.More {`,
	},
	{
		"a fast search misses a term with an escape", "internal/events/eventsearch TestEveryFastSearchEqualsThePlainScan", "internal/format/record/events/sieve.go",
		`if bytes.ContainsAny(t.value, shortEscaped) {`,
		`if !BUG && bytes.ContainsAny(t.value, shortEscaped) {`,
	},
	{
		"a dated search skips the hours of lines", "internal/events/eventsearch TestASearchChecksTheHoursThatItReliesOn", "internal/format/record/events/search.go",
		`newSieve(s.groups), q.Dated()`,
		`newSieve(s.groups), !BUG && q.Dated()`,
	},
	{
		"the newest lack those of a crowded hour", "internal/events/eventsearch TestEveryFastSearchEqualsThePlainScan", "internal/events/eventsearch/sort.go",
		`if last == nil {`,
		`if BUG || last == nil {`,
	},
	{
		"SQL misses a number with an exponent", "internal/sql TestFastSearchesOfEventsEqualThePlainScan", "internal/sql/needle/needle.go",
		`case plainNumber.MatchString(text):`,
		`case !BUG && plainNumber.MatchString(text):`,
	},
}}

var consoleBugs = subsystem{name: "console", fromCI: []row{
	{
		"the console answers under any host name", "internal/console TestWhoGetsWhat", "internal/console/console.go",
		`case r.TLS == nil &&`,
		`case !BUG && r.TLS == nil &&`,
	},
	{
		"the console answers pages of other sites", "internal/console TestWhoGetsWhat", "internal/console/console.go",
		`case origin != "" &&`,
		`case !BUG && origin != "" &&`,
	},
	{
		"the console has no content security policy", "internal/console TestWhoGetsWhat", "internal/console/console.go",
		`h.Set("Content-Security-Policy", policy)`,
		`if !BUG { h.Set("Content-Security-Policy", policy) }`,
	},
}}

var commandBugs = subsystem{name: "command", fromCI: []row{
	{
		"a file that changes while it is read is stored", "cmd/graven/internal/cli TestInputNoticesChange", "cmd/graven/internal/cli/input.go",
		`return steady.NewReader(in.f), nil`,
		`if BUG { return in.f, nil }; return steady.NewReader(in.f), nil`,
	},
	{
		"a CSV cell can be a formula", "cmd/graven/internal/cli TestCSVCells", "internal/format/csvcell/csvcell.go",
		`s = "'" + s`,
		`if !BUG { s = "'" + s }`,
	},
	{
		"forged rows do not give the exit code of damage", "cmd/graven/internal/cli TestForgedRowsExit", "cmd/graven/internal/cli/exit.go",
		`if oserr.Is(err, e) {`,
		`if oserr.Is(err, e) && !(BUG && e == proven.ErrRows) {`,
	},
}}
