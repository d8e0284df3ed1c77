package formatgate

import "graven/record"

// The rows that the engine, the cluster and the archive ask for by name.
var (
	Evicted          = &Feature{Name: "evicted/1", Since: V020, Effect: Limits, What: "evicted blocks"}
	ClusterAuthority = &Feature{Name: "cluster-authority/1", Since: V020, Effect: Stops, What: "a change of keys or authority in a cluster"}
	ClusterWitnesses = &Feature{Name: "cluster-witnesses/1", Since: V020, Effect: Stops, What: "witnesses in a cluster"}
	SignedMembership = &Feature{Name: "signed-membership/1", Since: V020, Effect: Stops, What: "signed changes of a cluster's members"}
	// ReadWindows only limits, because nodes record reads strictly until the gate admits it.
	ReadWindows = &Feature{Name: "reads/2", Since: V020, Effect: Limits, What: "bounded reads in a cluster"}

	Closed         = inPolicy(record.FeatureClosed, V030, "closed and removed vaults")
	NewOrigin      = &Feature{Name: "authority/2", Since: V030, Effect: Stops, What: "a new origin"}
	LostValues     = &Feature{Name: "lost-values/1", Since: V030, Effect: Limits, What: "values that a salvage has lost"}
	ClusterMirrors = &Feature{Name: "cluster-mirrors/1", Since: V030, Effect: Stops, What: "mirrors in a cluster"}
	Archive1       = &Feature{Name: "archive/1", Since: V020, Effect: Outside}
	Archive2       = &Feature{Name: "archive/2", Since: V030, Effect: Outside, What: "holds that stand in for longer locks"}
	Archive4       = &Feature{Name: "archive/4", Since: V030, Effect: Outside, What: "an index with layers, or with missing or renamed files"}

	// EventBatches3 has the mark of a stream that takes such batches, because finding one would take a list of all batches.
	EventBatches3 = marked("events/3", V050, Limits, "batches of events of version 3",
		&Mark{Space: record.SpaceSystem, Prefix: "events/", Type: "application/vnd.graven.events.v2", Unsure: true})
	// StoredTimes has such a mark too. Every stream takes these batches.
	StoredTimes = marked("event-times/1", V060, Limits, "batches of events with stored times",
		&Mark{Space: record.SpaceSystem, Prefix: "events/", Type: "application/vnd.graven.events.", Unsure: true})
)

// LaterSQL is any version of SQL tables that this program does not know.
var LaterSQL = &Feature{Name: "sql/later", Since: Later, Effect: Stops, What: "a later version of SQL tables", Mark: catalogFrom(SQLVersion + 1)}

// LaterFormat stands for whatever else keeps this program from opening a vault of a newer release.
var LaterFormat = &Feature{Name: "later", Since: Later, Effect: Stops, What: "a format that this program does not know"}

