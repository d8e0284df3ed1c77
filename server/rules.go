package server

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"graven/server/conditional"
)

// A route implements the parameters and headers that its entry in the OpenAPI table lists. Any other
// is ignored, unless that could change the result: a condition, a position, a class, an idempotency
// key, or an evident misspelling of a parameter. Those are refused.

// rules say what a request to one route may contain.
type rules struct {
	name    string   // of the route, for messages
	query   []string // parameters
	headers []string // canonical names of the checked headers that apply
	body    bodyUse
	fields  []string // of a smallJSON body
	typed   bool     // a procedure of gRPC, gRPC-Web and Connect
	unary   bool     // and one without streams

	effect    effect
	ofVault   bool     // the request names a vault
	needValue []string // parameters for which an empty value cannot be taken to mean none
}

// effect says what a request can change, and so what may be ignored in it.
type effect int

const (
	reading    effect = iota
	repeatable        // a write that is applied once even if it is sent twice
	changing          // any other write that stores no values
	staging           // part of a resumable upload
	storing           // a write of values
)

// sqlRoute is checked as a read, and again by [checkSQLWrite] if a statement writes.
const sqlRoute = "POST /sql/{vault}"

// effectOf classifies a plain route by its pattern, or a typed method with side effects by its name.
func effectOf(name string) effect {
	method, path, _ := strings.Cut(name, " ")
	folder, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch {
	case method == http.MethodGet, method == http.MethodHead, method == http.MethodOptions,
		name == sqlRoute, folder == "checks", folder == "backups", strings.HasSuffix(path, "/proposals"):
		return reading
	case name == "Commit", name == "CommitStream", folder == "values" && method == http.MethodPut:
		return storing
	case folder == "uploads" && method != http.MethodDelete:
		return staging
	case folder == "values":
		return changing
	case method == http.MethodPut, method == http.MethodDelete, folder == "sync", folder == "cluster", folder == "documents",
		name == "CreateVault", name == "DropSnapshot", name == "RevokeGrant":
		return repeatable
	}
	return changing
}

const (
	idempotencyHeader = "Idempotency-Key"
	tenantHeader      = "Graven-Tenant" // read by the gateway, which passes it on
)

// rulesOf returns the rules of a plain route.
func rulesOf(pattern string) *rules {
	i := slices.IndexFunc(routes, func(r route) bool { return r.pattern == pattern })
	if i < 0 {
		panic("server: the route " + pattern + " is missing from the table in openapi.go")
	}
	r := &rules{name: strings.ReplaceAll(pattern, "...", ""), body: routes[i].use, fields: routes[i].fields}
	r.effect, r.ofVault = effectOf(pattern), strings.Contains(pattern, "{vault}")
	for _, text := range routes[i].parameters() {
		if in, name, description := parameter(text); in == "query" {
			r.query = append(r.query, name)
			// A bare switch is meant to be on, and a package without its filter would disclose more.
			if strings.HasPrefix(description, "true,") || name == "hold" || name == packageTables {
				r.needValue = append(r.needValue, name)
			}
		} else {
			r.headers = append(r.headers, http.CanonicalHeaderKey(name))
		}
	}
	return r
}

// typedRules returns the rules of a method of the typed API.
func typedRules(m protoreflect.MethodDescriptor) *rules {
	r := &rules{name: string(m.Name()), typed: true, unary: !m.IsStreamingClient() && !m.IsStreamingServer(), body: readToEnd}
	options, _ := m.Options().(*descriptorpb.MethodOptions)
	reads := options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS || m.IsStreamingServer() && !m.IsStreamingClient()
	if !reads {
		r.effect = effectOf(r.name)
	}
	r.ofVault = m.Input().Fields().ByName("vault") != nil
	if m.IsStreamingClient() {
		r.body = messages
	}
	for _, text := range typedParameters(m) {
		_, name, _ := parameter(text)
		r.headers = append(r.headers, name)
	}
	return r
}

// checked refuses a request that breaks the rules of its route, and passes on any other.
func (s *Server) checked(route *rules, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route.tidyHeaders(r)
		err := route.checkQuery(r)
		if err == nil {
			err = route.checkHeaders(r)
		}
		var d download
		defer d.release()
		if r = r.WithContext(d.attach(r.Context(), s)); err == nil {
			err = route.prepareBody(r)
		}
		switch {
		case err == nil:
			next.ServeHTTP(w, r)
		case route.typed:
			refuseAs(w, r, err)
		default:
			fail(w, err)
		}
	})
}

