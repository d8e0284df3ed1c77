package describe

// A rule has the phrases for one family of keys.
//
// A phrase is "ONE" or "ONE|MANY". In it, {1} is the first group of Key, quoted. {doc1}, {scope1} and {version1} show it
// as a document, a retention scope and the name of a version. {n} counts the ops, {v} is the op's version number, and
// {in} and {to} name the folder that the first groups share. Ops form one clause if they agree in the groups of MANY.
type rule struct {
	// Key is a regular expression for the whole key, in the syntax that Go and JavaScript share.
	Key string `json:"key,omitempty"`
	// Type is a prefix of the media type.
	Type string `json:"type,omitempty"`
	// First, if set, replaces Put for version 1 of a key. A rule does not match an op for which it has no phrase.
	First  string `json:"first,omitempty"`
	Put    string `json:"put,omitempty"`
	Delete string `json:"delete,omitempty"`
	// A clause is left out if its With is the Topic of another clause.
	Topic string `json:"topic,omitempty"`
	With  string `json:"with,omitempty"`
	// Note says that the value may have a reason.
	Note    bool `json:"note,omitempty"`
	Routine bool `json:"routine,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
}

// kinds describes the records that are not transactions. No real kind has a space in its name.
var kinds = map[string]rule{
	"genesis":      {Put: "was created with the name {1}"},
	"commit":       {Put: "committed the preceding records", Routine: true},
	"empty commit": {Put: "wrote an empty commit in epoch {1}, as it does when a restored copy is adopted"},
	"block":        {Put: "sealed a block of the class {1}", Routine: true},
	"segment":      {Put: "recorded a part of its index", Routine: true},
	"snapshot":     {Put: "recorded snapshot {1}"},
	"authority":    {Put: "recorded change {1} of its signing keys"},
	"policy":       {Put: "recorded change {1} of its policy"},
	"witness":      {Put: "recorded change {1} of its witnesses"},
	"unknown kind": {Put: "has a record of the unknown kind {1}", Unknown: true},
}

// words are the phrases that code chooses.
var words = map[string]string{
	"vault":      "The vault",
	"unnamed":    "Someone unnamed",
	"unread":     "wrote a transaction of 1 operation (details not read)|wrote a transaction of {n} operations (details not read)",
	"nothing":    "wrote a transaction that changed no data",
	"more":       "made 1 more such change|made {n} more such changes",
	"unknown":    "changed the unknown key {1} in key space {2}|changed {n} unknown keys in key space {2}",
	"revoked":    "revoked a grant to {1}",
	"created":    "created the table {1}",
	"dropped":    "dropped the table {1}",
	"renamed":    "renamed the table {1} to {2}",
	"altered":    "changed the definition of the table {1}",
	"refilled":   "stored a row in the table {1}|stored {n} rows in the table {1}",
	"loads":      "created the table graven_loads",
	"progress":   "wrote a row of the table graven_loads",
	"renumbered": "emptied, loaded or rewrote the table {1}",
}

// spaces has the rules of each key space, by its number in hex, and those of some special cases.
var spaces = map[string][]rule{
	"00": systemRules,
	// Any writer can choose these keys and types, so none is routine or left out.
	"6b": {
		{Key: `events/([^/]+)/[^/]+/.+`, Type: "application/vnd.graven.events.v", First: "added a batch of events to the stream {1}|added {n} batches of events to the stream {1}"},
		{Key: `(.*\.graven-meta\.\d{8})`, Type: "application/vnd.graven.tree+jsonl", Put: "stored file attributes in {doc1}|stored {n} lists of file attributes{in}"},
		{Key: `(.*\.immudb/cursor)`, Type: "application/vnd.graven.immudb-cursor", Put: "stored the position of an immudb import in {doc1}"},
		{Key: `(.+)`, Type: "application/vnd.graven.reference", First: "added the reference {doc1}|added {n} references{to}"},
		{Key: `\.graven-lanes/lanes/(\w+)`, First: "registered the offline writer {1}"},
		{Key: `\.graven-lanes/merged/(\w+)/\d+`, First: "stored a receipt for the offline writer {1}"},
		{Key: `\.graven-lanes/conflicts/(\w+)/\d+`, First: "recorded a conflict with the offline writer {1}"},
		{Key: `\.graven-lanes/values/(\w+)/\d+/\w+`, First: "kept a conflicting value of the offline writer {1}|kept {n} conflicting values of the offline writer {1}"},
		{Key: `\.graven-lanes/resolved/(\w+)/\d+`, First: "recorded the resolution of a conflict with the offline writer {1}"},
		{
			Key: `(.+)`, Topic: "document",
			First:  "added the document {doc1}|added {n} documents{to}",
			Put:    "wrote version {v} of the document {doc1}|wrote new versions of {n} documents{in}",
			Delete: "marked the document {doc1} as deleted|marked {n} documents as deleted{in}",
		},
	},
	"6f": {{Key: `(.+)`, Put: "stored S3 metadata for {doc1}|stored S3 metadata for {n} documents{in}", With: "document"}},
	"68": {{Key: `(.+)`, Put: "hid {version1} from S3|hid {n} versions from S3"}},
	"74": {{Key: `(.+)`, Put: "set the S3 tags of {version1}|set the S3 tags of {n} versions"}},
	"73": {
		{
			Key: `[a-s](\d+) a0 .*`, Topic: "row",
			Put:    "stored a row under table number {1}|stored {n} rows under table number {1}",
			Delete: "removed a row under table number {1}|removed {n} rows under table number {1}",
		},
		{Key: `[a-s]\d+ [a-s]\d+ .*`, Put: "updated SQL indexes", Delete: "updated SQL indexes", With: "row", Routine: true},
		{Key: `/catalog`, Put: "updated the SQL catalogue", With: "definition", Routine: true},
		{Key: `/counter \d+ `, Put: "moved the counter of an SQL sequence", Delete: "reset the counter of an SQL sequence", Routine: true},
		{Key: `/(table) '([^ ]*) `, Put: "defined or rewrote the table {2}", Delete: "dropped or renamed the table {2}", Topic: "definition"},
		{Key: `/(view|sequence|schema|enum|domain|extension) '([^ ]*) `, Put: "defined the {1} {2}", Delete: "dropped or renamed the {1} {2}", Topic: "definition"},
	},
	"named row": {{
		First:  "added a row to the table {1}|added {n} rows to the table {1}",
		Put:    "wrote a new version of a row in the table {1}|wrote new versions of {n} rows in the table {1}",
		Delete: "deleted a row from the table {1}|deleted {n} rows from the table {1}",
	}},
	"append": {
		{Type: "application/vnd.graven.custody", Put: "attached a chain of custody|attached {n} chains of custody"},
		{Put: "stored a value without a name|stored {n} values without names"},
	},
	"read": {
		{Key: `key/(.+)`, Put: "asked for the document {1}", Topic: "read"},
		{Key: `long/\w+`, Put: "asked for a document with a very long name", Topic: "read"},
		{Key: `range/`, Put: "asked for documents from the whole vault", Topic: "read"},
		{Key: `range/(.+)`, Put: "asked for documents under {1}", Topic: "read"},
		{Key: `log`, Put: "asked for records, tables or proofs", Topic: "read"},
		{Key: `elsewhere`, Put: "made a request that named no document", Topic: "read"},
		{Key: `self`, Put: "asked for the record of reads", Topic: "read"},
		{Key: `refused`, Put: "the request failed"},
		{Key: `actor/(.*)`, Put: "listed a read under the name {1}", With: "read"},
		{Key: `ahead`, Put: "noted that answers may precede their records", Delete: "stopped answering ahead of its records", With: "read", Routine: true},
		{Key: `gap`, Put: "noted that some reads may not have been recorded"},
	},
	"scope": {
		{Key: `prefix:`, Put: "the whole vault"},
		{Key: `prefix:(.+)`, Put: "the documents under {1}"},
		{Key: `key:(.+)`, Put: "the document {doc1}"},
		{Key: `(class|table):(.+)`, Put: "the {1} {2}"},
		{Key: `pseudonym:(.+)`, Put: "the data subject with the pseudonym {1}"},
		{Key: `version:(.+)@(\d+)`, Put: "version {2} of the document {doc1}"},
		{Key: `version:(\w+)#(\d+)`, Put: "version {2} of the document whose name has the hash {1}"},
		{Key: `dates:([^/]+)//(.+)`, Put: "{scope2}, as written from {1}"},
		{Key: `dates:/([^/]+)/(.+)`, Put: "{scope2}, as written before {1}"},
		{Key: `dates:([^/]+)/([^/]+)/(.+)`, Put: "{scope3}, as written from {1} and before {2}"},
		{Key: `(.*)`, Put: "the scope {1}"},
	},
}

