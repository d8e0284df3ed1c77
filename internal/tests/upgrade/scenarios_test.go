package upgrade_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/formatgate"
)

// scenario stores and uses one feature. Its scripts are for a [shell], and start with the vault of [newStore].
type scenario struct {
	prepare string
	store   string
	use     string // fails in the floor if the feature is newer
	// trace is in the name or the content of a file once the feature is stored. It is for features that use
	// cannot show.
	trace string
	// everyday replaces [reading] and [writing], for a store in which no release can do all of that.
	everyday string
	// imported says that the scripts need a store's files. The vault reaches a cluster afterwards.
	imported bool
	// needsCluster says that a single store does not have the feature.
	needsCluster bool
	// beginsInFloor says that the floor runs the script store first, because this release creates the format only in a
	// cluster with an older member.
	beginsInFloor bool
	// onlyFloorStores says that this release writes a later format instead, at least in a single store.
	onlyFloorStores bool
	// isNewFile says that the floor cannot read the feature, which is outside of a store and so has no gate.
	isNewFile bool
	// fallsBack says that a cluster with an older member stores an earlier format instead.
	fallsBack bool
	// These are the reasons why the scenario does not run at all, or not in a cluster.
	untested, noCluster string
}

const (
	s3Key        = "grant uploader --role admin --s3 >s3.env"
	people       = "retention set people --encrypt"
	recoveryKey  = "keygen --type recovery --out recovery.key >recovery.pub"
	verifyFile   = "verify file --vkey @vkey"
	fromArchive  = "--store restored restore $ARCHIVE --vkey @vkey\n--store restored get plain prints='first value'"
	needsASource = "it needs a PostgreSQL server as the source"
)

