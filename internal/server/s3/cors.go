package s3

import (
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/server/s3/object"
)

// corsRule lets the pages of some origins send requests to a bucket. Each request still needs a signature.
type corsRule struct {
	ID      string   `json:"id,omitempty"      xml:",omitempty"`
	Origins []string `json:"origins"           xml:"AllowedOrigin"`
	Methods []string `json:"methods"           xml:"AllowedMethod"`
	Headers []string `json:"headers,omitempty" xml:"AllowedHeader"`
	Expose  []string `json:"expose,omitempty"  xml:"ExposeHeader"`
	MaxAge  *int     `json:"maxAge,omitempty"  xml:"MaxAgeSeconds"`
}

type corsXML struct {
	XMLName xml.Name   `xml:"CORSConfiguration"`
	Rules   []corsRule `xml:"CORSRule"`
}

// maxCORSRules is S3's limit.
const maxCORSRules = 100

// maxCORSHeaders bounds the headers that a preflight request names. It needs no credential, and each meets every pattern.
const maxCORSHeaders = 1024

func (r *corsRule) check() error {
	if len(r.Origins) == 0 || len(r.Methods) == 0 {
		return malformedXML("a CORSRule needs an AllowedOrigin and an AllowedMethod")
	}
	for _, method := range r.Methods {
		if !slices.Contains([]string{"GET", "HEAD", "PUT", "POST", "DELETE"}, method) {
			return invalidRequest("the AllowedMethod %.40q must be GET, HEAD, PUT, POST or DELETE", method)
		}
	}
	for _, text := range slices.Concat(r.Origins, r.Headers, r.Expose) {
		if strings.Count(text, "*") > 1 || strings.ContainsFunc(text, isControl) {
			return invalidRequest("%.100q can have at most one *, and no control characters", text)
		}
	}
	return nil
}

// matchesAny reports whether a text fits one of some patterns, in which one * stands for anything.
func matchesAny(patterns []string, text string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		start, end, wild := strings.Cut(strings.ToLower(pattern), "*")
		rest, starts := strings.CutPrefix(text, start)
		return starts && (rest == "" && !wild || wild && strings.HasSuffix(rest, end))
	})
}

func (r *corsRule) allows(origin, method, headers string) bool {
	if !slices.Contains(r.Methods, method) || !matchesAny(r.Origins, origin) {
		return false
	}
	asked := 0
	for name := range strings.FieldsFuncSeq(headers, func(c rune) bool { return c == ',' || c == ' ' }) {
		asked++
		if asked > maxCORSHeaders || !matchesAny(r.Headers, name) {
			return false
		}
	}
	return true
}

// AllowOrigin sets the headers by which the CORS rules of a vault let a browser see the answer to a request. It needs no
// caller, and v is nil if the bucket does not exist. It answers a preflight request, and reports whether it has.
func AllowOrigin(w http.ResponseWriter, r *http.Request, v *vault.Vault) (answered bool) {
	h, origin := w.Header(), r.Header.Get("Origin")
	preflight, method, headers := r.Method == http.MethodOptions, r.Method, ""
	if asked := r.Header.Get("Access-Control-Request-Method"); asked != "" || preflight {
		method, headers = asked, strings.Join(r.Header.Values("Access-Control-Request-Headers"), ",")
	}
	var rules []corsRule
	if v != nil {
		rules, _ = object.Rules[corsRule](object.Open(v), object.CORSSetting) // what cannot be read allows nothing
	}
	i := slices.IndexFunc(rules, func(rule corsRule) bool { return rule.allows(origin, method, headers) })
	switch {
	case preflight && (origin == "" || method == ""):
		WriteError(w, r, refuse(http.StatusBadRequest, "BadRequest", "a preflight request needs the headers Origin and Access-Control-Request-Method"))
		return true
	case preflight && i < 0:
		WriteError(w, r, refuse(http.StatusForbidden, "AccessForbidden", "no CORS rule of this bucket allows the request"))
		return true
	case i < 0 || origin == "":
		return false
	}
	rule := &rules[i]
	if slices.Contains(rule.Origins, "*") {
		origin = "*"
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Allow-Methods", strings.Join(rule.Methods, ", "))
	h.Set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
	if len(rule.Expose) > 0 {
		h.Set("Access-Control-Expose-Headers", strings.Join(rule.Expose, ", "))
	}
	if headers != "" {
		h.Set("Access-Control-Allow-Headers", headers)
	}
	if rule.MaxAge != nil {
		h.Set("Access-Control-Max-Age", strconv.Itoa(*rule.MaxAge))
	}
	if preflight {
		w.WriteHeader(http.StatusOK)
	}
	return preflight
}

func (q *request) putCORS() error {
	var wanted corsXML
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	if n := len(wanted.Rules); n == 0 || n > maxCORSRules {
		return malformedXML("a CORS configuration must have 1 to %d rules, but has %d", maxCORSRules, n)
	}
	for _, rule := range wanted.Rules {
		if err := rule.check(); err != nil {
			return err
		}
	}
	_, err := q.commit(Manage, nil, func(b *object.Bucket, tx *vault.Tx) error {
		return object.SetRules(b, tx, object.CORSSetting, wanted.Rules)
	})
	return err
}

func (q *request) getCORS() error {
	rules, err := settingOf[corsRule](q, object.CORSSetting)
	if err != nil {
		return err
	}
	if len(rules) == 0 {
		return refuse(http.StatusNotFound, "NoSuchCORSConfiguration", "The CORS configuration does not exist")
	}
	return q.answer("CORSConfiguration", corsXML{Rules: rules})
}

func removeCORS(b *object.Bucket, tx *vault.Tx) error {
	return object.SetRules[corsRule](b, tx, object.CORSSetting, nil)
}

func (q *request) deleteCORS() error { return q.deleteSetting(removeCORS) }
