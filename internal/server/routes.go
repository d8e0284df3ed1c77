package server

import (
	"net/http"
	"slices"
	"sync"

	"graven/internal/format/record"
	"graven/internal/server/routes"
)

// object is one of JSON.
type object = map[string]any

var (
	anyBytes  = object{"*/*": object{}}
	anyJSON   = object{"application/json": object{}}
	plainText = object{"text/plain": object{"schema": object{"type": "string"}}}

	onceID         = "header Idempotency-Key: a request that writes is refused with 412 if one with the same id has been committed"
	requestID      = "header Idempotency-Key: a request that is repeated with the same id is applied only once"
	keyInQuery     = "query key: the key, if the path has none; unlike a path, a query passes through every proxy unchanged"
	atSeq          = "query seq: read the value as of this record"
	atTime         = "query time: read the value as of this time, such as 2026-11-21T12:00:00Z"
	valueForm      = "query form: plain, the default, or stored for the ciphertext of an encrypted value, which stays readable after a shred"
	valueClass     = "header " + routes.ClassHeader + ": the retention class of the value; if omitted, that of the key's binding, or else the vault's default"
	valueSubject   = "header " + routes.SubjectHeader + ": the person whom the value is about; the class must be encrypted"
	writeReason    = "header " + routes.ReasonHeader + ": why the key is written, in up to 4,096 bytes of UTF-8"
	claimedActor   = "header " + routes.ClaimedActorHeader + ": the person for whom the caller says it acts, in up to 256 bytes of UTF-8"
	reasonClass    = "header " + routes.ClassHeader + ": the retention class of the reason and the claimed actor; ignored without them"
	reasonSubject  = "header " + routes.SubjectHeader + ": the person whom the reason and the claimed actor are about; ignored without them"
	uploadClass    = "header " + routes.ClassHeader + ": the class of the transaction that will take the value; required for an encrypted class that no binding gives"
	edgeKey        = "query vkey: the verifier key that the log must have; for an edge it must agree with the server's list of edges"
	uploadChecksum = "header Upload-Checksum: algorithm and base64 digest of the body"
	tus            = "header Tus-Resumable: 1.0.0"
)

// getOpenAPI answers with an OpenAPI 3.1 document of all that the server offers.
func (s *Server) getOpenAPI(w http.ResponseWriter, r *http.Request) {
	send(w, r, "application/json", s.openAPI())
}

// offerRoutes registers the plain routes. Those of the typed API are in ledger.proto.
func (s *Server) offerRoutes() {
	table := slices.Concat(s.adminRoutes(), s.dataRoutes(), s.eventRoutes())
	s.openAPI = sync.OnceValue(func() []byte { return routes.OpenAPI(table) })
	for _, route := range table {
		rules := route.Rules()
		switch {
		case route.Pattern == "GET /" && s.opts.Console != nil:
			redirect := s.checked(rules, http.HandlerFunc(toConsole))
			s.mux.Handle("GET /{$}", redirect)
			s.mux.Handle("/console", redirect) // the mux would redirect to an absolute path
			s.mux.Handle("/console/", s.opts.Console)
		case route.Handler == nil:
		case route.Open:
			s.mux.Handle(route.Pattern, s.checked(rules, route.Handler))
		case route.Shipped:
			s.mux.Handle(route.Pattern, s.counted(route.Pattern, s.forShippers(s.admit(s.checked(rules, route.Handler)))))
		default:
			s.mux.Handle(route.Pattern, s.counted(route.Pattern, s.admit(s.checked(rules, route.Handler))))
		}
		if route.Pattern == routes.SQL {
			s.sqlWrites = rules.ForSQLWrite()
		}
	}
}

