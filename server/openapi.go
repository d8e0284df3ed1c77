package server

import (
	"encoding/json"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/server/ledgerpb"
)

// getOpenAPI answers with an OpenAPI 3.1 document of all that the server offers.
func getOpenAPI(w http.ResponseWriter, r *http.Request) { send(w, r, "application/json", openAPI()) }

// object is one of JSON.
type object = map[string]any

// route is what the document says of a route that is not of the typed API. The server checks
// requests against it: see [rules].
type route struct {
	pattern string // as in New
	does    string
	takes   []string // besides the path: where, name, and what it is
	body    object
	use     bodyUse
	fields  []string // of a smallJSON body
	status  string   // of an answer that is no error
	gives   object
	open    bool // to everybody
}

var (
	anyBytes  = object{"*/*": object{}}
	anyJSON   = object{"application/json": object{}}
	plainText = object{"text/plain": object{"schema": object{"type": "string"}}}

	requestID      = "header Idempotency-Key: a request that is repeated with the same id is applied only once"
	keyInQuery     = "query key: the key, if the path has none; unlike a path, a query passes through every proxy unchanged"
	atSeq          = "query seq: read the value as of this record"
	atTime         = "query time: read the value as of this time, such as 2026-11-21T12:00:00Z"
	valueForm      = "query form: plain, the default, or stored for the ciphertext of an encrypted value, which stays readable after a shred"
	valueClass     = "header " + classHeader + ": the retention class of the value; if omitted, the vault's default"
	valueSubject   = "header " + subjectHeader + ": the person whom the value is about; the class must be encrypted"
	uploadClass    = "header " + classHeader + ": the class of the transaction that will take the value; required for an encrypted class"
	edgeKey        = "query vkey: the verifier key that the log must have; for an edge it must agree with the server's list of edges"
	uploadChecksum = "header Upload-Checksum: algorithm and base64 digest of the body"
	tus            = "header Tus-Resumable: 1.0.0"
)

var routes = slices.Concat(adminTable, dataTable)

