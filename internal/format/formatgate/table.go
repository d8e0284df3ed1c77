package formatgate

import "graven/internal/format/record"

// floorPolicies are the features that a policy may list, and that every member applies. A name never leaves this list,
// because stored policies have it.
var floorPolicies = []string{
	"authority/1", "block/1", "commit/1", "genesis/1", "policy/1", "tx/1",
	"append-only/1", record.FeatureClosed, "locks/1", "protection/1", "prune/1", "prune/2",
	"retention/1", "retention/2", "timestamps/1", "write-off/1",
}

// Table has the features that are newer than [Floor]. docs/reference/compatibility.md says what that release does with each.
var Table = []*Feature{
	{Name: "retention/3", Since: "0.6.0", What: "shared batches of events, upper limits, and the destruction of S3 headers and tags", InPolicy: true},
	{
		Name: "events/4", Since: "0.6.0", What: "event streams with pointers",
		Mark: &Mark{Space: record.SpaceSystem, Prefix: "events/", Type: "application/vnd.graven.events.v4"},
	},
	StoredTimes,
	Authorship,
}

// Authorship is in the policy only if a verifier needs it. The vault also asks for it by name for each claimed actor, which an
// older leader would dispose of like any appended value.
var Authorship = &Feature{Name: "authorship/1", Since: "0.6.0", What: "claimed actors, and tables that require a reason", InPolicy: true}

// StoredTimes has no mark, because finding such a batch would take a list of all batches. The vault asks for it by name.
var StoredTimes = &Feature{Name: "event-times/1", Since: "0.6.0", What: "batches of events with stored times"}

// LaterSQL is any version of SQL tables that this program does not know.
var LaterSQL = &Feature{
	Name: "sql/later", Since: Later, What: "a later version of SQL tables",
	Mark: &Mark{Space: record.SpaceSQL, Prefix: "/catalog", Exact: true, Test: isLaterCatalog},
}
