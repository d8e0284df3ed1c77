package routes

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"graven/internal/engine/base"
	"graven/internal/wire/conditional"
)

// A route implements the parameters and headers that its entry in the OpenAPI table lists. Any other
// is ignored, unless that could change the result: a condition, a position, a class, an idempotency
// key, or an evident misspelling of a parameter. Those are refused.

// Rules say what a request to one route may contain.
type Rules struct {
	Name    string   // of the route, for messages
	Query   []string // parameters
	headers []string // canonical names of the checked headers that apply
	Body    BodyUse
	fields  []string // of a smallJSON body
	Typed   bool     // a procedure of gRPC, gRPC-Web and Connect
	Unary   bool     // and one without streams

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

// SQL is checked as a read, and again with [Rules.ForSQLWrite] if a statement writes.
const SQL = "POST /sql/{vault}"

const packages = "GET /packages/{vault}"

// effectOf classifies a plain route by its pattern, or a typed method with side effects by its name.
func effectOf(name string) effect {
	method, path, _ := strings.Cut(name, " ")
	folder, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch {
	case method == http.MethodGet, method == http.MethodHead, method == http.MethodOptions,
		name == SQL, folder == "checks", folder == "backups", strings.HasSuffix(path, "/proposals"):
		return reading
	case name == "Commit", name == "CommitStream", folder == "values" && method == http.MethodPut, folder == "events" && method == http.MethodPost:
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

// Rules returns the rules of a plain route.
func (of Route) Rules() *Rules {
	pattern := of.Pattern
	r := &Rules{Name: strings.ReplaceAll(pattern, "...", ""), Body: of.Use, fields: of.Fields}
	r.effect, r.ofVault = effectOf(pattern), strings.Contains(pattern, "{vault}")
	for _, text := range of.parameters() {
		if in, name, description := parameter(text); in == "query" {
			r.Query = append(r.Query, name)
			// A bare switch is meant to be on, and a package without its filter would disclose more.
			if strings.HasPrefix(description, "true,") || name == PackageTables ||
				pattern == packages && slices.Contains([]string{"hold", "pseudonym", "from", "before", "events"}, name) {
				r.needValue = append(r.needValue, name)
			}
		} else {
			r.headers = append(r.headers, http.CanonicalHeaderKey(name))
		}
	}
	return r
}

// TypedRules returns the rules of a method of the typed API.
func TypedRules(m protoreflect.MethodDescriptor) *Rules {
	r := &Rules{Name: string(m.Name()), Typed: true, Unary: !m.IsStreamingClient() && !m.IsStreamingServer(), Body: ReadToEnd}
	options, _ := m.Options().(*descriptorpb.MethodOptions)
	reads := options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS || m.IsStreamingServer() && !m.IsStreamingClient()
	if !reads {
		r.effect = effectOf(r.Name)
	}
	r.ofVault = m.Input().Fields().ByName("vault") != nil
	if m.IsStreamingClient() {
		r.Body = Messages
	}
	for _, text := range typedParameters(m) {
		_, name, _ := parameter(text)
		r.headers = append(r.headers, name)
	}
	return r
}

// TidyHeaders removes the headers and repetitions that mean nothing, so that no handler acts on them.
func (route *Rules) TidyHeaders(r *http.Request) {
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
		case ClassHeader, SubjectHeader:
			asksForNothing := route.effect == storing && r.Method == http.MethodPut && slices.Contains(route.headers, name)                      // which is refused
			drop = drop && !asksForNothing || r.Method == http.MethodDelete && r.Header.Get(ReasonHeader)+r.Header.Get(ClaimedActorHeader) == "" // those are values
		}
		if drop && (name != SubjectHeader || route.Name != packages) { // an empty subject must not select everyone
			delete(r.Header, name)
		}
	}
}

func (route *Rules) checkHeaders(r *http.Request) error {
	for name, values := range r.Header {
		used := slices.Contains(route.headers, name) || name == "Content-Type" && route.effect == storing && r.Method == http.MethodPut
		if !used {
			if advice := route.objection(name, r); advice != "" {
				return invalid("header %.100s does not apply to %s: %s", name, route.Name, advice)
			}
		} else if len(values) > 1 && !strings.HasPrefix(name, "If-") && name != "Range" && name != "Prefer" { // those are lists
			return invalid("header %s has several values; send it once", name)
		} else if (name == ClassHeader || name == SubjectHeader) && r.Method == http.MethodPut && values[0] == "" {
			return invalid("header %s is empty; give it a value, or leave it out", name)
		}
	}
	return nil
}

// Check refuses the parameters and headers that the route would ignore to the caller's harm.
func (route *Rules) Check(r *http.Request) error {
	return cmp.Or(route.checkQuery(r), route.checkHeaders(r))
}

// ForSQLWrite returns the rules of the route [SQL] for a request that turns out to write.
func (route *Rules) ForSQLWrite() *Rules {
	write := *route
	write.Name, write.effect = "SQL that writes", storing
	return &write
}

// objection returns what to do about a header that the route does not list, or "" if ignoring it is harmless.
func (route *Rules) objection(name string, r *http.Request) (advice string) {
	value, hasBody := r.Header.Get(name), route.Body != NoBody && r.ContentLength != 0
	var matters bool
	switch name {
	case "If-Match", "If-Unmodified-Since", "If-None-Match":
		matters = route.effect != reading || route.ofVault && name != "If-None-Match" && value != "*" && r.Method != http.MethodOptions
		advice = "a conditional write uses PUT or DELETE on /values/, or the field if of an op"
	case IdempotencyHeader, "X-Idempotency-Key":
		honoured := slices.Contains(route.headers, IdempotencyHeader) && r.Header.Get(IdempotencyHeader) != ""
		matters = (route.effect == changing || route.effect == storing) && !honoured
		advice = "a repeated request would be applied again; " + IdempotencyHeader + " works with Commit, with SQL, and with PUT and DELETE on /values/"
	case "Content-Encoding": // connect refuses it itself, with the error that its protocol specifies
		matters, advice = hasBody && (!route.Unary || IsStream(r)), "send the body uncompressed"
	case "Content-Range":
		// RFC 9110, section 14.5, has a PUT refuse it.
		entire := r.Method != http.MethodPut && value == fmt.Sprintf("bytes 0-%d/%d", r.ContentLength-1, r.ContentLength)
		atOffset := route.effect == staging && strings.HasPrefix(value, "bytes "+r.Header.Get("Upload-Offset")+"-")
		matters, advice = route.Body != NoBody && !entire && !atOffset, "send the entire body; /uploads/ accepts a value in parts"
	case "Range", "Upload-Offset", "Upload-Checksum", UploadedBodyHeader:
		matters, advice = route.effect == storing && value != "0" && value != "bytes=0-", "remove it; /uploads/ accepts a value in parts"
	case OverrideHeader, "X-Http-Method", "X-Method-Override":
		matters, advice = !strings.EqualFold(value, r.Method), "use the method itself"
	case ClassHeader, SubjectHeader:
		matters, advice = route.effect == staging || route.effect == storing, "set it in the transaction, or on the SQL table"
	case ReasonHeader:
		matters, advice = route.effect == storing, "set the reason in the transaction"
	case ClaimedActorHeader:
		matters, advice = route.effect == storing, "set the claimed actor in the transaction"
	case AfterHeader: // clients set it for a whole session, and this route has no vault to wait for
	default:
		rest, ours := strings.CutPrefix(name, "Graven-")
		matters = ours && (resembles(name, route.headers) || route.Significant(rest) || rest == "Subject" && route.effect == storing)
		advice = "check its spelling or remove it; /openapi.json lists the headers of each route"
	}
	if !matters {
		return ""
	}
	return advice
}

// Procedure returns the path of a method of the typed API.
func Procedure(m protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
}

// IsStream reports whether a request uses a protocol that can carry a stream of messages.
func IsStream(r *http.Request) bool {
	kind := strings.ToLower(r.Header.Get("Content-Type"))
	return !strings.HasPrefix(r.URL.Path, "/values/") && (strings.HasPrefix(kind, "application/connect+") || strings.HasPrefix(kind, "application/grpc"))
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", base.ErrInvalid, fmt.Sprintf(format, args...))
}
