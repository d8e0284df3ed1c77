package main

import "slices"

// Reasons that several jobs have.
const (
	readsEverything = "it verifies everything"
	verifiedScan    = "no index can prove to a client that a record was not left out"
	pastState       = "it replays the log to build a past state"
	everyDataKey    = "it compares every data key with the keyring"
	listsFiles      = "it lists every block"
	listsOmitted    = "it lists each change that the dates leave out"
	listsTables     = "it reads the definition of every table"
	listsScans      = "it lists the reads of the whole log, and the earlier jobs' scans have added one for each page"
	everyPolicy     = "it reads every version of the policy, and each new stream adds one"
	equalBytes      = "any record could have the same bytes, and no index may permit a destruction"
	samplesBackup   = "a backup verifies a bounded share of its old files, and lists the files of data keys"
	samplesKeys     = "the key backup verifies up to 16 of its files in each round"
)

const datedSearch = "events search app --since {begin} --until {end}"

const columnsOfOrders = `POST /sql/main {"sql":"SELECT column_name FROM information_schema.columns WHERE table_name = 'orders'"}`

// movesNotes destroys a value that shares its block with the keys under notes/, so that those are moved.
var movesNotes = []string{
	"retention set moved-{n} --keep none",
	"apply notes.jsonl --class moved-{n}",
	"put moved/{n} slip --class moved-{n}",
	"dispose --version moved/{n}@1 --reason test",
}

// holdsDates imports a folder with the dates of its files, and places a hold that must look at them.
var holdsDates = []string{
	"import tree --prefix dated-{n}/ --metadata",
	"hold place dated-{n} --prefix dated-{n}/ --until 2001-12-31 --future --reason test",
}

