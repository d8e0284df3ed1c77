package server

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// No query parameter and no header that changes the meaning of a request is accepted and then
// ignored. The rules of a route come from its entry in the OpenAPI table, so a route accepts only
// what its documentation lists. Headers that clients and proxies add for their own purposes, such
// as User-Agent and X-Forwarded-For, are not checked.

// rules say what a request to one route may contain.
type rules struct {
	name    string   // of the route, for messages
	query   []string // parameters
	headers []string // canonical names of the checked headers that apply
	body    bodyUse
	fields  []string // of a smallJSON body
	typed   bool     // a procedure of gRPC, gRPC-Web and Connect
	unary   bool     // and one without streams
	reads   bool     // and one without side effects
}

const (
	idempotencyHeader = "Idempotency-Key"
	tenantHeader      = "Graven-Tenant" // read by the gateway, which passes it on
)

// advice lists the standard headers that are refused where they do not apply, with what to do instead.
var advice = map[string]string{
	"Content-Encoding":         "send the body uncompressed",
	"Content-Range":            "send the entire body; /uploads/ accepts a value in parts",
	"Range":                    "remove it",
	"If-Range":                 "remove it",
	"If-Match":                 aboutConditions,
	"If-None-Match":            aboutConditions,
	"If-Modified-Since":        aboutConditions,
	"If-Unmodified-Since":      aboutConditions,
	idempotencyHeader:          "it applies only to Commit, and to PUT and DELETE on /values/",
	"X-Idempotency-Key":        "the header is called " + idempotencyHeader,
	overrideHeader:             "use the method itself",
	"X-Http-Method":            "use the method itself",
	"X-Method-Override":        "use the method itself",
	"Connect-Timeout-Ms":       "it applies only to the Connect protocol",
	"Connect-Content-Encoding": "it applies only to streams of the Connect protocol",
	"Grpc-Timeout":             "it applies only to gRPC and gRPC-Web",
	"Grpc-Encoding":            "it applies only to gRPC and gRPC-Web",
}

const aboutConditions = "a conditional write uses PUT or DELETE on /values/, or the field if of an op"

// rulesOf returns the rules of a plain route.
func rulesOf(pattern string) *rules {
	i := slices.IndexFunc(routes, func(r route) bool { return r.pattern == pattern })
	if i < 0 {
		panic("server: the route " + pattern + " is missing from the table in openapi.go")
	}
	r := &rules{name: strings.ReplaceAll(pattern, "...", ""), body: routes[i].use, fields: routes[i].fields}
	for _, text := range routes[i].parameters() {
		if in, name, _ := parameter(text); in == "query" {
			r.query = append(r.query, name)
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
	r.reads = options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS || m.IsStreamingServer() && !m.IsStreamingClient()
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
		err := route.checkQuery(r)
		if err == nil {
			err = s.checkHeaders(route, r)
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

func (route *rules) checkQuery(r *http.Request) error {
	// A refused health probe would get a working server restarted.
	if r.URL.RawQuery == "" || r.URL.Path == "/livez" || r.URL.Path == "/readyz" {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return invalid("query: %v", err)
	}
	known := route.query
	if route.typed && r.Method == http.MethodGet {
		known = []string{"connect", "encoding", "message", "base64", "compression"}
	}
	for name, values := range query {
		switch {
		case name == "_" && isRead(r): // the usual cache buster, which has done its job by now
		case len(known) == 0:
			return invalid("query parameter %.100q: %s takes no query parameters", name, route.name)
		case !slices.Contains(known, name):
			return invalid("query parameter %.100q: %s takes only %s", name, route.name, strings.Join(known, ", "))
		case name == metricNames || name == packageTables: // a list
		case len(values) > 1:
			return invalid("query parameter %q is given %d times; give it once", name, len(values))
		case values[0] == "" && name != "message" && name != "vkey": // an empty message is one; graven sync always sends vkey
			return invalid("query parameter %q is empty; give it a value or leave it out", name)
		case name == "base64" && values[0] != "0" && values[0] != "1":
			return invalid("query parameter base64 is %.100q; expected 0 or 1", values[0])
		}
	}
	return nil
}

func (s *Server) checkHeaders(route *rules, r *http.Request) error {
	for name, values := range r.Header {
		instead, standard := advice[name]
		ours := strings.HasPrefix(name, "Graven-")
		tus := strings.HasPrefix(name, "Upload-") || strings.HasPrefix(name, "Tus-") || name == overrideHeader
		switch {
		case name == "Content-Type" && len(values) > 1:
		case !standard && !ours && !tus,
			tus && strings.HasPrefix(r.URL.Path, "/uploads/"), // checked by the handlers of tus
			name == "Content-Encoding" && len(values) == 1 && strings.EqualFold(values[0], "identity"),
			strings.HasPrefix(name, "If-") && r.Method == http.MethodOptions, // RFC 9110, section 13.2.1
			s.opts.Gateway != "" && (name == tenantHeader || strings.EqualFold(name, s.opts.Gateway)):
			continue
		case name == tenantHeader:
			return invalid("header %s: this server has no tenants; remove the header, or use the address of graven serve --tenants", name)
		case !route.takes(name, r):
			if !standard {
				instead = "check its spelling or remove it; /openapi.json lists the headers of each route"
			}
			return invalid("header %.100s does not apply to %s: %s", name, route.name, instead)
		case strings.HasPrefix(name, "If-") || name == "Range": // package conditional checks the values
			continue
		}
		if len(values) > 1 {
			return invalid("header %s is sent %d times; send it once", name, len(values))
		}
		if values[0] == "" && name != purposeHeader && name != caseHeader {
			return invalid("header %s is empty; give it a value or leave it out", name)
		}
	}
	return nil
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// takes reports whether a checked header applies to a request.
func (route *rules) takes(header string, r *http.Request) bool {
	grpc := strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/grpc")
	switch header {
	case consistencyHeader, purposeHeader, caseHeader: // settings of a session, which clients send with every request
		return true
	case idempotencyHeader: // a read can be repeated safely, and some clients send a key with every request
		return isRead(r) || route.reads || slices.Contains(route.headers, header)
	case "If-Modified-Since": // RFC 9110, section 13.1.3: other methods must ignore it
		return !isRead(r) || slices.Contains(route.headers, header)
	case "Grpc-Timeout", "Grpc-Encoding":
		return route.typed && grpc
	case "Connect-Timeout-Ms":
		return route.typed && !grpc
	case "Connect-Content-Encoding":
		return route.typed && !grpc && !route.unary
	case "Content-Encoding": // connect refuses it, with the error that its protocol specifies
		return route.unary && !grpc && r.Method == http.MethodPost
	}
	return slices.Contains(route.headers, header)
}

// procedure returns the path of a method of the typed API.
func procedure(m protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
}
