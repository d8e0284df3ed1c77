// Package signedwire lets an actor sign a transaction that a server builds.
//
//	client ── request, actor, nonce ─────────────▶ server   checks the token's rights, builds the transaction
//	client ◀─ 428, the draft: its request lines ── server   has written nothing
//	client ── the same request, with a signature ▶ server   builds it again, and commits it
//
// The client checks the draft against what its user asked for, and computes the digest itself. A draft may name a new
// key that only its node would choose again, so its id leads back to that node.
// If the transaction has changed, the server answers with a new draft.
// Only the vault's policy verifies signatures. See docs/operate/access.md.
package signedwire

import (
	"net/http"
	"strings"

	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

const (
	// pathPrefix makes an older server refuse the request. It might ignore a header, and write without the signature.
	pathPrefix = "/signed"
	// header has the form of a query, with actor and nonce, and once a draft is signed also req, key, sig and draft.
	header = "Graven-Author"
	// draftHeader has the id of a draft.
	draftHeader = "Graven-Draft"
)

// signable reports whether a route takes its author from [Author].
func signable(method, path string) bool {
	switch path {
	case ledgerpbconnect.LedgerServiceCommitProcedure, ledgerpbconnect.AdminServiceCreateGrantProcedure, ledgerpbconnect.AdminServiceRevokeGrantProcedure:
		return true
	}
	return strings.HasPrefix(path, "/"+ledgerpbconnect.RetentionServiceName+"/") || method != http.MethodGet && strings.HasPrefix(path, "/events/") ||
		method == http.MethodPut && (strings.HasPrefix(path, "/timestamps/") || strings.HasPrefix(path, "/anchoring/") || strings.HasPrefix(path, "/retention/"))
}

// idOf returns the idempotency id of an administrative change. The log shows it, but does not reveal the nonce.
func idOf(nonce string) string { return record.IDOf([]byte(nonce)).Hex() }