var scenarios = map[string]scenario{
	"authority/1": {store: "authority show", use: "authority show prints=log"}, // every vault begins with one
	"block/1":     {store: "put a large", use: "get a prints='large value'"},
	"commit/1":    {store: "put a two\nprove a --out file", use: verifyFile},
	"genesis/1":   {store: "vault create second >second.vkey", use: "--vault second --vkey @second.vkey show 0 prints=genesis"},
	"policy/1":    {store: "policy set --once once/\nput once/a one", use: "put once/a two exit=4"},
	"tx/1":        {store: "put a two\ndelete a", use: "get a exit=3"},

	"append-only/1": {
		store: "sql 'CREATE TABLE t (id int PRIMARY KEY) WITH (append_only = on); INSERT INTO t VALUES (1)'",
		use:   "sql 'DELETE FROM t' exit=4 prints=42501",
	},
	"retention/1": {store: people + "\nput a two --class people --data-subject ann", use: "get a prints='second value'"},
	"locks/1": {
		prepare: s3Key,
		store:   "s3 PUT /a text x-amz-object-lock-mode:COMPLIANCE x-amz-object-lock-retain-until-date:2120-01-01T00:00:00Z",
		use:     "put b one\nretention show a prints=2120",
	},
	"timestamps/1": {
		store: "timestamp set --tsa $TSA --tsa-root $SERVICES/root.der\ntimestamp now",
		use:   "put a one\nevidence plain --out file\nverify file --tsa-root $SERVICES/root.der --value one",
	},
	"sql/2": {
		store: `sql "CREATE TYPE mood AS ENUM ('glad'); CREATE TABLE t (m mood PRIMARY KEY); INSERT INTO t VALUES ('glad')"`,
		use:   "sql 'SELECT * FROM t' prints=glad",
	},
	"sql-options/1": {
		store: "sql 'CREATE TABLE t (id int PRIMARY KEY, n int) WITH (fillfactor = 90); CREATE INDEX ON t (n DESC)'",
		use:   "sql 'INSERT INTO t VALUES (1, 1)'",
	},
	"sql-arrays/1": {
		store: `sql "CREATE TABLE t (id int PRIMARY KEY, grid int[]); INSERT INTO t VALUES (1, '{{1,2},{3,4}}')"`,
		use:   "sql 'SELECT grid FROM t' prints={{1,2},{3,4}}",
	},
	"grants/2": {
		store: "grant clerk --role read --role governance >clerk.token",
		use:   "served get plain --token-file clerk.token prints='first value'",
	},
	"s3-keys/1": {store: s3Key, use: "s3 GET /plain '' prints='first value'"},
	"default-retention/1": {
		prepare: s3Key,
		store: "s3 PUT ?object-lock '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
			"<Mode>GOVERNANCE</Mode><Years>50</Years></DefaultRetention></Rule></ObjectLockConfiguration>'",
		use: "s3 GET ?object-lock '' prints=GOVERNANCE",
	},
	"lanes/1": {
		prepare: "rm store", store: "lane init --home $OTHER --token-file token --vkey @$SERVICES/vkey",
		use: "get result prints='first value'", everyday: "put later two\nget later prints='second value'\ncheck",
		noCluster: "a lane is the store of one device, and a server takes no writes for it",
	},
	"evicted/1": {
		prepare: "put a large", store: "evict $ARCHIVE --above 0 --unlocked", use: "get a prints='large value'",
		imported: true,
	},
	"cluster-authority/1": {store: "key rotate", use: "put a one\nkey handover --out file\n" + verifyFile},
	"cluster-witnesses/1": {
		prepare: "start-witness policy", store: "witnesses set policy --wait", use: "served put a one\nwitnesses prints='cosigned by w'",
	},
	"signed-membership/1": {
		store: "cluster sign-changes --authority $TICKETS/authority", use: "cluster status prints='changes are signed'",
		needsCluster: true,
	},
	"reads/2":         {store: "policy set --reads bounded\nserved get plain", use: "served get plain\npolicy show prints=bounded"},
	"file-metadata/1": {store: "import tree --prefix tree/ --metadata", use: "export out --prefix tree/", trace: ".graven-meta"},
	"custody/1": {
		store: "fetch $OTHER result --as a --vkey @$SERVICES/vkey --source-token-file token",
		use:   "prove a --custody --out file\nverify file --vkey @$SERVICES/vkey --holder @vkey --subject result --value one",
	},
	"s3-objects/1": {
		prepare: s3Key, store: "s3 PUT /a text x-amz-meta-desk:north x-amz-tagging:kind=trade",
		use: "s3 GET /a?tagging '' prints=trade",
	},
	"ingest/1": {untested: needsASource},
	"derived-files/1": {
		store: "sql 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 1100)'",
		use:   "sql 'SELECT count(*) FROM t' prints=1100", trace: "meta/host/run",
	},
	"store-backup/1": {
		prepare: "vault create another", store: "backup - --vault '' >file",
		use: "--store restored restore file\n--store restored get plain prints='first value'", imported: true,
	},
	"armor/1": {store: "prove plain --armor --out file", use: verifyFile},
	"rows/2": {
		prepare: people + `
			sql "CREATE TABLE t (id int PRIMARY KEY, who text) WITH (class = people, data_subject = who); INSERT INTO t VALUES (1, 'ann')"`,
		store: `sql "SELECT graven_prove('SELECT * FROM t')" >file`, use: verifyFile,
	},
	"package/1":  {store: "export file --audit-package", use: verifyFile},
	"envelope/1": {untested: "only graven-envelope uses it, and that program has no clusters"},
	"archive/1":  {store: "backup $ARCHIVE", use: fromArchive},

	"protection/1": {
		prepare: people, store: "retention bind people --prefix person/ --subject-segment 2",
		use: "put person/ann two\nretention show person/ann prints=people",
	},
	"write-off/1": {
		prepare: people + "\n" + recoveryKey + `
			keyring backup keys --recovery-key recovery.pub
			put a two --class people --data-subject ann
			backup backup
			checkpoint >newest
			rm store
			restore backup --key-backup keys --recovery-key recovery.key --vkey @vkey exit=1
			adopt --newest newest`,
		store: "keyring write-off --reason fire", use: "get a exit=3", imported: true,
	},
	"prune/1": {store: "policy set --pruning", use: "put a one"},
	"prune/2": { // the class switches it on where the gate allows, and is accepted without it
		prepare: "retention set main --prune-after 30d",
		store:   "policy set --moves --once once/", use: "put a one\nretention list prints='after 30 days'",
	},
	"closed/1": {store: "vault close $VAULT", use: "put a one exit=4 prints='is closed'", everyday: reading},
	"sql/3": {
		store: `sql "CREATE TABLE t (ends date PRIMARY KEY)"
			sql "INSERT INTO t VALUES ('infinity')"`,
		use: "sql 'SELECT * FROM t' prints=infinity",
	},
	"sql-regexps/1": {
		prepare: `sql "CREATE TABLE t (name text PRIMARY KEY)"`,
		store:   `sql "CREATE UNIQUE INDEX ON t (regexp_replace(name, '\s+|-', '', 'g'))"`,
		use:     `sql "INSERT INTO t VALUES ('a b'), ('a-b')" exit=7 prints=23505`,
	},
	"sql-types/1": {
		prepare: `sql "CREATE TABLE t (n int PRIMARY KEY)"`,
		store:   `sql "CREATE UNIQUE INDEX ON t ((coalesce(n, NULL::numeric) / 2))"`,
		use:     `sql "INSERT INTO t VALUES (6), (7)"`,
	},
	"sql-literals/1": {
		store: `sql "CREATE TABLE t (id int PRIMARY KEY, ends date CHECK (ends < 'infinity'))"`,
		use:   `sql "INSERT INTO t VALUES (1, '2030-01-01')"`,
	},
	"sql-dialect/1": {
		prepare: `sql "CREATE TABLE t (ends date); INSERT INTO t VALUES ('2030-01-01')"`,
		store:   `sql "CREATE VIEW v AS SELECT * FROM t WHERE ends < 'infinity'"`, use: "sql 'SELECT * FROM v' prints=2030",
	},
	"events/1": {
		store: "events add app one", use: "put events/app/a two exit=4\nevents search app prints='first value'",
		onlyFloorStores: true,
	},
	"ingest/2": {untested: needsASource},
	"pss-stamps/1": {
		store: "timestamp set --tsa $PSS_TSA --tsa-root $SERVICES/pss.der\ntimestamp now",
		use:   "check\nevidence plain --out file\nverify file --tsa-root $SERVICES/pss.der --value one",
	},
	"authority/2": {
		prepare: `
			backup backup --with-keys
			put lost two
			checkpoint >newest
			rm store
			restore backup`,
		store: "adopt --new-origin --reason fire --newest newest", use: "put a one", imported: true,
	},
	"lost-values/1": {
		prepare: `
			put a large
			backup backup --with-keys
			checkpoint >newest
			damage backup/blocks 'large value'
			rm store`,
		store: "restore backup --salvage exit=1\nadopt --newest newest", use: "backup again",
		noCluster: "a cluster takes no vault with lost values",
		everyday:  strings.ReplaceAll(reading+writing, "check", "check exit=1 prints='1 finding'"),
	},
	"cluster-mirrors/1": {
		prepare: "--store device --vault sensor init >sensor.vkey\n--store device --vault sensor put a two",
		store:   "sync device $TARGET --vault sensor", use: "--vault sensor --vkey @sensor.vkey get a prints='second value'",
	},
	"host-notes/1": {store: "backup backup", use: "status prints=backup", trace: "meta/host/last-backup"},
	"sql-replaced-rows/1": {
		prepare: "sql 'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)'",
		store:   "sql 'TRUNCATE t; INSERT INTO t VALUES (1, 77)'", use: "sql 'SELECT n FROM t' prints=77", trace: `"n",""]`, onlyFloorStores: true,
	},
	"sql-view-sources/1": {store: "sql 'CREATE VIEW v AS SELECT * FROM notes'", use: "sql 'SELECT * FROM v' prints=early", trace: `"sources":`},
	"sql-numbered-defaults/1": {
		store: "sql 'ALTER TABLE notes ADD n int DEFAULT 77'", use: "sql 'SELECT n FROM notes' prints=77", trace: `"numberedDefaults":`,
	},
	"reasons/1": {store: "put a two --reason 'by phone'", use: "history a prints='by phone'"},
	"confirmed-holds/1": {
		prepare: `
			backup backup --with-keys
			rm store
			restore backup
			adopt --nothing-newer`,
		store: "hold confirm --reason compared", use: "hold list", trace: "holds-confirmed/1", imported: true,
	},
	"s3-settings/1": {
		prepare: s3Key,
		store:   "s3 PUT ?tagging '<Tagging><TagSet><Tag><Key>owner</Key><Value>records</Value></Tag></TagSet></Tagging>'",
		use:     "s3 GET ?tagging '' prints=records",
	},
	"s3-uploads/1": {prepare: s3Key, store: "s3 POST /unfinished?uploads ''", use: "s3 GET ?uploads '' prints=unfinished"},
	"package/2":    {store: "export file --audit-package --since 2001-01-01", use: verifyFile},
	"rows/3":       {untested: "it needs two changes of a row in one group, which no command can bring about"},
	"key-backup/1": {
		prepare: recoveryKey + "\nbackup backup", store: "keyring backup keys --recovery-key recovery.pub",
		use: "--store restored restore backup --key-backup keys --recovery-key recovery.key --vkey @vkey", imported: true,
	},
	"key-references/1": {
		store: "keygen ann --from ssh-agent:$AGENT --out ann.keyref >ann.vkey\npolicy set --key ann=@ann.vkey",
		use:   "put a one --actor ann --sign ann.keyref",
	},
	"listing/2": {untested: "it is never stored, and goes only to a node that asks for it"},
	"archive/2": {
		prepare: `
			retention set long --keep 90y --mode governance
			put a two --class long
			backup $ARCHIVE
			retention set short --keep 1y --mode compliance
			put b large --class short`,
		store: "backup $ARCHIVE", use: fromArchive,
	},
	"archive/4": {prepare: "many-files many\nimport many", store: "backup $ARCHIVE", use: fromArchive},

	"member-releases/1": {store: "cluster status", use: "cluster status prints='release node-c, 0.'", needsCluster: true},
	"events/2": {
		store: "events set app --compress\nevents add app one",
		use:   "put events/app/a two exit=4\nevents search app prints='first value'", onlyFloorStores: true,
	},
	"oidc-grants/1": {
		store: "grant staff --role audit --oidc-group 'https://login.example g-17'",
		use:   "grant list prints='staff  audit'",
	},
	"sql-copy-marks/1": {
		prepare: people + "\nretention bind people --table t\nsql 'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 77)'",
		store:   "sql 'CREATE TABLE c WITH (class = main) AS SELECT * FROM t'", use: "sql 'SELECT n FROM c' prints=77", trace: "i999999999 ",
	},
	"appliance/1": {untested: "only the appliance and graven-envelope use it, and they have no clusters"},
	"package/3": {
		prepare: s3Key + `
			s3 PUT /a text
			s3 PUT /a?tagging '<Tagging><TagSet><Tag><Key>owner</Key><Value>records</Value></Tag></TagSet></Tagging>'
			hold place matter --key a --reason subpoena`,
		store: "export file --audit-package --hold matter", use: verifyFile,
	},

	"retention/2": {
		prepare: "policy set --moves",
		store:   "retention set notes --keep 1y --free-expired", use: "put a one\npolicy show -o json prints=retention/2",
	},
	"retention/3": {
		prepare: s3Key + "\ns3 PUT /a text x-amz-meta-desk:north\nretention set notes --keep 1y --free-expired",
		store:   "dispose --version a@1 --reason leaked", use: "put b one\nget a exit=3",
	},
	"sql/4": {
		prepare: `sql "CREATE TABLE t (name text PRIMARY KEY)"`,
		store: `sql "ALTER DATABASE \"$VAULT\" SET lc_ctype = 'C.UTF-8'"
			sql "CREATE UNIQUE INDEX ON t (lower(name))"
			sql "INSERT INTO t VALUES ('Müller')"`,
		use: `sql "SELECT upper(name) FROM t WHERE lower(name) = lower('MÜLLER')" prints=MÜLLER`,
	},
	"events/3": {
		store: "events set app --compress\nevents add app short-offset", use: "events search app prints=GMT+8", beginsInFloor: true,
	},
	"event-doubts/1": { // this release files such a batch only for a server or a node of 0.5.0
		store: "put events/app/2026-03-02T09/20260302T091405.000000000Z-A_d1_u0y0z0 two-times --type application/vnd.graven.events.v1",
		use:   "events search app --prove search prints=eventTime\nverify search --vkey @vkey", trace: "_d1_u0y0z0",
	},
	"authorship/1": {
		store: "sql --reason set-up --claimed-actor ann 'CREATE TABLE t (id int PRIMARY KEY) WITH (require_reason = on); INSERT INTO t VALUES (1)'",
		use:   "sql 'DELETE FROM t' exit=4 prints=42501\nsql 'SELECT graven_claimed_actor(seq) FROM t_history' prints=ann",
	},
	"events/4": {
		store: "events set app\nevents add app zoneless", fallsBack: true,
		use: "events add app zoneless\nevents search app --since 2026-03-02T20:00:00Z prints=ready",
	},
	"event-times/1": {
		store: "events set app --compress\nevents add app one", use: "events search app prints='first value'",
		beginsInFloor: true, fallsBack: true,
	},
	"package/4": {
		prepare: "put mail/Müller.eml one\nsql 'CREATE TABLE t (id int PRIMARY KEY, total numeric); INSERT INTO t VALUES (1, -4.00)'",
		store:   "export file --audit-package", use: verifyFile,
	},
	"package/5": {
		prepare: "put events/app/2026-03-02T09/20260302T091405.000000000Z-A two-times --type application/vnd.graven.events.v1",
		store:   "events search app --since 2026-04-01 --prove file prints='1 more possible'", use: verifyFile, isNewFile: true,
	},
	"derived-files/2": { // with a run that has ended
		store: blocksAndMemo + "sql 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 17000)'",
		use:   "get a prints='first value'", trace: "meta/host/catalogue",
	},
}

