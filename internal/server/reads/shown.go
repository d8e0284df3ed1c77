package reads

import "strings"

// FailedKey is the key of the read ledger that has the failed requests which named no key or prefix, such as SQL.
const FailedKey = "elsewhere"

// mayShowAnyKey reports whether a request that named no key or prefix may have shown data, however it ended. Rows can
// precede an error, and an SQL error can quote a value. Both count as items. internal/console/assets/reads.js has the same rule.
func (e *Event) mayShowAnyKey() bool {
	return e.Outcome == "" || e.Count > 0 || e.mayBeSQLProof()
}

// mayBeSQLProof recognises GET /sql/VAULT/proof, whose error is not counted as an item. The query of a GET
// is its path as the client escaped it, unless that was replaced by a hash or by concealed SQL.
func (e *Event) mayBeSQLProof() bool {
	path, isPath := strings.CutPrefix(e.Query, "/")
	route, _, _ := strings.Cut(path, "/")
	otherPath := isPath && route != "sql" && !strings.Contains(route, "%")
	return e.How == "GET" && !otherPath
}