// tidyHeaders removes the headers and repetitions that mean nothing, so that no handler acts on them.
func (route *rules) tidyHeaders(r *http.Request) {
	for name, values := range r.Header {
		if len(values) > 1 && name != "X-Forwarded-For" && !strings.HasPrefix(name, "If-") {
			values = slices.Compact(values)
			r.Header[name] = values
		}
		text := strings.Join(values, ",")
		drop := text == ""
		switch name {
		case "If-Match", "If-None-Match":
			if r.Method != http.MethodGet && r.Method != http.MethodHead { // an empty condition must not make the write of a key unconditional
				drop = drop && !slices.Contains(route.headers, name)
			} else if _, err := conditional.Parse(http.Header{name: values}); err != nil && name == "If-None-Match" {
				drop = true // it matches nothing
			}
		case "Content-Encoding": // some clients name their character set here
			drop = drop || strings.EqualFold(text, "identity") || strings.EqualFold(text, "utf-8")
		case classHeader, subjectHeader:
			drop = drop || r.Method == http.MethodDelete
		}
		if drop {
			delete(r.Header, name)
		}
	}
}

func (route *rules) checkHeaders(r *http.Request) error {
	for name, values := range r.Header {
		used := slices.Contains(route.headers, name) || name == "Content-Type" && route.effect == storing && r.Method == http.MethodPut
		if !used {
			if advice := route.objection(name, r); advice != "" {
				return invalid("header %.100s does not apply to %s: %s", name, route.name, advice)
			}
		} else if len(values) > 1 && !strings.HasPrefix(name, "If-") && name != "Range" { // those are lists
			return invalid("header %s has several values; send it once", name)
		}
	}
	return nil
}

// checkSQLWrite refuses the headers of a request for SQL that only a read may ignore.
func checkSQLWrite(r *http.Request) error {
	route := rulesOf(sqlRoute)
	route.name, route.effect = "SQL that writes", storing
	return cmp.Or(route.checkQuery(r), route.checkHeaders(r))
}

// objection returns what to do about a header that the route does not list, or "" if ignoring it is harmless.
func (route *rules) objection(name string, r *http.Request) (advice string) {
	value, hasBody := r.Header.Get(name), route.body != noBody && r.ContentLength != 0
	var matters bool
	switch name {
	case "If-Match", "If-Unmodified-Since", "If-None-Match":
		matters = route.effect != reading || route.ofVault && name != "If-None-Match" && value != "*" && r.Method != http.MethodOptions
		advice = "a conditional write uses PUT or DELETE on /values/, or the field if of an op"
	case idempotencyHeader, "X-Idempotency-Key":
		honoured := slices.Contains(route.headers, idempotencyHeader) && r.Header.Get(idempotencyHeader) != ""
		matters = (route.effect == changing || route.effect == storing) && !honoured
		advice = "a repeated request would be applied again; " + idempotencyHeader + " works with Commit, and with PUT and DELETE on /values/"
	case "Content-Encoding": // connect refuses it itself, with the error that its protocol specifies
		matters, advice = hasBody && (!route.unary || isStream(r)), "send the body uncompressed"
	case "Content-Range":
		// RFC 9110, section 14.5, has a PUT refuse it.
		entire := r.Method != http.MethodPut && value == fmt.Sprintf("bytes 0-%d/%d", r.ContentLength-1, r.ContentLength)
		atOffset := route.effect == staging && strings.HasPrefix(value, "bytes "+r.Header.Get("Upload-Offset")+"-")
		matters, advice = route.body != noBody && !entire && !atOffset, "send the entire body; /uploads/ accepts a value in parts"
	case "Range", "Upload-Offset", "Upload-Checksum", uploadedBodyHeader:
		matters, advice = route.effect == storing && value != "0" && value != "bytes=0-", "remove it; /uploads/ accepts a value in parts"
	case overrideHeader, "X-Http-Method", "X-Method-Override":
		matters, advice = !strings.EqualFold(value, r.Method), "use the method itself"
	case classHeader, subjectHeader:
		matters, advice = route.effect == staging || route.effect == storing, "set it in the transaction, or on the SQL table"
	case afterHeader: // clients set it for a whole session, and this route has no vault to wait for
	default:
		rest, ours := strings.CutPrefix(name, "Graven-")
		matters = ours && (resembles(name, route.headers) || route.significant(rest) || rest == "Subject" && route.effect == storing)
		advice = "check its spelling or remove it; /openapi.json lists the headers of each route"
	}
	if !matters {
		return ""
	}
	return advice
}

// procedure returns the path of a method of the typed API.
func procedure(m protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
}
