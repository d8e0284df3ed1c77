//go:build unix

package upgrade_test

// matrixRow says what each reader does with a feature, and how to make and forge its samples.
//
// The sample is the store after the feature's scenario. Its evidence is the proof of one record, and the audit package
// of the whole vault. Unless the feature is outside the log, its first forgery is [editedRecord].
type matrixRow struct {
	cells   string // for readertest.Readers, in their order
	leftOut string // a regular expression for what the readers say in the cells "n"

	released         string // COMMIT/FOLDER of testdata/releases, which takes the place of the scenario
	replacesScenario bool
	needsPostgres    bool
	script           string // runs after the scenario

	store, vault string // the defaults are "store" and "main"
	folder       string // for reader.py and rescue.sh, instead of the vault's own
	record       string // a text in the record that readers ask for; the default is the last transaction or document
	keys         string // what clients and the console read
	files        string // more evidence; its key is in NAME.vkey, if that exists
	exportFlags  string
	tsaRoot      string

	isOutsideTheLog bool
	isDamaged       bool // the feature records a loss, so the honest sample must not pass
	forgeries       []forgery
}

// The most common rows.
const (
	//         verify check audit mirror page console Go Python TypeScript reader.py rescue.sh
	everyReader = "v v v v v v v v v v v"
	// A rule of the ledger, which only a replay that knows it can check.
	ruleOfReplay = "v v v v v v v v v n n"
	// A rule of the vault policy, which audit and mirror leave to check.
	ruleOfPolicy = "v v n n v v v v v v n"
	proofReaders = "v - - - - v v v v - -"
	packages     = "v - - - v v - - - - -"
	noReader     = "- - - - - - - - - - -"
)

// ordinaryKeys is the row of a feature whose records are transactions without a rule of their own.
var ordinaryKeys = matrixRow{cells: everyReader}

// unread is the row of a file that none of the readers takes. Other tests cover the programs that do.
var unread = matrixRow{cells: noReader, isOutsideTheLog: true}

// restored is the row of a backup, which only graven restore reads. The sample is what that makes of it.
var restored = matrixRow{cells: noReader, isOutsideTheLog: true, script: fromArchive, store: "restored", exportFlags: "--unsigned"}

const provenRows = `sql "SELECT graven_prove('SELECT * FROM t')" >rows`