// blocksAndMemo seals enough blocks for a file of the catalogue, and leaves the memo of a disposal.
const blocksAndMemo = `put a one
	snapshot make
	put b two
	put c large
	retention set brief --keep 1d
	dispose
	snapshot make
`

func TestEveryFeatureHasAScenario(t *testing.T) {
	for name, sc := range scenarios {
		if runs := sc.store != "" && sc.use != ""; !runs && sc.untested == "" {
			t.Errorf("the scenario of %s must store and use it", name)
		}
	}
	for _, f := range formatgate.Table {
		if sc, ok := scenarios[f.Name]; !ok || sc.untested+sc.noCluster != "" {
			t.Errorf("%s is gated, so it needs a scenario that runs in a cluster", f.Name)
		}
	}
}

// eachScenario runs a subtest for each stored feature.
func eachScenario(t *testing.T, test func(t *testing.T, name string, sc scenario)) {
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		t.Run(nameOf(name), func(t *testing.T) {
			sc := scenarios[name]
			if sc.untested != "" {
				t.Skip(sc.untested)
			}
			test(t, name, sc)
		})
	}
}

// nameOf returns a name for a feature's subtest and vault.
func nameOf(feature string) string { return strings.ReplaceAll(feature, "/", "-") }

func isGated(feature string) bool {
	return slices.ContainsFunc(formatgate.Table, func(f *formatgate.Feature) bool { return f.Name == feature })
}