// dataRoutes are all plain routes but those of [Server.adminRoutes] and [Server.eventRoutes].
func (s *Server) dataRoutes() []routes.Route {
	return []routes.Route{
		{Pattern: "GET /", Does: "Redirects to the console, if it is enabled.", Status: "302", Open: true},
		{Pattern: "GET /livez", Handler: func(w http.ResponseWriter, r *http.Request) { send(w, r, plainUTF8, []byte("ok\n")) }, Does: "Liveness check: succeeds while the process is running.", Status: "200", Gives: plainText, Open: true},
		{Pattern: "GET /readyz", Handler: s.readyz, Does: "Readiness check: returns 503 when the server should not receive new requests.", Status: "200", Gives: plainText, Open: true},
		{Pattern: "GET /openapi.json", Handler: s.getOpenAPI, Does: "This document.", Status: "200", Gives: object{"application/json": object{}}, Open: true},
		{
			Pattern: "GET /values/{vault}/{key...}", Handler: s.getValue, Does: "Returns the value of a key, or a byte range of it. ETag is the id of the stored value, and Graven-Seq is the record that wrote it. An encrypted value is decrypted, and Graven-Value-Key has its key. An erased value is 410. HEAD is also supported.",
			Takes: []string{keyInQuery, atSeq, atTime, valueForm}, Status: "200", Gives: anyBytes,
		},
		{
			Pattern: "PUT /values/{vault}/{key...}", Handler: s.putValue, Does: "Sets the key to the request body, which may have any size, and stores its Content-Type. Responds when the write is durable.",
			Takes: []string{keyInQuery, requestID, valueClass, valueSubject, writeReason, claimedActor}, Body: anyBytes, Use: routes.ReadToEnd, Status: "200", Gives: routes.InJSON("CommitResponse"),
		},
		{
			Pattern: "DELETE /values/{vault}/{key...}", Handler: s.deleteValue, Does: "Deletes the key. Its history is kept.",
			Takes: []string{keyInQuery, requestID, writeReason, claimedActor, reasonClass, reasonSubject}, Status: "200", Gives: routes.InJSON("CommitResponse"),
		},
		{Pattern: "GET /values/{vault}", Handler: s.getValue, Does: "The same as GET /values/{vault}/{key}, with the key in the query.", Takes: []string{keyInQuery, atSeq, atTime, valueForm}, Status: "200", Gives: anyBytes},
		{Pattern: "PUT /values/{vault}", Handler: s.putValue, Does: "The same as PUT /values/{vault}/{key}, with the key in the query.", Takes: []string{keyInQuery, requestID, valueClass, valueSubject, writeReason, claimedActor}, Body: anyBytes, Use: routes.ReadToEnd, Status: "200", Gives: routes.InJSON("CommitResponse")},
		{Pattern: "DELETE /values/{vault}", Handler: s.deleteValue, Does: "The same as DELETE /values/{vault}/{key}, with the key in the query.", Takes: []string{keyInQuery, requestID, writeReason, claimedActor, reasonClass, reasonSubject}, Status: "200", Gives: routes.InJSON("CommitResponse")},
		{Pattern: "GET /records/{vault}/{seq}", Handler: s.getOps, Does: "Returns the op lines of a transaction, one JSON object per line, even if the record holds only their hash.", Status: "200", Gives: anyBytes},
		{Pattern: "GET /records/{vault}/{seq}/{op}", Handler: s.getOp, Does: "Returns the value of one op of a record. Ops are numbered from 0. HEAD and Range are also supported.", Takes: []string{valueForm}, Status: "200", Gives: anyBytes},
		{Pattern: "GET /records/{vault}/{seq}/reason", Handler: s.getAuthorship(record.TypeReason), Does: "Returns the reason of a transaction, or 404 if it has none. Requires the right to read all that the transaction writes.", Takes: []string{valueForm}, Status: "200", Gives: anyBytes},
		{Pattern: "GET /records/{vault}/{seq}/claimed-actor", Handler: s.getAuthorship(record.TypeClaimedActor), Does: "Returns the person for whom the actor of a transaction claims to act, or 404 if it names none. Requires the same rights as the reason.", Takes: []string{valueForm}, Status: "200", Gives: anyBytes},
		{Pattern: "GET /records/{vault}/{seq}/policy", Handler: s.getPolicy, Does: "Returns the policy document that a genesis or policy record names by its hash. Requires the role audit.", Status: "200", Gives: anyBytes},
		{
			Pattern: "GET /reads/{vault}", Handler: s.getReads, Does: "Returns the caller's own events from the vault's read ledger, newest first: one JSON object per line, with seq, time and event. A line with gap marks a period in which responses may have been sent without being recorded.",
			Takes: []string{"query before: return only events older than this record of the read ledger; a response has at most 1,000 events"}, Status: "200", Gives: anyBytes,
		},
		{
			Pattern: "POST /uploads/{vault}", Handler: s.uploads.CreateUpload, Does: "Starts a resumable upload (tus 1.0). Location is the URL of the upload. Its last path segment is the id to put in the upload field of an op.",
			Takes: []string{
				tus, "header Upload-Length: size of the value in bytes", "header Upload-Metadata: returned by HEAD", uploadChecksum, uploadClass,
				"header Graven-Upload: request, if the upload is the body of a Commit that a proxy refuses as too large",
			},
			Body: object{"application/offset+octet-stream": object{}}, Use: routes.Piecewise, Status: "201",
		},
		{Pattern: "OPTIONS /uploads/{vault}", Handler: s.uploads.OptionsUpload, Does: "Returns the version and extensions of tus that the server supports.", Status: "204", Open: true},
		{Pattern: "OPTIONS /uploads/{vault}/{id}", Handler: s.uploads.OptionsUpload, Does: "The same as OPTIONS /uploads/{vault}.", Status: "204", Open: true},
		{Pattern: "HEAD /uploads/{vault}/{id}", Handler: s.uploads.HeadUpload, Does: "Returns the number of bytes received in Upload-Offset.", Takes: []string{tus, uploadClass}, Status: "200"},
		{
			Pattern: "PATCH /uploads/{vault}/{id}", Handler: s.uploads.PatchUpload, Does: "Sends the bytes that start at Upload-Offset. Returns 409 if that offset is not the number of bytes received.",
			Takes: []string{tus, "header Upload-Offset: number of bytes that the server has received", uploadChecksum, uploadClass}, Body: object{"application/offset+octet-stream": object{}}, Use: routes.Piecewise, Status: "204",
		},
		{Pattern: "DELETE /uploads/{vault}/{id}", Handler: s.uploads.DeleteUpload, Does: "Cancels an upload.", Takes: []string{tus, uploadClass}, Status: "204"},
		{Pattern: "GET /log/{vault}/{path...}", Handler: s.getLog, Does: "Serves the log in the C2SP tlog-tiles layout: checkpoint, tile/… and tile/entries/…. The path handover serves the proof of the log's current key. HEAD is also supported.", Status: "200", Gives: anyBytes},
		{Pattern: "GET /witnesses/{vault}", Handler: s.witnesses, Does: "Returns the vault's witnesses, the status of each, and the quorum that recent checkpoints have reached. Requires the right to manage the vault.", Status: "200", Gives: anyJSON},
		{Pattern: "PUT /witnesses/{vault}", Handler: s.witnesses, Does: "Replaces the vault's witnesses. Requires the server's own token. The body is {policy, mirrors, wait_ms}: a witness policy (C2SP tlog-policy), the names in it that also receive the records, and how long receipts wait for the quorum.", Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"policy", "mirrors", "wait_ms"}, Status: "200", Gives: anyJSON},
		{Pattern: "GET /timestamps/{vault}", Handler: answerJSON(s.getTimestamps), Does: "Returns the vault's time-stamp settings, its newest stamp, when its evidence expires, and the failures of each authority. Requires the right to read or prove some keys.", Status: "200", Gives: anyJSON},
		{
			Pattern: "PUT /timestamps/{vault}", Handler: answerJSON(s.putTimestamps), Does: "Replaces the time-stamp settings, and returns {seq}. The body is {authorities, everySeconds, maxSkewSeconds, reason}. An authority is {url, roots, policy}, with its root certificates as base64 of DER. An empty list ends stamping. Requires the admin role, and the server's own token for a new URL.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"authorities", "everyseconds", "maxskewseconds", "reason"}, Status: "200", Gives: anyJSON,
		},
		{Pattern: "POST /timestamps/{vault}/stamps", Handler: answerJSON(s.postStamp), Does: "Stamps all records that have no time stamp, and returns {stamps, failures}. Requires the admin role.", Status: "200", Gives: anyJSON},
		{
			Pattern: "POST /timestamps/{vault}/renewals", Handler: s.postRenewal, Does: "Renews the evidence of all records. The response has one JSON object per line: {progress} or {} while it runs, and at the end {report}, with {error} if it failed. Repeat the request to resume. Requires the admin role.",
			Takes: []string{"query hash: sha512, to hash all values again; if omitted, the earlier tokens are stamped again"}, Status: "200", Gives: anyBytes,
		},
		{
			Pattern: "GET /timestamps/{vault}/evidence/{seq}", Handler: s.getEvidence, Does: "Returns the RFC 4998 evidence record, in DER, for a stored value that a transaction wrote. Requires the right to prove the value's key.",
			Takes: []string{"query value: the id of the stored value, as in its ETag; required"}, Status: "200", Gives: anyBytes,
		},
		{Pattern: "GET /anchoring/{vault}", Handler: answerJSON(s.getAnchoring), Does: "Returns where the vault is anchored, its newest anchor, and this server's failures. Requires the right to prove all keys.", Status: "200", Gives: anyJSON},
		{
			Pattern: "PUT /anchoring/{vault}", Handler: answerJSON(s.putAnchoring), Does: "Replaces the settings of anchors after the log has answered, and returns {seq}. The body is {url, vault, key, everySeconds, reason}, or {off: true, reason} to end anchoring. Requires the admin role, and the server's own token for a new log.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"url", "vault", "key", "everyseconds", "off", "reason"}, Status: "200", Gives: anyJSON,
		},
		{Pattern: "GET /anchoring/{vault}/anchors", Handler: answerJSON(s.getAnchors), Does: "Returns {anchors}: up to 1,000 anchors, the oldest first. Requires the right to prove all keys.", Takes: []string{"query after: only anchors of a larger checkpoint than this size"}, Status: "200", Gives: anyJSON},
		{Pattern: "POST /anchoring/{vault}/anchors", Handler: answerJSON(s.postAnchor), Does: "Anchors the newest checkpoint, and returns {anchor}, which is null if nothing needs one. Requires the admin role.", Takes: []string{"query force: true, to anchor although only stamps and anchors are new"}, Status: "200", Gives: anyJSON},
		{
			Pattern: "GET /timeproofs/{vault}", Handler: s.getTimeProof, Does: "Returns a proof with a time stamp, an anchor or both, which graven verify checks. It may show whole records, so it requires the right to prove all keys.",
			Takes: []string{"query subject: what the proof is about, as for Prove; required", "query stamped: true, to include a time stamp", "query anchored: true, to include an anchor", "query cosigned: true, to include cosignatures"}, Status: "200", Gives: plainText,
		},
		{
			Pattern: "GET /packages/{vault}", Handler: s.getPackage, Does: "Returns an audit package as a tar archive, whose last file is report.txt. After a failure the transfer is broken off. Without prefix and table it has the whole vault. Requires the audit role for the entire vault.",
			Takes: []string{
				"query prefix: select the keys that begin with it", "query table: select the SQL table with this exact name; may be repeated",
				"query hold: keep only what the legal holds of this matter cover", "query seq: the newest record that counts",
				"query events: a search as JSON, {stream, from, before, where, text}; select the batches that it reads, and add its result",
				"query log: true, to add all records of the log", "query unsigned: true, for a report without a signature, as from a mirror",
				"query from: keep only what was written at this RFC 3339 time or later", "query before: keep only what was written before this time",
				"query own-dates: true, to keep also the files whose own date is within those times",
				"query zip: true, for a zip archive",
				"query folder: put all files into a top folder of this name, which has up to 100 ASCII letters, digits, dots, hyphens and underscores",
				"query partial: true, to export a person who also has data that was stored without a data subject",
				"header " + routes.SubjectHeader + ": keep only the values of this person", "query pseudonym: the same, by the subject's pseudonym",
			},
			Status: "200", Gives: object{"application/x-tar": object{}, "application/zip": object{}},
		},
		{
			Pattern: "GET /versions/{vault}", Handler: answerJSON(s.searchVersions), Does: "Searches keys by name, actor and time, and returns {seq, prefix64, versions, cursor} without a proof. Versions are in the order of keys, the newest first. While there is a cursor, repeat the request with it and with seq, even after an empty page. A grant for a prefix searches its own keys, and learns no actors.",
			Takes: []string{
				"query name: words that the key must all contain, in any case", "query actor: text that the actor must contain, in any case",
				"query from: only what was written at this RFC 3339 time or later", "query before: only what was written before this time",
				"query prefix: only keys that begin with it", "query key: only this key", "query seq: the newest record that counts",
				"query deleted: true, to include deleted keys", "query history: true, to include deleted keys and earlier versions",
				"query unaccent: true, to ignore accents in name and actor", "query start: only this key and later ones",
				"query patterns: true, to allow quoted phrases and the wildcards * and ? in name, and to treat all forms of an apostrophe, a quotation mark, a dash or a space as one",
				"query status: any, to add the present status of each version; or erased, held, locked or expired, to select by it too",
				"query matter: with status=held, only what the holds of this matter keep",
				"query erasedFrom: with status=erased, only what was erased at this time or later",
				"query endsBefore: with status=locked, only what has a retention that ends before this time",
				"query limit: versions in a page; at most 1,000, which is the default", "query cursor: from the previous response",
			},
			Status: "200", Gives: anyJSON,
		},
		{Pattern: "GET /sql/{vault}/proof", Handler: s.getRows, Does: "Returns the rows of a query with their proof, as the SQL function graven_prove does. The result is what graven verify checks.", Takes: []string{"query query: SELECT * FROM table, with conditions on its primary key"}, Status: "200", Gives: plainText},
		{
			Pattern: "POST /sql/{vault}", Handler: readingAsStated(s.postSQL), Does: "Runs SQL. The body is {sql, args}, with parameters $1, $2 and so on, or a list of such objects that run as one transaction. The response has columns, rows and a tag, or is a list with one result per object.",
			Takes: []string{onceID}, Body: anyJSON, Use: routes.ReadToEnd, Status: "200", Gives: anyJSON,
		},
		{Pattern: "POST /sql/{vault}/sessions", Handler: s.openSQLSession, Does: "Opens an SQL session, which lasts as long as the response. The header Graven-Session has its id, and the body has the server's messages in PostgreSQL's protocol.", Status: "200", Gives: anyBytes},
		{
			Pattern: "POST /sql/{vault}/sessions/{id}", Handler: answerJSON(s.feedSQLSession), Does: "Sends the client's next bytes of PostgreSQL's protocol to its session. The request is safe to repeat.",
			Takes: []string{"query offset: the number of bytes that were sent before; required"}, Body: anyBytes, Use: routes.ReadToEnd, Status: "200", Gives: anyJSON,
		},
		{Pattern: "GET /sync/{vault}/position", Handler: s.getPosition, Does: "Returns the position of a mirror in this store, in one line. Requires the credential of the mirror's edge or the server's own token.", Status: "200", Gives: plainText},
		{
			Pattern: "POST /sync/{vault}/delta", Handler: s.postDelta, Does: "Applies a delta to a mirror, and creates the mirror if it does not exist. If the body is cut off, the part that was received is kept.",
			Takes: []string{
				edgeKey, "query transfer: an id that the client chooses, to send the delta in several requests; each but the last returns 202",
				"query offset: with transfer, the number of bytes sent before this part", "query last: with transfer, marks the last part",
			},
			Body: anyBytes, Use: routes.Piecewise, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /sync/{vault}/delta", Handler: s.getDelta, Does: "Returns the records and values that a remote mirror lacks, with their proofs. Requires the audit role.",
			Takes: []string{"query position: the position of the mirror; if omitted, the mirror is taken to be empty"}, Status: "200", Gives: anyBytes,
		},
		{Pattern: "GET /sync/{vault}/files/{path...}", Handler: s.getFile, Does: "Returns a log or block file as it is stored, unverified, for use in a repair. A path that ends with a slash lists a folder. Requires the audit role. Range is supported.", Status: "200", Gives: anyBytes},
		{Pattern: "GET /status", Handler: s.getStatus, Does: "Returns the server's problems, if any, and how its process is isolated from those of other tenants (null if it is not isolated).", Status: "200", Gives: anyJSON},
		{Pattern: "GET /cluster/status", Handler: s.manage, Does: "Returns the state of the cluster as this node sees it: nodes, groups, and the location of each vault. All /cluster routes require the server's own token.", Status: "200", Gives: anyJSON},
		{Pattern: "POST /cluster/nodes", Handler: s.manage, Does: "Adds a node. Returns its id and the list of all nodes, which the new node needs in order to start.", Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"name", "address", "api", "region", "bound"}, Status: "200", Gives: anyJSON},
		{Pattern: "PUT /cluster/nodes/{name}", Handler: s.manage, Does: "Changes the addresses of a node: address for its peers and, if given, api for clients.", Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"name", "address", "api"}, Status: "200", Gives: anyJSON},
		{Pattern: "DELETE /cluster/nodes/{name}", Handler: s.manage, Does: "Removes a node permanently.", Status: "200", Gives: anyJSON},
		{Pattern: "PUT /cluster/membership", Handler: s.manage, Does: "Makes a membership change that the cluster's authority has signed. After the first one, the three /cluster/nodes routes are refused.", Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"statement", "signature"}, Status: "200", Gives: anyJSON},
		{Pattern: "POST /cluster/vaults/{vault}/move", Handler: s.manage, Does: "Moves a vault to another group in its region.", Takes: []string{"query group: the number of the group"}, Status: "200", Gives: anyJSON},
		{Pattern: "POST /cluster/transfer", Handler: s.manage, Does: "Transfers the leadership of every group that this node leads to other nodes.", Status: "200", Gives: anyJSON},
		{
			Pattern: "POST " + healthPath + "Check", Does: "The same check as /readyz, in the gRPC health checking protocol.",
			Body: routes.InJSON("HealthCheckRequest"), Status: "200", Gives: routes.InJSON("HealthCheckResponse"), Open: true,
		},
	}
}