var matrix = map[string]matrixRow{
	"authority/1": {cells: everyReader, script: "key rotate\nkey handover --out handover\ncopy vkey handover.vkey", files: "handover"},
	"block/1": {
		cells: everyReader, record: `"kind":"block"`, keys: "a",
		forgeries: []forgery{editedOnDisk("blocks/sealed", "large value", "LARGE VALUE")},
	},
	"commit/1":  {cells: "v v v v v v v v v v n", leftOut: "the state", record: `"kind":"commit"`, forgeries: []forgery{wrongState}},
	"genesis/1": {cells: everyReader, record: `"kind":"genesis"`},
	"policy/1": { // versions 2 and 3; closed/1 has version 4
		cells: ruleOfPolicy, leftOut: "the vault policy", replacesScenario: true, record: `"kind":"policy"`,
		script: `
			keygen ann --out ann.skey >ann.vkey
			policy set --key ann=@ann.vkey
			put signed two --actor ann --sign ann.skey
			policy set --once once/
			put once/a one`,
		forgeries: []forgery{breach("", "once/")},
	},
	"tx/1": {cells: everyReader, keys: "a plain", forgeries: []forgery{editedOnDisk("blocks/open", "second value", "SECOND VALUE")}},

	"append-only/1": {cells: ruleOfReplay, leftOut: "append-only", forgeries: []forgery{breach("73", "a2 a0 ")}},
	"authorship/1":  {cells: ruleOfReplay, leftOut: "required reasons", forgeries: []forgery{breach("73", "a2 a0 ")}},
	"retention/1": {
		cells: ruleOfReplay, leftOut: "retention", record: "retention/dispose/", keys: "a gone",
		script: `
			put gone large --class people --data-subject bob
			shred --data-subject bob --reason asked
			dispose`,
		forgeries: []forgery{breach("00", "retention/pseudonyms"), falseErasure("a", "gone"), editedOnDisk("blocks/disposed", "toc ", "TOC ")},
	},
	"locks/1": {cells: ruleOfReplay, leftOut: "locks", forgeries: []forgery{breach("00", "retention/lock/")}},
	"timestamps/1": {
		cells: "v v n n n v v v v n n", leftOut: "time stamps", tsaRoot: "root.der", script: "prove plain --stamped --out timed", files: "timed",
		forgeries: []forgery{breach("00", "timestamp/table/"), wrongStampSignature, editedEvidence("timed", `"size":11`, `"size":12`)},
	},
	"sql/2":               {cells: everyReader, script: provenRows, files: "rows", forgeries: []forgery{editedEvidence("rows", "glad", "sour")}},
	"sql-options/1":       ordinaryKeys,
	"sql-arrays/1":        {cells: everyReader, script: provenRows, files: "rows", forgeries: []forgery{editedEvidence("rows", "3,4", "4,3")}},
	"grants/2":            ordinaryKeys,
	"s3-keys/1":           ordinaryKeys,
	"default-retention/1": {cells: everyReader, record: "s3/default-retention"},
	"lanes/1":             ordinaryKeys,
	"evicted/1": {
		cells: "- v - - - - - - - n n", leftOut: "evicted", keys: "a", isOutsideTheLog: true,
		forgeries: []forgery{editedOnDisk("blocks/evicted", "graven-chunks", "GRAVEN-CHUNKS")},
	},
	"cluster-authority/1": {cells: everyReader, record: `"kind":"authority"`},
	"cluster-witnesses/1": {cells: everyReader, record: `"kind":"witness"`},
	"signed-membership/1": {cells: noReader, isOutsideTheLog: true, released: "046d5e4d/more/cluster", store: "a", script: "rm a/cluster"},
	"reads/2":             {cells: everyReader, record: `"key":"reads"`},
	"file-metadata/1":     {cells: everyReader, record: ".graven-meta"},
	"custody/1": {
		cells: everyReader, script: "prove a --custody --out chain\ncopy $SERVICES/vkey chain.vkey", files: "chain",
		forgeries: []forgery{editedEvidence("chain", `"size":11`, `"size":12`)},
	},
	"s3-objects/1": {cells: everyReader, keys: "a"},
	"ingest/1":     {cells: everyReader, needsPostgres: true, script: "ingest '$SOURCE' --publication ledger --once"},
	"derived-files/1": {
		cells: "- - - - - - - - - n n", leftOut: "derived", isOutsideTheLog: true,
		forgeries: []forgery{editedOnDisk("meta/host/run", "graven-", "GRAVEN-")},
	},
	"store-backup/1": {
		cells: "- - - - - - - - - v v", isOutsideTheLog: true, script: "backup backup --vault ''", folder: "backup",
		forgeries: []forgery{editedBackup("first value", "FIRST VALUE")},
	},
	"armor/1": {cells: proofReaders, isOutsideTheLog: true, files: "file", forgeries: []forgery{editedEvidence("file", `"size":11`, `"size":12`)}},
	"rows/2": {
		cells: "v - - - - v v v n - -", leftOut: "rows are encrypted", isOutsideTheLog: true, files: "file",
		forgeries: []forgery{editedEvidence("file", `"ann"`, `"eve"`)},
	},
	"package/1": {
		cells: packages, isOutsideTheLog: true, released: "046d5e4d/more", script: "move package file", files: "file",
		forgeries: []forgery{editedEvidence("file", "version 1", "VERSION 1")},
	},
	"envelope/1": unread,
	"archive/1":  restored,

	"protection/1": {cells: ruleOfReplay, leftOut: "bindings", forgeries: []forgery{breach("00", "retention/bind/")}},
	"write-off/1": {
		cells: ruleOfReplay, leftOut: "write-offs", record: "retention/write-off", keys: "a",
		forgeries: []forgery{breach("00", "retention/write-off"), falseErasure("plain", "a")},
	},
	"prune/1": {
		cells: ruleOfReplay, leftOut: "pruning", record: "retention/dispose/", keys: "draft",
		script: `
			retention set drafts --prune-after 1s
			put draft large --class drafts
			delete draft
			outlast 1100ms
			dispose`,
		forgeries: []forgery{breach("00", "retention/pruning"), falseErasure("plain", "draft")},
	},
	"closed/1": {
		cells: ruleOfReplay, leftOut: "closed vaults", replacesScenario: true, record: "vault-end/closed/",
		script:    "vault create next >next.vkey\nvault close main --successor @next.vkey",
		forgeries: []forgery{breach("", "plain")},
	},
	"sql/3":          {cells: everyReader, script: provenRows, files: "rows", forgeries: []forgery{editedEvidence("rows", `"infinity"`, `"20300101"`)}},
	"sql-regexps/1":  ordinaryKeys,
	"sql-literals/1": ordinaryKeys,
	"sql-dialect/1":  ordinaryKeys,
	"events/1": {
		cells: everyReader, released: "2f9acc6b/third", record: `"key":"events/`, files: "package-search",
		forgeries: []forgery{editedEvidence("package-search", `"time"`, `"TIME"`)},
	},
	"ingest/2": {cells: everyReader, needsPostgres: true, script: "ingest '$SOURCE' --publication ledger --once\nsql 'TABLE graven_ingest_gaps'"},
	"pss-stamps/1": {
		cells: "v v v v n v v v v v v", leftOut: "time stamps", tsaRoot: "pss.der", script: "prove plain --stamped --out timed", files: "timed",
		forgeries: []forgery{wrongStampSignature},
	},
	"authority/2": {cells: everyReader, record: `"kind":"authority"`, keys: "plain"},
	"lost-values/1": {
		cells: "v n n n v v v v v n n", leftOut: "lost|missing|damaged|could not be fetched", isDamaged: true, record: `"key":"plain"`, exportFlags: "--prefix plain",
	},
	"cluster-mirrors/1":       {cells: everyReader, vault: "sensor", exportFlags: "--unsigned"},
	"host-notes/1":            {cells: noReader, isOutsideTheLog: true, forgeries: []forgery{editedOnDisk("meta/host/last-backup", "20", "19")}},
	"sql-replaced-rows/1":     {cells: everyReader, script: provenRows, files: "rows", forgeries: []forgery{editedEvidence("rows", `"n":"77"`, `"n":"78"`)}},
	"sql-view-sources/1":      ordinaryKeys,
	"sql-numbered-defaults/1": ordinaryKeys,
	"reasons/1":               {cells: everyReader, keys: "a", forgeries: []forgery{editedEvidence("package", "by phone", "by email")}},
	"confirmed-holds/1":       {cells: everyReader, record: "holds-confirmed/"},
	"s3-settings/1":           ordinaryKeys,
	"s3-uploads/1":            {cells: noReader, isOutsideTheLog: true, forgeries: []forgery{editedOnDisk("tmp/drafts", "{", "[")}},
	"package/2": {
		cells: packages, isOutsideTheLog: true, released: "2f9acc6b/third", files: "package-dates",
		forgeries: []forgery{editedEvidence("package-dates", `"name":"edges"`, `"name":"EDGES"`)},
	},
	"rows/3": {
		cells: proofReaders, isOutsideTheLog: true, script: "rows-vector rows3.json rows", files: "rows",
		forgeries: []forgery{editedEvidence("rows", `"n":"21"`, `"n":"22"`)},
	},
	"key-backup/1":     {cells: noReader, isOutsideTheLog: true, script: scenarios["key-backup/1"].use, store: "restored"},
	"key-references/1": {cells: noReader, isOutsideTheLog: true, script: scenarios["key-references/1"].use},
	"listing/2":        unread,
	"archive/2":        restored,
	"archive/4":        restored,

	"sql-types/1": ordinaryKeys,
	"prune/2": { // a move, and then the disposal of a copy
		cells: ruleOfReplay, leftOut: "pruning", replacesScenario: true, record: "retention/dispose/", keys: "roof wall",
		script: `
			retention set plans --prune-after 1s
			repeat 200000 small
			put draft small --class plans
			put roof two --class plans
			put wall token --class plans
			delete draft
			outlast 1100ms
			dispose
			delete wall
			outlast 1100ms
			dispose`,
		forgeries: []forgery{
			breach("00", "retention/pruning"), falseErasure("roof", "draft"), falseErasure("roof", "wall"),
			editedOnDisk("blocks/sealed", "second value", "SECOND VALUE"),
		},
	},
	"events/2": {
		cells: everyReader, released: "05c13234/fourth", record: "events.v2", files: "package-local",
		forgeries: []forgery{editedEvidence("package-local", "in winter", "IN WINTER")},
	},
	"oidc-grants/1":     ordinaryKeys,
	"member-releases/1": {cells: noReader, isOutsideTheLog: true, released: "05c13234/fourth/cluster", store: "a", script: "rm a/cluster"},
	"sql-copy-marks/1":  {cells: everyReader, record: "i999999999 "},
	"package/3": {
		cells: packages, isOutsideTheLog: true, released: "05c13234/fourth", vault: "files", files: "package-moved",
		forgeries: []forgery{editedEvidence("package-moved", "stays value", "STAYS VALUE")},
	},
	"appliance/1": unread,

	"events/3": {
		cells: everyReader, script: "events search app --prove search", record: "events.v3", files: "search",
		forgeries: []forgery{editedEvidence("search", "GMT+8", "GMT+9")},
	},
	"event-doubts/1": {
		cells: everyReader, script: "events search app --prove search", record: "_d1_u0y0z0", files: "search",
		forgeries: []forgery{editedEvidence("search", "eventTime", "eventName")},
	},
	"events/4": {
		cells: ruleOfPolicy, leftOut: "the vault policy", script: "events search app --since 2026-03-02T20:00:00Z --prove search", files: "search",
		forgeries: []forgery{breach("", "events/app/"), editedEvidence("search", "ready", "READY")},
	},
	"event-times/1": {
		cells: everyReader, script: "events search app --prove search", record: "events.v4", files: "search",
		forgeries: []forgery{editedEvidence("search", "first value", "FIRST VALUE")},
	},
	"retention/2": { // each of its facts, and a package that selects by own dates
		cells: ruleOfReplay, leftOut: "destroyed versions", record: "retention/destroy/", keys: "secret kept",
		script: `
			retention set accounts --keep 1y --from-event
			put account/0 token --class accounts
			retention event --prefix account/ --reason closed
			put account/1 token --class accounts
			retention event --prefix account/ --reason 'closed again'
			retention set migrated --keep 20y --from-own-date
			put old two --class migrated --type 'text/plain; graven-date=20160301T120000Z'
			put kept token
			repeat 100 small
			put secret small
			dispose --version secret@1 --reason leaked
			export dated --audit-package --until 2016-12-31 --own-dates`,
		files: "dated",
		forgeries: []forgery{
			breach("00", "retention/destroy/"), breach("00", "retention/reopen/"), breach("00", "retention/version-2"),
			falseErasure("kept", "secret"), editedEvidence("dated", "second value", "SECOND VALUE"),
		},
	},
	"retention/3": {
		cells: ruleOfReplay, leftOut: "destroyed versions", record: "retention/destroy-metadata/", keys: "secret kept",
		script: s3Key + `
			put kept token
			s3 PUT /secret text x-amz-meta-desk:north
			dispose --version secret@1 --reason leaked
			retention set activity --delete-after 1y`,
		forgeries: []forgery{breach("00", "retention/destroy-metadata/"), breach("00", "retention/limits"), falseErasure("kept", "secret")},
	},
	"derived-files/2": {
		cells: "- - - - - - - - - n n", leftOut: "derived", isOutsideTheLog: true,
		// rescue.sh would take minutes for the values of a whole run. TestReadersOfLives has short runs, and so a term index.
		replacesScenario: true, script: blocksAndMemo + scenarios["derived-files/1"].store,
		forgeries: []forgery{editedOnDisk("meta/host/catalogue", "blocks/1", "blocks/9"), editedOnDisk("meta/host/memo", `"now"`, `"NOW"`)},
	},
	"sql/4": {cells: everyReader, script: provenRows, files: "rows", forgeries: []forgery{editedEvidence("rows", "unicode-15.0", "unicode-16.0")}},
	"package/6": {
		cells: packages, isOutsideTheLog: true, files: "file shared person table",
		script: people + `
			events set team --class people --subject-field user
			events add team persons
			shred --data-subject bob --reason asked
			events search team --prove shared prints='may have had matches: 1.'
			export person --audit-package --data-subject ann
			sql 'CREATE TABLE t (id int PRIMARY KEY, total numeric); INSERT INTO t VALUES (1, -4.00)'
			sql 'UPDATE t SET total = 7' --claimed-actor kim --reason typo
			export table --audit-package --table t`,
		// The page of a package has the names of time fields, and does not run if its script is edited too.
		forgeries: []forgery{
			editedEvidence("file", `"eventTime":"2026`, `"eventName":"2026`), editedEvidence("person", `"did":"read"`, `"did":"sold"`),
			editedEvidence("table", "-4.00", "-9.00"), editedEvidence("table", "'7,update", "'8,update"), editedEvidence("table", ",kim,", ",joe,"),
		},
	},
	"package/4": {
		cells: packages, isOutsideTheLog: true, released: "5e02791f/fifth", script: "move package earlier", files: "package-gate",
		forgeries: []forgery{editedEvidence("package-gate", "was closed", "WAS CLOSED")},
	},
}