var dataTable = []route{
	{pattern: "GET /", does: "Redirects to the console, if it is enabled.", status: "302", open: true},
	{pattern: "GET /livez", does: "Liveness check: succeeds while the process is running.", status: "200", gives: plainText, open: true},
	{pattern: "GET /readyz", does: "Readiness check: returns 503 when the server should not receive new requests.", status: "200", gives: plainText, open: true},
	{pattern: "GET /openapi.json", does: "This document.", status: "200", gives: object{"application/json": object{}}, open: true},
	{
		pattern: "GET /values/{vault}/{key...}", does: "Returns the value of a key, or a byte range of it. ETag is the id of the stored value, and Graven-Seq is the record that wrote it. An encrypted value is decrypted, and Graven-Value-Key has its key. An erased value is 410. HEAD is also supported.",
		takes: []string{keyInQuery, atSeq, atTime, valueForm}, status: "200", gives: anyBytes,
	},
	{
		pattern: "PUT /values/{vault}/{key...}", does: "Sets the key to the request body, which may have any size, and stores its Content-Type. Responds when the write is durable.",
		takes: []string{keyInQuery, requestID, valueClass, valueSubject}, body: anyBytes, use: readToEnd, status: "200", gives: inJSON("CommitResponse"),
	},
	{
		pattern: "DELETE /values/{vault}/{key...}", does: "Deletes the key. Its history is kept.",
		takes: []string{keyInQuery, requestID}, status: "200", gives: inJSON("CommitResponse"),
	},
	{pattern: "GET /values/{vault}", does: "The same as GET /values/{vault}/{key}, with the key in the query.", takes: []string{keyInQuery, atSeq, atTime, valueForm}, status: "200", gives: anyBytes},
	{pattern: "PUT /values/{vault}", does: "The same as PUT /values/{vault}/{key}, with the key in the query.", takes: []string{keyInQuery, requestID, valueClass, valueSubject}, body: anyBytes, use: readToEnd, status: "200", gives: inJSON("CommitResponse")},
	{pattern: "DELETE /values/{vault}", does: "The same as DELETE /values/{vault}/{key}, with the key in the query.", takes: []string{keyInQuery, requestID}, status: "200", gives: inJSON("CommitResponse")},
	{pattern: "GET /records/{vault}/{seq}", does: "Returns the op lines of a transaction, one JSON object per line, even if the record holds only their hash.", status: "200", gives: anyBytes},
	{pattern: "GET /records/{vault}/{seq}/{op}", does: "Returns the value of one op of a record. Ops are numbered from 0. HEAD and Range are also supported.", takes: []string{valueForm}, status: "200", gives: anyBytes},
	{pattern: "GET /records/{vault}/{seq}/policy", does: "Returns the policy document that a genesis or policy record names by its hash. Requires the role audit.", status: "200", gives: anyBytes},
	{
		pattern: "GET /reads/{vault}", does: "Returns the caller's own events from the vault's read ledger, newest first: one JSON object per line, with seq, time and event. A line with gap marks a period in which responses may have been sent without being recorded.",
		takes: []string{"query before: return only events older than this record of the read ledger; a response has at most 1,000 events"}, status: "200", gives: anyBytes,
	},
	{
		pattern: "POST /uploads/{vault}", does: "Starts a resumable upload (tus 1.0). Location is the URL of the upload. Its last path segment is the id to put in the upload field of an op.",
		takes: []string{
			tus, "header Upload-Length: size of the value in bytes", "header Upload-Metadata: returned by HEAD", uploadChecksum, uploadClass,
			"header Graven-Upload: request, if the upload is the body of a Commit that a proxy refuses as too large",
		},
		body: object{"application/offset+octet-stream": object{}}, use: piecewise, status: "201",
	},
	{pattern: "OPTIONS /uploads/{vault}", does: "Returns the version and extensions of tus that the server supports.", status: "204", open: true},
	{pattern: "OPTIONS /uploads/{vault}/{id}", does: "The same as OPTIONS /uploads/{vault}.", status: "204", open: true},
	{pattern: "HEAD /uploads/{vault}/{id}", does: "Returns the number of bytes received in Upload-Offset.", takes: []string{tus, uploadClass}, status: "200"},
	{
		pattern: "PATCH /uploads/{vault}/{id}", does: "Sends the bytes that start at Upload-Offset. Returns 409 if that offset is not the number of bytes received.",
		takes: []string{tus, "header Upload-Offset: number of bytes that the server has received", uploadChecksum, uploadClass}, body: object{"application/offset+octet-stream": object{}}, use: piecewise, status: "204",
	},
	{pattern: "DELETE /uploads/{vault}/{id}", does: "Cancels an upload.", takes: []string{tus, uploadClass}, status: "204"},
	{pattern: "GET /log/{vault}/{path...}", does: "Serves the log in the C2SP tlog-tiles layout: checkpoint, tile/… and tile/entries/…. The path handover serves the proof of the log's current key. HEAD is also supported.", status: "200", gives: anyBytes},
	{pattern: "GET /witnesses/{vault}", does: "Returns the vault's witnesses, the status of each, and the quorum that recent checkpoints have reached. Requires the right to manage the vault.", status: "200", gives: anyJSON},
	{pattern: "PUT /witnesses/{vault}", does: "Replaces the vault's witnesses. Requires the server's own token. The body is {policy, mirrors, wait_ms}: a witness policy (C2SP tlog-policy), the names in it that also receive the records, and how long receipts wait for the quorum.", body: anyJSON, use: smallJSON, fields: []string{"policy", "mirrors", "wait_ms"}, status: "200", gives: anyJSON},
	{pattern: "GET /timestamps/{vault}", does: "Returns the vault's time-stamp settings, its newest stamp, when its evidence expires, and the failures of each authority. Requires the right to read or prove some keys.", status: "200", gives: anyJSON},
	{
		pattern: "PUT /timestamps/{vault}", does: "Replaces the time-stamp settings, and returns {seq}. The body is {authorities, everySeconds, maxSkewSeconds, reason}. An authority is {url, roots, policy}, with its root certificates as base64 of DER. An empty list ends stamping. Requires the admin role, and the server's own token for a new URL.",
		body: anyJSON, use: smallJSON, fields: []string{"authorities", "everyseconds", "maxskewseconds", "reason"}, status: "200", gives: anyJSON,
	},
	{pattern: "POST /timestamps/{vault}/stamps", does: "Stamps all records that have no time stamp, and returns {stamps, failures}. Requires the admin role.", status: "200", gives: anyJSON},
	{
		pattern: "POST /timestamps/{vault}/renewals", does: "Renews the evidence of all records. The response has one JSON object per line: {progress} or {} while it runs, and at the end {report}, with {error} if it failed. Repeat the request to resume. Requires the admin role.",
		takes: []string{"query hash: sha512, to hash all values again; if omitted, the earlier tokens are stamped again"}, status: "200", gives: anyBytes,
	},
	{
		pattern: "GET /timestamps/{vault}/evidence/{seq}", does: "Returns the RFC 4998 evidence record, in DER, for a stored value that a transaction wrote. Requires the right to prove the value's key.",
		takes: []string{"query value: the id of the stored value, as in its ETag; required"}, status: "200", gives: anyBytes,
	},
	{pattern: "GET /anchoring/{vault}", does: "Returns where the vault is anchored, its newest anchor, and this server's failures. Requires the right to prove all keys.", status: "200", gives: anyJSON},
	{
		pattern: "PUT /anchoring/{vault}", does: "Replaces the settings of anchors after the log has answered, and returns {seq}. The body is {url, vault, key, everySeconds, reason}, or {off: true, reason} to end anchoring. Requires the admin role, and the server's own token for a new log.",
		body: anyJSON, use: smallJSON, fields: []string{"url", "vault", "key", "everyseconds", "off", "reason"}, status: "200", gives: anyJSON,
	},
	{pattern: "GET /anchoring/{vault}/anchors", does: "Returns {anchors}: up to 1,000 anchors, the oldest first. Requires the right to prove all keys.", takes: []string{"query after: only anchors of a larger checkpoint than this size"}, status: "200", gives: anyJSON},
	{pattern: "POST /anchoring/{vault}/anchors", does: "Anchors the newest checkpoint, and returns {anchor}, which is null if nothing needs one. Requires the admin role.", takes: []string{"query force: true, to anchor although only stamps and anchors are new"}, status: "200", gives: anyJSON},
	{
		pattern: "GET /timeproofs/{vault}", does: "Returns a proof with a time stamp, an anchor or both. Check it with graven verify. It may show whole records, so it requires the right to prove all keys.",
		takes: []string{"query subject: what the proof is about, as for Prove; required", "query stamped: true, to include a time stamp", "query anchored: true, to include an anchor", "query cosigned: true, to include cosignatures"}, status: "200", gives: plainText,
	},
	{
		pattern: "GET /packages/{vault}", does: "Returns an audit package as a tar archive, whose last file is report.txt. After a failure the transfer is broken off. Without prefix and table it has the whole vault. Requires the audit role for the entire vault.",
		takes: []string{
			"query prefix: select the keys that begin with it", "query table: select the SQL table with this exact name; may be repeated",
			"query hold: keep only what the legal holds of this matter cover", "query seq: the newest record that counts",
			"query log: true, to add all records of the log", "query unsigned: true, for a report without a signature, as from a mirror",
		},
		status: "200", gives: object{"application/x-tar": object{}},
	},
	{pattern: "GET /sql/{vault}/proof", does: "Returns the rows of a query with their proof, as the SQL function graven_prove does. Check the result with graven verify.", takes: []string{"query query: SELECT * FROM table, with conditions on its primary key"}, status: "200", gives: plainText},
	{
		pattern: "POST /sql/{vault}", does: "Runs SQL. The body is {sql, args}, with parameters $1, $2 and so on, or a list of such objects that run as one transaction. The response has columns, rows and a tag, or is a list with one result per object.",
		body: anyJSON, use: readToEnd, status: "200", gives: anyJSON,
	},
	{pattern: "POST /sql/{vault}/sessions", does: "Opens an SQL session, which lasts as long as the response. The header Graven-Session has its id, and the body has the server's messages in PostgreSQL's protocol.", status: "200", gives: anyBytes},
	{
		pattern: "POST /sql/{vault}/sessions/{id}", does: "Sends the client's next bytes of PostgreSQL's protocol to its session. The request is safe to repeat.",
		takes: []string{"query offset: the number of bytes that were sent before; required"}, body: anyBytes, use: readToEnd, status: "200", gives: anyJSON,
	},
	{pattern: "GET /sync/{vault}/position", does: "Returns the position of a mirror in this store, in one line. Requires the credential of the mirror's edge or the server's own token.", status: "200", gives: plainText},
	{
		pattern: "POST /sync/{vault}/delta", does: "Applies a delta to a mirror, and creates the mirror if it does not exist. If the body is cut off, the part that was received is kept.",
		takes: []string{
			edgeKey, "query transfer: an id that the client chooses, to send the delta in several requests; each but the last returns 202",
			"query offset: with transfer, the number of bytes sent before this part", "query last: with transfer, marks the last part",
		},
		body: anyBytes, use: piecewise, status: "200", gives: anyJSON,
	},
	{
		pattern: "GET /sync/{vault}/delta", does: "Returns the records and values that a remote mirror lacks, with their proofs. Requires the audit role.",
		takes: []string{"query position: the position of the mirror; if omitted, the mirror is taken to be empty"}, status: "200", gives: anyBytes,
	},
	{pattern: "GET /sync/{vault}/files/{path...}", does: "Returns a log or block file as it is stored, unverified, for use in a repair. A path that ends with a slash lists a folder. Requires the audit role. Range is supported.", status: "200", gives: anyBytes},
	{pattern: "GET /status", does: "Returns the server's problems, if any, and how its process is isolated from those of other tenants (null if it is not isolated).", status: "200", gives: anyJSON},
	{pattern: "GET /cluster/status", does: "Returns the state of the cluster as this node sees it: nodes, groups, and the location of each vault. All /cluster routes require the server's own token.", status: "200", gives: anyJSON},
	{pattern: "POST /cluster/nodes", does: "Adds a node. Returns its id and the list of all nodes, which the new node needs in order to start.", body: anyJSON, use: smallJSON, fields: []string{"name", "address", "api", "region", "bound"}, status: "200", gives: anyJSON},
	{pattern: "PUT /cluster/nodes/{name}", does: "Changes the addresses of a node: address for its peers and, if given, api for clients.", body: anyJSON, use: smallJSON, fields: []string{"name", "address", "api"}, status: "200", gives: anyJSON},
	{pattern: "DELETE /cluster/nodes/{name}", does: "Removes a node permanently.", status: "200", gives: anyJSON},
	{pattern: "PUT /cluster/membership", does: "Makes a membership change that the cluster's authority has signed. After the first one, the three /cluster/nodes routes are refused.", body: anyJSON, use: smallJSON, fields: []string{"statement", "signature"}, status: "200", gives: anyJSON},
	{pattern: "POST /cluster/vaults/{vault}/move", does: "Moves a vault to another group in its region.", takes: []string{"query group: the number of the group"}, status: "200", gives: anyJSON},
	{pattern: "POST /cluster/transfer", does: "Transfers the leadership of every group that this node leads to other nodes.", status: "200", gives: anyJSON},
	{
		pattern: "POST " + healthPath + "Check", does: "The same check as /readyz, in the gRPC health checking protocol.",
		body: inJSON("HealthCheckRequest"), status: "200", gives: inJSON("HealthCheckResponse"), open: true,
	},
}

