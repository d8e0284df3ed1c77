// Package routes describes the server's routes. One [Route] gives the handler, the entry in the OpenAPI document, and
// the [Rules] for what a request may contain, so the three cannot disagree. The package knows no callers and no vaults.
//
//	rules := route.Rules()
//	rules.TidyHeaders(r)
//	err := rules.Check(r)
package routes

// The headers that several parts of the server know.
const (
	ValueKeyHeader    = "Graven-Value-Key"
	IdempotencyHeader = "Idempotency-Key"
	ConsistencyHeader = "Graven-Consistency"
	AfterHeader       = "Graven-After"
	// UploadedBodyHeader names such an upload as VAULT/ID.
	UploadedBodyHeader = "Graven-Body"
	// OverrideHeader carries the method of a tus client that cannot send PATCH or DELETE.
	OverrideHeader = "X-Http-Method-Override"
	StreamHeader   = "Graven-Stream"
	StreamOfCalls  = "calls"
	PurposeHeader  = "Graven-Purpose" // what somebody reads for
	CaseHeader     = "Graven-Case"    // and the case that it belongs to
	ClassHeader    = "Graven-Class"
	SubjectHeader  = "Graven-Data-Subject" // a header, because proxies log queries
	ReasonHeader   = "Graven-Reason"
	WarningHeader  = "Graven-Warning" // of a response, once for each warning

	// ClaimedActorHeader names the person for whom the caller of a write says it acts.
	ClaimedActorHeader = "Graven-Claimed-Actor"
)

// PackageTables is the query parameter that may be repeated.
const PackageTables = "table"

// MetricNames is the query parameter by which Prometheus selects metrics.
const MetricNames = "name[]"
