package server

import "graven/internal/server/routes"

const (
	afterPolicy  = "query after: the number of the policy that is replaced; required; 412 if another one is in force"
	aboutReceipt = "Returns {number, seq, replayed, proof, commitProof}, with proofs of the document's record and of the last record under their checkpoint. The request is safe to repeat."
)

// adminRoutes are the plain routes that administer a vault while it is served.
func (s *Server) adminRoutes() []routes.Route {
	return append([]routes.Route{
		{
			Pattern: "GET /policy/{vault}", Handler: answerJSON(s.currentPolicy), Does: "Returns {number, seq, document, proof, appendOnlyTables, timestampAuthorities}: the policy in force as a string, and a proof of its record. For a read ledger, unrecorded lists the periods that it does not cover. Requires the audit role.",
			Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "PUT /policy/{vault}", Handler: answerJSON(s.putPolicy), Does: "Replaces the policy with the document in the body. " + aboutReceipt + " Requires the admin role, and the server's own token for a policy that removes a protection.",
			Takes: []string{afterPolicy}, Body: anyJSON, Use: routes.ReadToEnd, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "POST /policy/{vault}/proposals", Handler: answerProposal(s.proposePolicy), Does: "Returns a proposal for the policy in the body, for authority keys to sign. Changes nothing. Requires the admin role.",
			Takes: []string{afterPolicy}, Body: anyJSON, Use: routes.ReadToEnd, Status: "200", Gives: plainText,
		},
		{
			Pattern: "POST /authority/{vault}/proposals", Handler: answerProposal(s.proposeAuthority), Does: "Returns a proposal to change the authority. The body is {newKeys, logKey, cosignerKey, add, remove, threshold}. GET /log/{vault}/handover proves the authority in force. Requires the admin role, and the server's own token for newKeys.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"newkeys", "logkey", "cosignerkey", "add", "remove", "threshold"}, Status: "200", Gives: plainText,
		},
		{
			Pattern: "POST /witnesses/{vault}/proposals", Handler: answerProposal(s.proposeWitnesses), Does: "Returns a proposal for the change that PUT /witnesses/{vault} makes with the same body. Changes nothing. Requires the admin role.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"policy", "mirrors", "wait_ms"}, Status: "200", Gives: plainText,
		},
		{
			Pattern: "POST /documents/{vault}", Handler: answerJSON(s.postProposal), Does: "Puts the proposal in the body into force. " + aboutReceipt + " Requires the admin role. A proposal that removes a protection or changes the authority must have enough signatures without the server's, or come with the server's own token. Witnesses always require that token.",
			Body: plainText, Use: routes.ReadToEnd, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "POST /keys/{vault}", Handler: answerJSON(s.rotate), Does: "Rotates the signing keys of the log and its cosigner. Returns {vkeys, number, seq, proof, commitProof}, and a warning if receipts wait for witnesses and these have not cosigned. Requires the server's own token. GET /log/{vault}/handover proves the new key to clients that have an old one.",
			Takes: []string{"query after: the number of the authority that is replaced; 412 if another one is in force"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /vaults", Handler: answerJSON(s.listVaults), Does: "Returns {vaults}: name, id, mirror, reads, logBytes and blockBytes of each vault in which the caller has the audit or admin role. A cluster node that has not caught up adds partial: true. elsewhere names the other regions with vaults.",
			Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "POST /checks/{vault}", Handler: s.postCheck, Does: "Verifies this server's files of the vault. The response has one JSON object per line: {begin}, {bytes}, {stamps}, {finding} or {} while it runs, and at the end {done, results} or {error}. The check ends if the client leaves. 503 while another check runs. Requires the admin role.",
			Takes: []string{"query quick: true, to skip the contents of values", "query resume: true, to skip the sealed blocks that an interrupted check has verified", "query ledger: true, to check the files of the vault's read ledger too"}, Status: "200", Gives: anyBytes,
		},
		{
			Pattern: "POST /checks/{vault}/snapshots/{number}", Handler: s.postSnapshotCheck, Does: "Verifies a snapshot, as POST /checks/{vault} does a vault. The last line is {done, snapshot} or {error}.",
			Takes: []string{"query replay: true, to rebuild the state from the first record too"}, Status: "200", Gives: anyBytes,
		},
		{
			Pattern: "POST /backups/{vault}", Handler: s.postBackup, Does: "Returns what a backup lacks of the vault, without signing keys and keyring, for graven backup. The body says what the earlier backup has; without one, everything is sent. Each line {data: N} of the response is followed by N bytes, and the last line is {done} or {error}. It is recorded as a read of the entire vault. Requires the audit role.",
			Body: anyJSON, Use: routes.ReadToEnd, Status: "200", Gives: anyBytes,
		},
	}, append(s.accessRoutes(), s.retentionRoutes()...)...)
}
