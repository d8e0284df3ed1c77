package server

import (
	"encoding/json"
	"iter"
	"net/http"
	"regexp"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/server/ledgerpb"
)

// getOpenAPI answers with an OpenAPI 3.1 document of all that the server offers.
func getOpenAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openAPI()) // who has gone reads nothing
}

// object is one of JSON.
type object = map[string]any

// route is what the document says of a route that is not of the typed API.
type route struct {
	pattern string // as in New
	does    string
	takes   []string // besides the path: where, name, and what it is
	body    object
	status  string // of an answer that is no error
	gives   object
	open    bool // to everybody
}

var (
	anyBytes  = object{"*/*": object{}}
	anyJSON   = object{"application/json": object{}}
	plainText = object{"text/plain": object{"schema": object{"type": "string"}}}

	ifMatch     = "header If-Match: write only if the key has a value (*), or the one with this ETag; else 412"
	ifNoneMatch = "header If-None-Match: *: write only if the key has no value; else 412"
	requestID   = "header Idempotency-Key: the same request with the same id happens once"
	tus         = "header Tus-Resumable: 1.0.0"
)

var routes = []route{
	{pattern: "GET /", does: "Leads to the console, if there is one.", status: "302", open: true},
	{pattern: "GET /livez", does: "Answers as long as the process does.", status: "200", gives: plainText, open: true},
	{pattern: "GET /readyz", does: "503 when no new requests should come.", status: "200", gives: plainText, open: true},
	{pattern: "GET /openapi.json", does: "This document.", status: "200", gives: object{"application/json": object{}}, open: true},
	{
		pattern: "GET /values/{vault}/{key...}", does: "The value of a key, whole or a range of it. Its ETag is its id, Graven-Seq the record that wrote it. HEAD works too.",
		takes: []string{"query seq: as it was right after this record", "query time: as it was at this time, such as 2026-11-21T12:00:00Z", "header Range: such as bytes=0-99"}, status: "200", gives: anyBytes,
	},
	{
		pattern: "PUT /values/{vault}/{key...}", does: "Sets the key to the body, of any size, and keeps its Content-Type. Answers when it is durable.",
		takes: []string{ifMatch, ifNoneMatch, requestID}, body: anyBytes, status: "200", gives: inJSON("CommitResponse"),
	},
	{
		pattern: "DELETE /values/{vault}/{key...}", does: "Ends the life of the key. Its history stays.",
		takes: []string{ifMatch, requestID}, status: "200", gives: inJSON("CommitResponse"),
	},
	{pattern: "GET /records/{vault}/{seq}", does: "The op lines of a transaction, one JSON object a line, also where its record has only their hash.", status: "200", gives: anyBytes},
	{pattern: "GET /records/{vault}/{seq}/{op}", does: "The value of an op, the first is 0, of a record. HEAD and Range work too.", status: "200", gives: anyBytes},
	{
		pattern: "GET /reads/{vault}", does: "What the read ledger of the vault has of the caller himself, the newest first: one JSON object a line, with seq, time and event. Those with gap are times in which answers may have left without a record.",
		takes: []string{"query before: only what is older than this record of the read ledger; an answer has at most 1,000 events"}, status: "200", gives: anyBytes,
	},
	{
		pattern: "POST /uploads/{vault}", does: "Begins an upload that can go on after the line was cut, as tus 1.0 has it. Location says where; its last part is the id for the field upload of an op.",
		takes: []string{tus, "header Upload-Length: bytes of the value"}, status: "201",
	},
	{pattern: "HEAD /uploads/{vault}/{id}", does: "Upload-Offset says how many bytes have arrived.", takes: []string{tus}, status: "200"},
	{
		pattern: "PATCH /uploads/{vault}/{id}", does: "Sends the bytes from Upload-Offset on. 409 if that is not how many have arrived.",
		takes: []string{tus, "header Upload-Offset: bytes that have arrived"}, body: object{"application/offset+octet-stream": object{}}, status: "204",
	},
	{pattern: "DELETE /uploads/{vault}/{id}", does: "Ends an upload.", takes: []string{tus}, status: "204"},
	{pattern: "GET /log/{vault}/{path...}", does: "The log as C2SP tlog-tiles has it: checkpoint, tile/…, tile/entries/…; and handover, the proof of the key that it has now. HEAD works too.", status: "200", gives: anyBytes},
	{pattern: "POST /keys/{vault}", does: "Gives the log and its cosigner new keys, and answers with the verifier keys; for the server's own token. GET /log/{vault}/handover proves the new one to those who have an old one.", status: "200", gives: anyJSON},
	{pattern: "GET /witnesses/{vault}", does: "The vault's witnesses, how each answers, and which quorum the last checkpoints have reached; for who manages it.", status: "200", gives: anyJSON},
	{pattern: "PUT /witnesses/{vault}", does: "Puts other witnesses into force; for the server's own token. The body is {policy, mirrors, wait_ms}: a C2SP tlog-policy, the names in it that get the records, and how long receipts wait for the quorum.", body: anyJSON, status: "200", gives: anyJSON},
	{pattern: "GET /sql/{vault}/proof", does: "The rows of a query with their proof, as the SQL function graven_prove gives them: what graven verify takes.", takes: []string{"query query: SELECT * FROM table, with conditions on its primary key"}, status: "200", gives: plainText},
	{
		pattern: "POST /sql/{vault}", does: "Runs SQL. The body is {sql, args} with parameters $1 and so on, or a list of such, which are one transaction. The answer has columns, rows and a tag, or is a list of as many.",
		body: anyJSON, status: "200", gives: anyJSON,
	},
	{pattern: "GET /sync/{vault}/position", does: "What a mirror in this store has, in one line: for its edge, and for the server's own token.", status: "200", gives: plainText},
	{
		pattern: "POST /sync/{vault}/delta", does: "Applies a delta to that mirror, and makes it if it is missing. What has come of a body that breaks off is kept.",
		takes: []string{"query vkey: the verifier key that the log must have; that of an edge stands in the server's list"}, body: anyBytes, status: "200", gives: anyJSON,
	},
	{
		pattern: "GET /sync/{vault}/delta", does: "The records and values that a mirror elsewhere lacks, with their proofs: for the role audit.",
		takes: []string{"query position: what the mirror has; without it, nothing"}, status: "200", gives: anyBytes,
	},
	{pattern: "GET /sync/{vault}/files/{path...}", does: "A file of log or blocks as it lies here, not verified, for a repair; with a slash at the end the names in a folder. For the role audit. Range works.", status: "200", gives: anyBytes},
	{pattern: "GET /status", does: "What is wrong with the server, if anything, and how its process is kept apart from those of other tenants; null: not at all.", status: "200", gives: anyJSON},
	{pattern: "GET /cluster/status", does: "How the cluster is, as this node sees it: nodes, groups, and where each vault is. This and what follows is for the server's own token.", status: "200", gives: anyJSON},
	{pattern: "POST /cluster/nodes", does: "Lets a new node in. Answers with its number, and all nodes, which it must be told.", body: anyJSON, status: "200", gives: anyJSON},
	{pattern: "PUT /cluster/nodes/{name}", does: "Says where a node is reached from now on: address by its peers, and api by clients if it is there.", body: anyJSON, status: "200", gives: anyJSON},
	{pattern: "DELETE /cluster/nodes/{name}", does: "Takes a node out for good.", status: "200", gives: anyJSON},
	{pattern: "POST /cluster/vaults/{vault}/move", does: "Lets another group of its region carry a vault: ?group=NUMBER.", status: "200", gives: anyJSON},
	{pattern: "POST /cluster/transfer", does: "Lets this node give away all that it leads.", status: "200", gives: anyJSON},
	{
		pattern: "POST " + healthPath + "Check", does: "The same as /readyz, as the gRPC health checking protocol has it.",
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
		operation["responses"].(object)["default"] = object{"description": "What was wrong.", "content": object{"application/json": object{"schema": reference("Error")}, "text/plain": object{}}}
		paths[path].(object)[strings.ToLower(method)] = operation
	}
	for _, r := range routes {
		add(r.describe())
	}
	for s := range each(file.Services()) {
		tags = append(tags, object{"name": s.Name(), "description": said[s.FullName()]})
		for m := range each(s.Methods()) {
			operation := object{
				"operationId": m.Name(), "tags": []any{s.Name()}, "description": said[m.FullName()],
				"requestBody": object{"required": true, "content": inJSON(string(m.Input().Name()))},
				"responses":   object{"200": object{"description": "Done.", "content": inJSON(string(m.Output().Name()))}},
			}
			if m.IsStreamingClient() || m.IsStreamingServer() {
				// OpenAPI has no words for messages one by one.
				operation["x-stream"] = object{"request": m.IsStreamingClient(), "answer": m.IsStreamingServer()}
				operation["requestBody"] = object{"required": true, "content": object{"application/connect+json": object{}}}
				operation["responses"] = object{"200": object{"description": "A stream: use a client of gRPC, gRPC-Web or Connect.", "content": object{"application/connect+json": object{}}}}
			}
			add("POST", "/"+string(s.FullName())+"/"+string(m.Name()), operation)
		}
	}
	text := object{"type": "string"}
	schemas := object{"Error": object{"type": "object", "required": []string{"code", "message"}, "properties": object{"code": text, "message": text}}}
	for m := range each(file.Messages()) {
		schemas[string(m.Name())] = messageSchema(m, said)
	}
	b, err := json.Marshal(object{
		"openapi": "3.1.0",
		"info":    object{"title": "Graven", "version": "v1", "description": said[file.FullName()] + "\n\nMethods that change nothing also answer GET, as the Connect protocol has it."},
		"tags":    tags, "paths": paths,
		"security": []any{object{"token": []any{}}, object{"certificate": []any{}}},
		"components": object{"schemas": schemas, "securitySchemes": object{
			"token":       object{"type": "http", "scheme": "bearer", "description": "A token of the server, of a grant, or of the identity provider."},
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
		operation["requestBody"] = object{"required": true, "content": r.body}
	}
	if r.open {
		operation["security"] = []any{}
	}
	parameters := []any{}
	for _, name := range regexp.MustCompile(`\{(\w+)`).FindAllStringSubmatch(path, -1) {
		parameters = append(parameters, object{"in": "path", "name": name[1], "required": true, "schema": object{"type": "string"}})
	}
	for _, text := range r.takes {
		name, what, _ := strings.Cut(text, ": ")
		in, name, _ := strings.Cut(name, " ")
		parameters = append(parameters, object{"in": in, "name": name, "description": what, "schema": object{"type": "string"}})
	}
	operation["parameters"] = parameters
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