// inJSON is a body that is a message.
func inJSON(message string) object {
	return object{"application/json": object{"schema": reference(message)}}
}

func reference(message string) object { return object{"$ref": "#/components/schemas/" + message} }

// openAPI makes the document once.
var openAPI = sync.OnceValue(func() []byte {
	file := ledgerpb.File_server_ledgerpb_ledger_proto
	said := ledgerpb.Comments()
	paths, tags := object{}, []object{}
	add := func(method, path string, operation object) {
		if paths[path] == nil {
			paths[path] = object{}
		}
		operation["responses"].(object)["default"] = object{"description": "An error.", "content": object{"application/json": object{"schema": reference("Error")}, "text/plain": object{}}}
		paths[path].(object)[strings.ToLower(method)] = operation
	}
	for _, r := range routes {
		add(r.describe())
	}
	for s := range each(file.Services()) {
		tags = append(tags, object{"name": s.Name(), "description": said[s.FullName()]})
		for m := range each(s.Methods()) {
			operation := object{
				"parameters": described(typedParameters(m)), "operationId": m.Name(), "tags": []any{s.Name()}, "description": said[m.FullName()],
				"requestBody": object{"required": true, "content": inJSON(string(m.Input().Name()))},
				"responses":   object{"200": object{"description": "Done.", "content": inJSON(string(m.Output().Name()))}},
			}
			if m.IsStreamingClient() || m.IsStreamingServer() {
				// OpenAPI has no words for messages one by one.
				operation["x-stream"] = object{"request": m.IsStreamingClient(), "answer": m.IsStreamingServer()}
				operation["requestBody"] = object{"required": true, "content": object{"application/connect+json": object{}}}
				operation["responses"] = object{"200": object{"description": "A stream: use a gRPC, gRPC-Web or Connect client.", "content": object{"application/connect+json": object{}}}}
			}
			add("POST", procedure(m), operation)
		}
	}
	text := object{"type": "string"}
	schemas := object{"Error": object{"type": "object", "required": []string{"code", "message"}, "properties": object{"code": text, "message": text, "reason": text, "erased": reference("Erased")}}}
	for m := range each(file.Messages()) {
		schemas[string(m.Name())] = messageSchema(m, said)
	}
	b, err := json.Marshal(object{
		"openapi": "3.1.0",
		"info":    object{"title": "Graven", "version": "v1", "description": said[file.FullName()] + "\n\nMethods that change nothing also accept GET, as defined by the Connect protocol. The server also offers gRPC reflection.\n\n" + aboutRequests},
		"tags":    tags, "paths": paths,
		"security": []any{object{"token": []any{}}, object{"certificate": []any{}}},
		"components": object{"schemas": schemas, "securitySchemes": object{
			"token":       object{"type": "http", "scheme": "bearer", "description": "The server's own token, the access token of a grant, or a token from the identity provider."},
			"certificate": object{"type": "mutualTLS"},
		}},
	})
	if err != nil {
		panic(err) // there is nothing in it that JSON lacks
	}
	return b
})