// Table has every stored feature. docs/reference/compatibility.md says what older releases do with each.
var Table = []*Feature{
	inPolicy("authority/1", V010, ""),
	inPolicy("block/1", V010, ""),
	inPolicy("commit/1", V010, ""),
	inPolicy("genesis/1", V010, ""),
	inPolicy("policy/1", V010, ""),
	inPolicy("tx/1", V010, ""),

	inPolicy("append-only/1", V020, "append-only tables"),
	inPolicy("retention/1", V020, "retention"),
	inPolicy("locks/1", V020, "locks of versions"),
	inPolicy("timestamps/1", V020, "time stamps and anchors"),
	marked("sql/2", V020, Stops, "SQL tables of version 2", catalogFrom(2)),
	marked("sql-options/1", V020, Limits, "storage parameters, index options or expression indexes in SQL", tableWith("options", "primaryOptions", "keys")),
	marked("sql-arrays/1", V020, Limits, "SQL arrays of several dimensions", &Mark{Space: record.SpaceSQL, Prefix: "/table ", Test: hasArrayColumn, Unsure: true}),
	marked("grants/2", V020, Limits, "grants with tables or the role governance", &Mark{Space: record.SpaceSystem, Prefix: "grant/", Test: isGrantOfVersion2}),
	marked("s3-keys/1", V020, Limits, "S3 access keys", systemKeys("grant/s3:")),
	marked("default-retention/1", V020, Stops, "a bucket's default retention", systemKey("s3/default-retention")),
	marked("lanes/1", V020, Limits, "a lane", systemKey("lane")),
	Evicted,
	ClusterAuthority,
	ClusterWitnesses,
	SignedMembership,
	ReadWindows,
	{Name: "file-metadata/1", Since: V020, Effect: Ignored},
	{Name: "custody/1", Since: V020, Effect: Ignored},
	{Name: "s3-objects/1", Since: V020, Effect: Ignored},
	{Name: "ingest/1", Since: V020, Effect: Ignored},
	{Name: "derived-files/1", Since: V020, Effect: Ignored},
	{Name: "store-backup/1", Since: V020, Effect: Outside},
	{Name: "armor/1", Since: V020, Effect: Outside},
	{Name: "rows/2", Since: V020, Effect: Outside},
	{Name: "package/1", Since: V020, Effect: Outside},
	{Name: "envelope/1", Since: V020, Effect: Outside},
	Archive1,

	inPolicy("protection/1", V030, "bindings, approvals, and holds on tables and dates"),
	inPolicy("write-off/1", V030, "write-offs"),
	inPolicy("prune/1", V030, "pruning"),
	Closed,
	marked("sql/3", V030, Stops, "NaN, infinities and years outside 1 to 9999 in SQL", catalogFrom(3)),
	marked("sql-regexps/1", V030, Stops, "SQL indexes with PostgreSQL's regular expressions", perKey(tableWith("postgresRegexps"))),
	marked("sql-literals/1", V030, Stops, "SQL definitions with NaN, infinities, far dates or FOR SYSTEM_TIME", perKey(expressionThat(needsDialectOf030, false))),
	marked("sql-dialect/1", V030, Limits, "newer SQL in views, checks, defaults and indexes", expressionThat(isNotPlain, true)),
	marked("events/1", V030, Stops, "event streams", systemKeys("events/")),
	marked("ingest/2", V030, Limits, "the state of a PostgreSQL ingest", &Mark{Space: record.SpaceSQL, Prefix: "/table 'graven_ingest_gaps ", Exact: true}),
	marked("pss-stamps/1", V030, Limits, "time stamps by RSASSA-PSS keys", &Mark{Space: record.SpaceSystem, Prefix: "timestamp/head", Exact: true, Unsure: true}),
	NewOrigin,
	LostValues,
	ClusterMirrors,
	{Name: "host-notes/1", Since: V030, Effect: Ignored},
	{Name: "sql-replaced-rows/1", Since: V030, Effect: Ignored},
	{Name: "sql-view-sources/1", Since: V030, Effect: Ignored},
	{Name: "sql-numbered-defaults/1", Since: V030, Effect: Ignored},
	{Name: "reasons/1", Since: V030, Effect: Ignored},
	{Name: "confirmed-holds/1", Since: V030, Effect: Ignored},
	{Name: "s3-settings/1", Since: V030, Effect: Ignored},
	{Name: "s3-uploads/1", Since: V030, Effect: Ignored},
	{Name: "package/2", Since: V030, Effect: Outside},
	{Name: "rows/3", Since: V030, Effect: Outside},
	{Name: "key-backup/1", Since: V030, Effect: Outside},
	{Name: "key-references/1", Since: V030, Effect: Outside},
	{Name: "listing/2", Since: V030, Effect: Outside},
	Archive2,
	Archive4,

	marked("sql-types/1", V040, Stops, "SQL indexes with PostgreSQL's types and padding", perKey(tableWith("postgresTypes"))),
	inPolicy("prune/2", V040, "moved values and the expiration of objects"),
	marked("events/2", V040, Stops, "event streams of version 2", &Mark{Space: record.SpaceSystem, Prefix: "events/", Type: "application/vnd.graven.events.v2"}),
	marked("oidc-grants/1", V040, Limits, "grants to groups, claims and e-mail addresses", systemKeys("grant/oidc-")),
	{Name: "member-releases/1", Since: V040, Effect: Ignored},
	{Name: "sql-copy-marks/1", Since: V040, Effect: Ignored},
	{Name: "package/3", Since: V040, Effect: Outside},
	{Name: "appliance/1", Since: V040, Effect: Outside},

	inPolicy("retention/2", V050, "destroyed versions, reopenings, own dates and the freeing of clear text"),
	marked("sql/4", V050, Stops, "Unicode's letter case in SQL", catalogFrom(4)),
	EventBatches3,
	{Name: "event-doubts/1", Since: V050, Effect: Ignored},
	{Name: "package/4", Since: V050, Effect: Outside},
	{Name: "derived-files/2", Since: V050, Effect: Ignored},

	inPolicy("retention/3", V060, "shared batches of events, and the destruction of S3 headers and tags"),
	marked("events/4", V060, Stops, "event streams with pointers", &Mark{Space: record.SpaceSystem, Prefix: "events/", Type: "application/vnd.graven.events.v4"}),
	StoredTimes,
	{Name: "package/5", Since: V060, Effect: Outside},
}

func inPolicy(name string, since Release, what string) *Feature {
	return &Feature{Name: name, Since: since, Effect: Stops, What: what, InPolicy: true}
}

func marked(name string, since Release, effect Effect, what string, mark *Mark) *Feature {
	return &Feature{Name: name, Since: since, Effect: effect, What: what, Mark: mark}
}
