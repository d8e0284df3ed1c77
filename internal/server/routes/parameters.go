package routes

import (
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A parameter of a route is written as "query NAME: description" or "header NAME: description".

const aboutRequests = "A query parameter or header that a route does not list is ignored, unless that could change the result; then it is refused with 400. " +
	"With the header Prefer: " + PreferKnown + `="VAULT SIZE ROOT", a write is refused unless the vault's log extends that checkpoint. ` +
	"Every route checks Content-Digest, Repr-Digest, Digest and Content-MD5 before it changes anything. Every GET route outside the typed API also accepts HEAD."

const (
	ifMatch      = "header If-Match: * or a list of entity tags; 412 unless one matches"
	ifNoneMatch  = "header If-None-Match: * or a list of entity tags; if one matches, 304 for a read and 412 for a write"
	ifModified   = "header If-Modified-Since: 304 for a read unless Last-Modified is later"
	ifUnmodified = "header If-Unmodified-Since: 412 if Last-Modified is later"
	byteRange    = "header Range: such as bytes=0-99"
	ifRange      = "header If-Range: apply Range only if the content has this ETag or Last-Modified"

	consistency = "header " + ConsistencyHeader + ": linearizable, eventual, or a bound such as bounded=5s"
	afterRecord = "header " + AfterHeader + ": answer only from a vault that has this record"
	readPurpose = "header " + PurposeHeader + ": the purpose of a read, for a vault that records its reads"
	readCase    = "header " + CaseHeader + ": the case that a read belongs to, for a vault that records its reads"
)

// parameter splits the text of a parameter.
func parameter(text string) (in, name, description string) {
	name, description, _ = strings.Cut(text, ": ")
	in, name, _ = strings.Cut(name, " ")
	return in, name, description
}

// parameters returns all parameters of a route: its own, and those that follow from its kind.
func (r Route) parameters() []string {
	method, path, _ := strings.Cut(r.Pattern, " ")
	list := slices.Clone(r.Takes)
	content := method == http.MethodGet && r.Gives != nil
	if content || strings.HasPrefix(path, "/values/") {
		list = append(list, ifMatch, ifNoneMatch, ifModified, ifUnmodified)
	}
	if content && path != "/sync/{vault}/delta" && path != "/packages/{vault}" { // these are made while they are sent
		list = append(list, byteRange, ifRange)
	}
	if r.Open {
		return list
	}
	mirror := path == "/sync/{vault}/position" || r.Pattern == "POST /sync/{vault}/delta"
	if strings.Contains(path, "{vault}") && !strings.HasPrefix(path, "/cluster/") && !mirror {
		list = append(list, afterRecord)
	}
	return append(list, consistency, readPurpose, readCase)
}

// typedParameters returns the headers of a method of the typed API.
func typedParameters(m protoreflect.MethodDescriptor) []string {
	list := []string{consistency, readPurpose, readCase}
	if m.Input().Fields().ByName("vault") != nil {
		list = append(list, afterRecord)
	}
	if m.Name() == "Commit" {
		list = append(list, "header "+IdempotencyHeader+": the same as the field id",
			"header Graven-Body: VAULT/UPLOAD, to use an upload as the body of this request")
	}
	if m.Input().Name() == "CommitRequest" {
		list = append(list, "header Prefer: "+PreferBoundClass+", if a record with a proof may get the class to which its values are bound")
	}
	if m.Name() == "CommitStream" {
		list = append(list, "header "+StreamHeader+": "+StreamOfCalls+", to treat each transaction as a call of Commit")
	}
	return list
}

// described returns parameters as the OpenAPI document has them.
func described(list []string) (parameters []any) {
	for _, text := range list {
		in, name, description := parameter(text)
		parameters = append(parameters, object{"in": in, "name": name, "description": description, "schema": object{"type": "string"}})
	}
	return parameters
}