// describe is a route as the document has it.
func (r route) describe() (method, path string, operation object) {
	method, path, _ = strings.Cut(strings.ReplaceAll(r.pattern, "...", ""), " ")
	answer := object{"description": "Done."}
	if r.gives != nil {
		answer["content"] = r.gives
	}
	operation = object{"description": r.does, "responses": object{r.status: answer}}
	if r.body != nil {
		operation["requestBody"] = object{"required": r.status != "201", "content": r.body}
	}
	if r.open {
		operation["security"] = []any{}
	}
	parameters := []any{}
	for _, name := range regexp.MustCompile(`\{(\w+)`).FindAllStringSubmatch(path, -1) {
		parameters = append(parameters, object{"in": "path", "name": name[1], "required": true, "schema": object{"type": "string"}})
	}
	operation["parameters"] = append(parameters, described(r.parameters())...)
	return method, path, operation
}

// messageSchema is how protojson writes and reads a message. It leaves out what is zero, so no
// field is required.
func messageSchema(m protoreflect.MessageDescriptor, said map[protoreflect.FullName]string) object {
	properties, rules := object{}, []object{}
	for f := range each(m.Fields()) {
		schema := fieldSchema(f)
		if f.IsList() {
			schema = object{"type": "array", "items": schema}
		}
		if text := said[f.FullName()]; text != "" {
			schema["description"] = text
		}
		properties[f.JSONName()] = schema
	}
	for o := range each(m.Oneofs()) { // one of them or none
		var some []object
		for f := range each(o.Fields()) {
			some = append(some, object{"required": []string{f.JSONName()}})
		}
		rules = append(rules, object{"oneOf": append(some, object{"not": object{"anyOf": some}})})
	}
	schema := object{"type": "object", "properties": properties}
	if len(rules) > 0 {
		schema["allOf"] = rules
	}
	if text := said[m.FullName()]; text != "" {
		schema["description"] = text
	}
	return schema
}

func fieldSchema(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.Uint32Kind:
		return object{"type": "integer", "minimum": 0, "maximum": uint32(1<<32 - 1)}
	case protoreflect.Uint64Kind: // written as a string, since many readers of JSON round large numbers
		return object{"type": []string{"string", "integer"}, "format": "uint64", "pattern": "^[0-9]+$", "minimum": 0}
	case protoreflect.BytesKind:
		return object{"type": "string", "contentEncoding": "base64"}
	case protoreflect.EnumKind:
		var names []protoreflect.Name
		for v := range each(f.Enum().Values()) {
			names = append(names, v.Name())
		}
		return object{"type": "string", "enum": names}
	case protoreflect.MessageKind:
		if f.Message().FullName() == "google.protobuf.Timestamp" {
			return object{"type": "string", "format": "date-time"}
		}
		return reference(string(f.Message().Name()))
	}
	return object{"type": "string"}
}

// list is one of descriptors.
type list[D any] interface {
	Len() int
	Get(int) D
}

func each[D any](l list[D]) iter.Seq[D] {
	return func(yield func(D) bool) {
		for i := range l.Len() {
			if !yield(l.Get(i)) {
				return
			}
		}
	}
}
