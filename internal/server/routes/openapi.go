package routes

import (
	"encoding/json"
	"iter"
	"net/http"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"graven/internal/wire/ledgerpb"
)

type object = map[string]any

// Route is what the document says of a route that is not of the typed API. The server checks
// requests against it: see [rules].
type Route struct {
	Pattern string           // as for [http.ServeMux]
	Handler http.HandlerFunc // nil if the route is registered in another way
	Does    string
	Takes   []string // besides the path: where, name, and what it is
	Body    object
	Use     BodyUse
	Fields  []string // of a smallJSON body
	Status  string   // of an answer that is no error
	Gives   object
	Open    bool // to everybody
	Shipped bool // its callers are shippers of logs, which retry only some statuses
}

// InJSON is a body that is a message.
func InJSON(message string) object {
	return object{"application/json": object{"schema": reference(message)}}
}

func reference(message string) object { return object{"$ref": "#/components/schemas/" + message} }

// OpenAPI returns the document for the plain routes and the typed API.
func OpenAPI(routes []Route) []byte {
	file := ledgerpb.File_internal_wire_ledgerpb_ledger_proto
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
	for s := range Each(file.Services()) {
		tags = append(tags, object{"name": s.Name(), "description": said[s.FullName()]})
		for m := range Each(s.Methods()) {
			operation := object{
				"parameters": described(typedParameters(m)), "operationId": m.Name(), "tags": []any{s.Name()}, "description": said[m.FullName()],
				"requestBody": object{"required": true, "content": InJSON(string(m.Input().Name()))},
				"responses":   object{"200": object{"description": "Done.", "content": InJSON(string(m.Output().Name()))}},
			}
			if m.IsStreamingClient() || m.IsStreamingServer() {
				// OpenAPI has no words for messages one by one.
				operation["x-stream"] = object{"request": m.IsStreamingClient(), "answer": m.IsStreamingServer()}
				operation["requestBody"] = object{"required": true, "content": object{"application/connect+json": object{}}}
				operation["responses"] = object{"200": object{"description": "A stream: use a gRPC, gRPC-Web or Connect client.", "content": object{"application/connect+json": object{}}}}
			}
			add("POST", Procedure(m), operation)
		}
	}
	text := object{"type": "string"}
	schemas := object{"Error": object{"type": "object", "required": []string{"code", "message"}, "properties": object{"code": text, "message": text, "reason": text, "erased": reference("Erased"), "firstRecord": object{"type": "integer"}}}}
	for m := range Each(file.Messages()) {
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
}

// describe is a route as the document has it.
func (r Route) describe() (method, path string, operation object) {
	method, path, _ = strings.Cut(strings.ReplaceAll(r.Pattern, "...", ""), " ")
	answer := object{"description": "Done."}
	if r.Gives != nil {
		answer["content"] = r.Gives
	}
	operation = object{"description": r.Does, "responses": object{r.Status: answer}}
	if r.Body != nil {
		operation["requestBody"] = object{"required": r.Status != "201", "content": r.Body}
	}
	if r.Open {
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
	for f := range Each(m.Fields()) {
		schema := fieldSchema(f)
		if f.IsList() {
			schema = object{"type": "array", "items": schema}
		}
		if text := said[f.FullName()]; text != "" {
			schema["description"] = text
		}
		properties[f.JSONName()] = schema
	}
	for o := range Each(m.Oneofs()) { // one of them or none
		var some []object
		for f := range Each(o.Fields()) {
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
		for v := range Each(f.Enum().Values()) {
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

func Each[D any](l list[D]) iter.Seq[D] {
	return func(yield func(D) bool) {
		for i := range l.Len() {
			if !yield(l.Get(i)) {
				return
			}
		}
	}
}
