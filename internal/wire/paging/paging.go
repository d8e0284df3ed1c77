// Package paging names the request headers with which a client asks for a part of a long answer.
//
// They are not fields of the requests, because a server refuses a field that it does not know.
package paging

import "time"

const (
	// LimitHeader is the most versions that Prove of a history or ShowRetention returns, or the most records that
	// Follow sends before it ends.
	LimitHeader = "Graven-Limit"
	// BeforeHeader makes ShowRetention skip the versions from this record on.
	BeforeHeader = "Graven-Before"
	// ValuesHeader, set to "true", makes a limited Follow of a read ledger send the values of its records.
	ValuesHeader = "Graven-Values"
	// FeedHeader says that Prove is part of a live search of a stream, which has seen its events up to this record. The read
	// ledger then counts such answers together.
	FeedHeader = "Graven-Feed"
	// WaitHeader, as "SEQ MILLISECONDS", makes Prove of a count wait until a key of its prefix has changed after that
	// record, or for that time.
	WaitHeader = "Graven-Wait"
)

// MaxWait is the longest that a server waits for a change.
const MaxWait = 20 * time.Second

// MaxVersions is the most versions in a page of a history.
const MaxVersions = 1000

// MaxRecords is the most records in a limited Follow.
const MaxRecords = 1 << 16