var systemRules = []rule{
	{Key: `grant/token:.+`, Put: "set the rights of an access token|set the rights of {n} access tokens", Delete: "revoked an access token|revoked {n} access tokens", Topic: "grant"},
	{Key: `grant/(.+)`, Put: "set the rights of the credential {1}", Delete: "revoked the credential {1}", Topic: "grant"},

	{Key: `retention/key/.+`, Put: "registered an encryption key|registered {n} encryption keys", Topic: "marker", Routine: true},
	{Key: `retention/key/.+`, Delete: "retired an encryption key|retired {n} encryption keys", With: "shred"},
	{Key: `retention/shared/.+`, Put: "listed the encryption keys of a batch of events", With: "marker", Routine: true},
	{Key: `retention/subject/.+`, Put: "listed encryption keys by data subject", With: "marker", Routine: true},
	{Key: `retention/shred/.+`, Put: "erased data by shredding an encryption key|erased data by shredding {n} encryption keys", Topic: "shred"},
	{Key: `retention/erasure`, Put: "wrote a note on an erasure", With: "shred", Note: true},
	{Key: `retention/dispose/.+`, Put: "disposed of a block of stored data|disposed of {n} blocks of stored data", Topic: "dispose"},
	{Key: `retention/destroy/\d+/(.+)`, Put: "destroyed {scope1} on purpose|destroyed {n} versions on purpose"},
	{Key: `retention/destroy-metadata/.+`, Put: "destroyed the S3 headers and tags of a version|destroyed the S3 headers and tags of {n} versions", With: "dispose"},
	{Key: `retention/disposal`, Put: "wrote a note on a disposal", With: "dispose", Note: true},
	{Key: `retention/lost/key/.+`, Put: "wrote off the data of a lost encryption key|wrote off the data of {n} lost encryption keys", Topic: "loss"},
	{Key: `retention/lost/shred/.+`, Put: "wrote off an encryption key as shredded by a lost record|wrote off {n} encryption keys as shredded by lost records", Topic: "loss"},
	{Key: `retention/write-off`, Put: "wrote a note on a write-off", With: "loss", Note: true},

	{Key: `retention/class/(.+)`, Put: "set the rules of the retention class {1}", Topic: "class", Note: true},
	{Key: `retention/pseudonyms`, Put: "set the key for pseudonyms", With: "class"},
	{Key: `retention/bind/(.+)`, Put: "assigned a retention class to {scope1}", Delete: "stopped assigning a retention class to {scope1}", Topic: "bind", Note: true},
	{Key: `retention/table/(.+)/\d+`, Put: "tracked the table {1} for retention", With: "bind", Routine: true},
	{Key: `retention/hold/([^/]+)/(.+)`, Put: "placed the legal hold {1} on {scope2}", Note: true},
	{Key: `retention/hold/([^/]+)/(.+)`, Delete: "released the legal hold {1} on {scope2}", Topic: "release"},
	{Key: `retention/release/(.+)`, Put: "wrote a note on releasing the legal hold {1}", With: "release", Note: true},
	{Key: `holds-confirmed/\d+`, Put: "confirmed the legal holds", Note: true},
	{Key: `retention/until/(.+)`, Put: "set a date until which to keep {scope1}", Note: true},
	{Key: `retention/event/(.+)`, Put: "recorded the event that starts the retention of {scope1}", Note: true},
	{Key: `retention/lock/(.+)`, Put: "set the lock on {scope1}|set the locks on {n} versions", Delete: "unlocked {scope1}|unlocked {n} versions"},
	{Key: `retention/override`, Put: "used a governance override", Note: true},
	{Key: `retention/approvers`, Put: "set which actions need approval, and whose", Note: true},
	{Key: `retention/approval/([^/]+)/.+`, Put: "approved an action of the kind {1}|approved {n} actions of the kind {1}", Delete: "used or withdrew an approval of the kind {1}|used or withdrew {n} approvals of the kind {1}", Note: true},
	{Key: `retention/pruning`, Put: "allowed old versions to be pruned"},
	{Key: `retention/lifecycle`, Put: "set the rules for pruning and expiry", Note: true},
	{Key: `retention/reopen/(.+)`, Put: "reopened {scope1}, so that its later records wait for the next event", Note: true},
	{Key: `retention/limits`, Put: "enabled upper limits in the retention rules"},
	{Key: `retention/version-2`, Put: "enabled version 2 of the retention rules"},
	{Key: `retention/expiring`, Put: "enabled rules that expire documents"},
	{Key: `retention/clock/jump`, Put: "noted that the clock jumped ahead", Delete: "cleared the warning about a clock jump"},
	{Key: `retention/clock/behind`, Put: "noted that the clock is behind", Delete: "noted that the clock has caught up"},
	{Key: `retention/clock/confirmed`, Put: "confirmed the clock", Note: true},

	{Key: `timestamp/settings`, Put: "configured time stamps", Delete: "turned time stamps off"},
	{Key: `timestamp/anchoring`, Put: "configured anchoring in another log", Delete: "turned anchoring off"},
	{Key: `timestamp/stamp/.+`, Put: "stored a time stamp", Topic: "stamp", Routine: true},
	{Key: `timestamp/renewal/.+`, Put: "stored a renewal of time stamps", Topic: "stamp", Routine: true},
	{Key: `timestamp/anchor/.+`, Put: "stored the receipt of an anchor in another log", Routine: true},
	{Key: `timestamp/(?:head|(?:expiry|table|page|crl)/.+)`, Put: "stored supporting data for time stamps", With: "stamp", Routine: true},

	{Key: `s3/default-retention`, Put: "changed the default retention of the S3 bucket", Delete: "removed the default retention of the S3 bucket"},
	{Key: `s3/(lifecycle|cors|tags)`, Put: "changed the {1} setting of the S3 bucket", Delete: "removed the {1} setting of the S3 bucket"},
	{Key: `s3/deleted`, Put: "marked the S3 bucket as deleted", Delete: "created the S3 bucket again"},

	{Key: `events/(.+)`, Put: "configured the event stream {1}"},
	{Key: `lane`, Put: "set this vault up as an offline writer"},
	{Key: `lane/tx`, Put: "noted the change for a later merge"},
	{Key: `reads`, Put: "saved a checkpoint of the record of reads", Routine: true},
	{Key: `apart`, Put: "recorded how well the server isolates this vault"},
	{Key: `vault-end/closed/`, Put: "closed the vault"},
	{Key: `vault-end/closed/([^+]+)\+.+`, Put: "closed the vault and named {1} as its successor"},
	{Key: `vault-end/removed/\d+`, Put: "recorded the removal of the vault", Note: true},
}

// grantPattern matches a grant (docs/format.md §17). A value with other members or roles grants nothing.
const grantPattern = `\{"actor":"[^"]+","roles":(\[(?:,?"(?:append|read|prove|audit|admin|governance)")*\])` +
	`(,"tables":\[(?:,?\{"table":"[^"]+","actions":\[[a-z",]+\]\})+\])?(?:,"prefix":"[^"]+")?(?:,"expires":"[^"]+")?\}`