// officeJobs is the table of the growth check. aging.Store.Office describes the data.
var officeJobs = []job{
	// Keys and the log.
	do(both, "get case/1").saying("exhibit 1"),
	do(both, "get people/cy/1"),
	do(both, "get config/hot"),
	do(both, "get config/hot --at {record}"),
	do(both, "get case/1 --at {end}"),
	do(both, "get --record {record}"),
	do(both, "list case/"),
	do(both, "list case/ -l --at {end}"),
	do(both, "list invoices/ --limit 10 --reverse"),
	do(both, "list locks/"),
	do(both, "list case/ --match 1"),
	do(both, "list case/ --follow --limit 10"),
	do(both, "list --match contract").grows("it reads the name of every key under its prefix", records),
	do(both, "history case/1"),
	do(both, "history config/hot --limit 10"),
	do(both, "history config/hot --limit 10 --at {record}"),
	do(both, "show {record}"),
	do(both, "find exhibit"),
	do(local, "find exhibit --all-vaults"),
	do(both, "diff case/ --from {before}"),
	do(both, "diff --from {before} --to {after}").grows(listsTables, tables),
	do(both, "diff --table rates --from {before}").grows(listsTables, tables),
	do(local, "log -n 10"),
	do(remote, "log -n 10").grows("it fetches a page of 1,000 records, and those that add subjects are long", subjects),
	do(both, "log --since {begin} --until {end}"),
	do(local, "log --actor rare"),
	do(remote, "log --actor rare").grows(verifiedScan, records),
	do(local, "log --prefix case/"),
	do(local, "log --table rates"),
	do(local, "log --kind policy"),

	// The vault and its proofs.
	do(both, "checkpoint"),
	do(both, "key"),
	do(both, "status").grows(listsTables, tables).readsMore(everyDataKey),
	do(both, "vault list"),
	do(both, "policy show"),
	do(both, "authority show"),
	do(both, "witnesses"),
	do(both, "anchor status"),
	do(both, "anchor list"),
	do(both, "grant list"),
	do(both, "keyring status").grows(everyDataKey, records),
	do(both, "keyring write-off --dry-run").grows(everyDataKey, records),
	do(both, "timestamp status"),
	do(both, "timestamp roots"),
	do(both, "evidence case/1 --out out-{n}"),
	do(both, "prove case/1 --out out-{n}"),
	do(both, "prove case/1 --at {after} --out out-{n}"),
	do(both, "prove --history case/1 --out out-{n}"),
	do(both, "prove case/1 --stamped --out out-{n}"),
	do(both, "prove --list case/ --out out-{n}"),
	do(both, "prove --list case/ --at {after} --out out-{n}").grows(pastState, records),
	do(both, "prove --count invoices/ --out out-{n}"),
	do(both, "prove --record {record} --out out-{n}"),
	do(both, "prove --transition {after} --out out-{n}").grows(pastState, records),

	// Reports on retention.
	do(both, "retention list"),
	do(both, "retention show docs/dee/1"),
	do(both, "retention coverage").grows("it counts all values", records),
	do(both, "retention coverage --prefix case/"),
	do(both, "hold list").grows("it lists them", holds),
	do(both, "hold list --prove out-{n}").grows("the proof covers all holds, also the released ones", holds, releasedHolds),
	do(both, "hold list --at {after}"),

	// Events, SQL and exports.
	do(both, "events list").grows("it lists them", streams),
	do(both, "events search small"),
	do(both, datedSearch),
	do(both, "events search app --limit 10"),
	do(both, "events search app --newest --limit 20"),
	do(both, "events search app --newest --limit 20 --cursor {cursor}"),
	do(both, "events search app --after {last}"),
	do(both, "events search small --prove out-{n}"),
	do(both, `sql "SELECT * FROM orders WHERE id = 7"`),
	do(both, `sql "SELECT * FROM orders WHERE customer = 7"`),
	do(both, `sql "SELECT * FROM orders ORDER BY id DESC LIMIT 10"`),
	do(both, `sql "SELECT max(id) FROM orders"`),
	do(local, `sql "SELECT * FROM queue"`),
	do(remote, `sql "SELECT * FROM queue"`).grows("the proof of a range has its deleted keys", records),
	do(local, `sql "SELECT * FROM orders_history WHERE id = -2"`),
	do(remote, `sql "SELECT * FROM orders_history WHERE id = -2"`).readsMore("to prove that the table began empty, the server passes over its rows in the index"),
	do(both, `sql "SELECT * FROM orders_history WHERE id = -1 ORDER BY version DESC LIMIT 10"`).grows("it counts the row's versions", records),
	do(both, `sql "SELECT * FROM rates_history"`),
	do(both, `sql "SELECT * FROM orders_history WHERE seq BETWEEN {before} AND {after} + 10"`),
	do(local, `sql "SELECT seq FROM graven.log WHERE actor = 'rare'"`),
	do(local, `sql "SELECT seq FROM graven.log WHERE time BETWEEN '{begin}' AND '{end}'"`),
	do(both, `sql "SELECT * FROM rates AS OF SYSTEM TIME '{end}'"`).grows(listsTables, tables),
	do(both, `sql "SELECT count(*) FROM graven.events WHERE stream = 'small'"`),
	do(both, `sql "SELECT line FROM graven.events WHERE stream = 'app' ORDER BY time DESC LIMIT 20"`),
	do(both, "export out-{n} --prefix case/"),
	do(both, "export out-{n} --prefix case/ --at {after}"),
	do(both, "export out-{n} --audit-package --prefix case/"),
	do(both, "export out-{n} --audit-package --prefix docs/dee/"),
	do(both, "export out-{n} --audit-package --hold probe --vault main"),
	do(both, "export out-{n} --audit-package --prefix case/ --until 2001-12-31 --own-dates"),
	do(both, "export out-{n} --audit-package --table rates"),
	do(both, "export out-{n} --audit-package --prefix invoices/ --since {begin} --until {end}").grows(listsOmitted, records),
	do(both, "export out-{n} --data-subject cy").grows(listsTables, tables),

	// Writes.
	do(both, "put new/{n} exhibit"),
	do(both, "put config/hot exhibit"),
	do(both, "put docs/new-{n}/1 exhibit"),
	do(both, "append exhibit"),
	do(both, "apply ops.jsonl"),
	do(remote, "apply large.jsonl").named("apply of large files beside a server").throughSocket(),
	do(both, "delete new/{n}").after("put new/{n} exhibit"),
	do(both, "capture runs/{n} -- true"),
	do(both, "import tree --prefix tree-{n}/").named("import of an unchanged folder").after("import tree --prefix tree-{n}/"),
	do(both, "events add app event.jsonl"),
	do(both, "events add new-{n} event.jsonl").grows("the policy that makes a new stream write-once lists all others", streams),
	do(both, "events set small --time-field time{n}"),
	do(both, `sql "UPDATE orders SET amount = 0 WHERE id = -1"`),
	do(both, "sql -f upsert.sql").after(`sql "CREATE TABLE IF NOT EXISTS upserted AS SELECT generate_series(1, 2) AS id, 0 AS n; CREATE UNIQUE INDEX IF NOT EXISTS upserted_id ON upserted (id)"`),
	do(both, `sql "CREATE TABLE t_{n} (id int PRIMARY KEY)"`),
	do(both, `sql "ALTER TABLE orders ADD COLUMN c_{n} int"`),
	do(both, "load t_{n} rows.csv").after(`sql "CREATE TABLE t_{n} (id int PRIMARY KEY)"`),
	do(both, "load wide_{n} wide.jsonl --create").refusedWith("columns"),
	do(both, "grant user-{n} --role read"),
	do(both, "grant revoke user-{n}").after("grant user-{n} --role read"),
	do(both, "policy set --once once-{n}/"),

	// Changes to retention, and destruction.
	do(both, "hold place a-{n} --prefix case/ --reason test"),
	do(both, "hold place b-{n} --data-subject dee --reason test"),
	do(local, "hold place e-{n} --data-subject dee --reason test --all-vaults"),
	do(both, "hold place c-{n} --table rates --reason test").grows(listsTables, tables),
	do(both, "hold place d-{n} --key case/1 --reason test"),
	do(both, "hold release a-{n} --dry-run").after("hold place a-{n} --prefix case/ --reason test"),
	do(both, "hold release a-{n} --reason test").after("hold place a-{n} --prefix case/ --reason test"),
	do(both, "retention extend --prefix case/1 --until {n}-01-01 --reason test"),
	do(both, "retention confirm-clock --reason test"),
	do(both, "shred --data-subject cy --dry-run"),
	do(both, "shred --data-subject gone-{n} --reason test").after("put people/gone-{n}/1 exhibit"),
	do(both, "shred --expired"),
	do(both, "dispose").after("dispose"), // the first one meets all erasures of the store's life
	do(both, "retention set records --keep {n}d"),
	do(both, "retention set brief-{n} --keep 1y --encrypt"),
	do(both, "retention bind brief-{n} --prefix brief-{n}/").after("retention set brief-{n} --keep 1y --encrypt"),
	do(both, "timestamp now"),
	do(both, "snapshot make").grows(listsFiles, records),
	disposalOfOneValue(both, "timestamp now"),
	do(local, "dispose --reason test -o json").named("dispose of one value in clear text").saying(`"disposed":\[\{`).
		after("retention set clear-{n} --keep 1s", "put clear/{n} large --class clear-{n}", "retention set clear-{n} --close", "timestamp now", pause).
		grows(equalBytes, records),
	do(both, "dispose --version slip/{n}@1 --reason test").
		after("retention set slips-{n} --keep none", "put slip/{n} large --class slips-{n}").grows(equalBytes, records),
	do(both, "dispose").named("dispose after moves").after(slices.Concat([]string{"dispose"}, movesNotes)...),
	do(both, "export out-{n} --prefix notes/").named("export of moved values").after(movesNotes...),
	do(both, "import tree --prefix dated-{n}/ --metadata").named("import of an unchanged folder under a hold with dates").after(holdsDates...),
	do(both, "dispose --version slip/dry-{n}@1 --dry-run").after("retention set dry-{n} --keep none", "put slip/dry-{n} large --class dry-{n}"),
	do(both, "retention event --prefix account/{n}/ --reason again").
		after("retention set accounts-{n} --keep 1y --from-event", "put account/{n}/0 large --class accounts-{n}", "retention event --prefix account/{n}/ --reason test", "put account/{n}/1 large --class accounts-{n}"),
	do(both, "dispose --dry-run").named("dispose with a class that counts from own dates").
		after("retention set migrated-{n} --keep 30y --from-own-date --encrypt", "import tree --prefix migrated-{n}/ --metadata --class migrated-{n}", "dispose"),
	do(both, "retention unbind --prefix brief-{n}/ --override --reason test").
		after("retention set brief-{n} --keep 1y --encrypt", "retention bind brief-{n} --prefix brief-{n}/"),
	do(both, "timestamp renew").grows("its token covers every time stamp", records),
	do(both, "vault create other-{n}"),

	// Copies that are up to date but for one change.
	afterOnePut(local, "backup backup --ledger-only").besides("backup/backup.txt").readsMore(samplesBackup),
	afterOnePut(remote, "backup fetched --vault main --ledger-only").besides("fetched/backup.txt").readsMore(samplesBackup),
	afterOnePut(local, "backup keyed --recovery-key recovery.pub").besides("keyed/backup.txt").grows(everyDataKey, records),
	afterOnePut(local, "keyring backup keys --recovery-key recovery.pub").grows(everyDataKey, records),
	afterOnePut(local, "sync store mirror --vault main"),
	afterOnePut(remote, "sync {url} follower --vault main"),
	afterOnePut(remote, "audit {url}/log/main --dir audit --once --vkey @main.vkey"),
	afterOneShred("sync {url} follower --vault main"),
	afterOneShred("audit {url}/log/main --dir audit --once --vkey @main.vkey"),
	do(local, "get case/1 --store mirror").after("sync store mirror --vault main"),
	do(local, "check").grows(readsEverything, records),

	// Reports on reads. They are the last commands, because through a server they are recorded as reads themselves.
	do(local, "reads case/1"),
	do(remote, "reads case/1").grows(listsScans, records),
	do(both, "reads config/hot --limit 10").grows(everyPolicy, streams),
	do(both, "reads --by nobody").grows(everyPolicy, streams),
	do(local, "reads --case inquiry").grows("only the event itself names its case", records),
	do(both, "reads --since {begin} --until {end}"),
	do(local, "reads --prefix case/"),
	do(local, "reads --refused"),
	do(local, "reads --summary").grows("it counts all reads", records),
	do(local, "reads --never --prefix case/"),
	do(local, "reads case/1 --prove out-{n}"),
	do(remote, "reads case/1 --prove out-{n}").grows(listsScans, records),

	// Requests, among them those of the console's pages.
	do(api, "GET /readyz"),
	do(api, "GET /status"),
	do(api, "GET /vaults"),
	do(debug, "GET /metrics").grows("it lists them", streams),
	do(api, "GET /log/main/checkpoint"),
	do(api, "GET /values/main/case/1"),
	do(api, "GET /values/main/config/hot?seq={record}"),
	do(api, "PUT /values/main/config/hot 1"),
	do(api, "GET /reads/main?limit=10"),
	do(api, "GET /events/main").after("events list").grows("it lists them", streams), // a server finds the last arrivals once
	do(api, "GET /access/main"),
	do(api, "GET /timestamps/main"),
	do(api, "GET /retention/main/inventory").grows(everyDataKey, records),
	do(api, "GET /versions/main?key=config/hot&history=true&limit=10"),
	do(api, `POST /graven.v1.LedgerService/GetStatus {"vault":"main"}`),
	do(api, columnsOfOrders).after(`sql "ALTER TABLE rates ADD COLUMN c_{n} int"`).saying("customer"),
	do(s3, "GET /"),
	do(s3, "HEAD /main"),
	do(s3, "GET /main?list-type=2&delimiter=/"),
	do(s3, "GET /main?list-type=2&prefix=objects/&max-keys=10"),
	do(s3, "GET /main?list-type=2&prefix=objects/&delimiter=/&max-keys=10"),
	do(s3, "GET /main?list-type=2&prefix=docs/dee/"),
	do(s3, "GET /main?list-type=2&prefix=state/"),
	do(s3, "GET /main?list-type=2&prefix=locks/"),
	do(s3, "GET /main?versions&prefix=state/&max-keys=10"),
	do(s3, "GET /main?uploads"),
	do(s3, "GET /main/state/latest"),
	do(s3, "GET /main/docs/dee/1"),
	do(s3, "GET /main/docs/dee/1?retention"),
	do(s3, "GET /main/dated-{n}/1").named("GET under a hold with dates").after(holdsDates...),
	do(s3, "PUT /main/state/latest 1"),
	do(s3, "DELETE /main/objects/000001/1"),
	do(api, "GET /retention/main/expiry?days=30"),
	do(api, "GET /versions/main?actor=rare&history=true"),
	do(api, "GET /versions/main?status=held").grows("it asks each hold", holds),
	do(api, "GET /versions/main?prefix=case/&status=any"),
	do(api, `POST /graven.v1.RetentionService/GetRetention {"vault":"main"}`).grows("it lists the holds", holds),
	do(api, `POST /graven.v1.RetentionService/ShowRetention {"vault":"main","key":"config/hot"}`).grows("without a limit, it lists all versions", records),
	do(api, `POST /graven.v1.LedgerService/ListRecords {"vault":"main","kind":"policy","limit":20}`),

	// The server by itself.
	do(startup, "GET /values/main/heartbeat"),
	do(guarded, "").named("idle").readsMore(samplesKeys),
	do(guarded, "put docs/new/{n} exhibit").named("with one put").grows(listsFiles, records),
}

func afterOnePut(w way, line string) job {
	return do(w, line).named(line+", after one put").after(line, "put docs/new-{n}/1 exhibit")
}

func afterOneShred(line string) job {
	return do(remote, line).named(line+", after one shred").after("put people/gone-{n}/1 exhibit", line, "shred --data-subject gone-{n} --reason test")
}

// disposalOfOneValue first disposes of all that is due. Then one value expires, which has a sealed block of its own. The
// steps in start begin its period.
func disposalOfOneValue(w way, start ...string) job {
	write := []string{
		"dispose --reason test",
		"retention set brief-{n} --keep 1s --encrypt",
		"retention bind brief-{n} --prefix brief-{n}/",
		"put brief-{n}/1 large",
		"snapshot make",
	}
	j := do(w, "dispose --reason test -o json").named("dispose of one value").saying(`"disposed":\[\{`)
	return j.after(slices.Concat(write, start, []string{pause})...)
}
