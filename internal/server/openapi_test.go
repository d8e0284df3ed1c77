package server_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// document is what /openapi.json answers, to somebody without a token.
type document map[string]any

func openAPI(t *testing.T, r *running) document {
	t.Helper()
	a, err := http.Get(r.URL + "/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	var d document
	if err := json.NewDecoder(a.Body).Decode(&d); err != nil || a.StatusCode != http.StatusOK || d["openapi"] != "3.1.0" {
		t.Fatalf("%s: %v, %v", a.Status, err, d["openapi"])
	}
	return d
}

// at finds what a path of names leads to; nil: nothing.
func at(v any, names ...string) any {
	for _, name := range names {
		switch in := v.(type) {
		case document:
			v = in[name]
		case map[string]any:
			v = in[name]
		default:
			return nil
		}
	}
	return v
}

func (d document) resolve(ref string) any {
	return at(d, strings.Split(strings.TrimPrefix(ref, "#/"), "/")...)
}

// fits holds a value against a schema, as far as the document uses JSON Schema. It is stricter
// in one thing: a field that the schema does not name is wrong.
func (d document) fits(schema, v any) error {
	s, ok := schema.(map[string]any)
	if !ok {
		return fmt.Errorf("there is no schema for %v", v)
	}
	if ref, ok := s["$ref"].(string); ok {
		return d.fits(d.resolve(ref), v)
	}
	types, ok := s["type"].([]any)
	if !ok && s["type"] != nil {
		types = []any{s["type"]}
	}
	is := ""
	switch v := v.(type) {
	case string:
		is = "string"
		pattern, _ := s["pattern"].(string)
		if !regexp.MustCompile(pattern).MatchString(v) {
			return fmt.Errorf("%q is not %s", v, pattern)
		}
		if names, ok := s["enum"].([]any); ok && !slices.Contains(names, any(v)) {
			return fmt.Errorf("%q is none of %v", v, names)
		}
		var err error
		if s["format"] == "date-time" {
			_, err = time.Parse(time.RFC3339Nano, v)
		}
		if s["contentEncoding"] == "base64" {
			_, err = base64.StdEncoding.DecodeString(v)
		}
		if err != nil {
			return err
		}
	case float64:
		is = "integer"
		if least, ok := s["minimum"].(float64); ok && v < least || v != float64(int64(v)) {
			return fmt.Errorf("%v is too small, or no whole number", v)
		}
	case bool:
		is = "boolean"
	case []any:
		is = "array"
		for _, one := range v {
			if err := d.fits(s["items"], one); err != nil {
				return err
			}
		}
	case map[string]any:
		is = "object"
		for name, field := range v {
			if s["properties"] == nil {
				break // a rule about fields, not a message
			}
			if err := d.fits(at(s, "properties", name), field); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		required, _ := s["required"].([]any)
		for _, name := range required {
			if _, ok := v[name.(string)]; !ok {
				return fmt.Errorf("%s is missing", name)
			}
		}
	}
	if len(types) > 0 && !slices.Contains(types, any(is)) {
		return fmt.Errorf("%v is %s, wanted %v", v, is, types)
	}
	count := func(rule string) (fit int) {
		rules, _ := s[rule].([]any)
		for _, one := range rules {
			if d.fits(one, v) == nil {
				fit++
			}
		}
		return fit
	}
	all, _ := s["allOf"].([]any)
	if count("allOf") != len(all) || s["anyOf"] != nil && count("anyOf") == 0 || s["oneOf"] != nil && count("oneOf") != 1 || s["not"] != nil && d.fits(s["not"], v) == nil {
		return fmt.Errorf("%v is against a rule of %v", v, s)
	}
	return nil
}

// TestOpenAPIIsWhole: the document has each route and each method and nothing else, and what it
// refers to is there.
func TestOpenAPIIsWhole(t *testing.T) {
	r := start(t, server.Options{})
	d := openAPI(t, r)
	wanted := map[string]bool{"post /grpc.health.v1.Health/Check": true}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	pattern := regexp.MustCompile(`^([A-Z]+) (/.+)$`)
	for _, name := range files { // a mux does not tell its routes, the source does
		if name == "openapi.go" || name == "peeruploads.go" || strings.HasSuffix(name, "_test.go") { // the second has routes for nodes only
			continue
		}
		file, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if l, ok := n.(*ast.BasicLit); ok && l.Kind == gotoken.STRING {
				text, _ := strconv.Unquote(l.Value)
				if found := pattern.FindStringSubmatch(text); found != nil {
					wanted[strings.ToLower(found[1])+" "+strings.NewReplacer("...", "", "{$}", "").Replace(found[2])] = true
				}
			}
			return true
		})
	}
	if len(wanted) < 10 {
		t.Fatalf("the source has the routes %v, wanted more", wanted)
	}
	services := ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()
	for i := range services.Len() {
		for j := range services.Get(i).Methods().Len() {
			m := services.Get(i).Methods().Get(j)
			path := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
			wanted["post "+path] = true
			if streams := at(d, "paths", path, "post", "x-stream") != nil; streams != (m.IsStreamingClient() || m.IsStreamingServer()) {
				t.Errorf("%s is marked as a stream: %v", path, streams)
			}
		}
	}
	for path, operations := range d["paths"].(map[string]any) {
		for method, operation := range operations.(map[string]any) {
			if !wanted[method+" "+path] {
				t.Errorf("%s %s is in the document, and not in the server", method, path)
			}
			delete(wanted, method+" "+path)
			if text, _ := at(operation, "description").(string); text == "" {
				t.Errorf("%s %s has no description", method, path)
			}
		}
	}
	if len(wanted) > 0 {
		t.Errorf("the document lacks %v", wanted)
	}
	refs := 0
	var look func(any)
	look = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, one := range v {
				look(one)
			}
		case map[string]any:
			if ref, ok := v["$ref"].(string); ok {
				refs++
				if d.resolve(ref) == nil {
					t.Errorf("%s leads nowhere", ref)
				}
			}
			for _, one := range v {
				look(one)
			}
		}
	}
	look(map[string]any(d))
	if refs == 0 {
		t.Error("nothing refers to a schema")
	}
}

// TestOpenAPIFits: what is sent and answered is as the document says.
func TestOpenAPIFits(t *testing.T) {
	r := start(t, server.Options{})
	d := openAPI(t, r)
	const schema = "application/json"
	call := func(path, body string) (request, answer error) {
		t.Helper()
		operation, sent := at(d, "paths", path, "post"), any(nil)
		if err := json.Unmarshal([]byte(body), &sent); err != nil {
			t.Fatal(err)
		}
		a, text := r.do(t, "POST", path, strings.NewReader(body), "Content-Type", schema)
		status := "200"
		if a.StatusCode != http.StatusOK {
			status = "default"
		}
		var got any
		if err := json.Unmarshal([]byte(text), &got); err != nil {
			t.Fatalf("%s: %s: %v", path, text, err)
		}
		request = d.fits(at(operation, "requestBody", "content", schema, "schema"), sent)
		answer = d.fits(at(operation, "responses", status, "content", schema, "schema"), got)
		if status != "200" {
			answer = errors.Join(answer, errors.New(text))
		}
		return request, answer
	}
	const ledger, admin = "/graven.v1.LedgerService/", "/graven.v1.AdminService/"
	for _, c := range [][2]string{
		{ledger + "Commit", `{"vault":"main","id":"1","prove":true,"knownSize":1,"ops":[{"put":{"key":"a","text":"b","if":{"absent":true}}},{"append":{"bytes":"AP8="}}]}`},
		{ledger + "Get", `{"vault":"main","key64":"YQ==","prove":true}`},
		{ledger + "List", `{"vault":"main","limit":10,"at":{"time":"2100-01-01T00:00:00Z"}}`},
		{ledger + "ListVersions", `{"vault":"main","key":"a","before":"3"}`},
		{ledger + "GetStatus", `{"vault":"main"}`},
		{ledger + "ListVaults", `{}`},
		{admin + "CreateSnapshot", `{"vault":"main"}`},
		{admin + "CreateGrant", `{"vault":"main","grant":{"actor":"alice","roles":["read"],"expires":"2100-01-01T00:00:00Z"}}`},
		{"/grpc.health.v1.Health/Check", `{}`},
	} {
		if request, answer := call(c[0], c[1]); request != nil || answer != nil {
			t.Errorf("%s %s: %v; its answer: %v", c[0], c[1], request, answer)
		}
	}
	for _, wrong := range []string{ // which the server refuses too
		`{"vault":"main","key":"a","knwonSize":1}`,
		`{"vault":"main","key":"a","knownSize":-1}`,
		`{"vault":"main","key":7}`,
		`{"vault":"main","key":"a","at":{"seq":1,"time":"2100-01-01T00:00:00Z"}}`,
		`{"vault":"main","key":"a","at":{"time":"yesterday"}}`,
	} {
		if request, answer := call(ledger+"Get", wrong); request == nil || answer == nil {
			t.Errorf("%s: the schema says %v, the server %v; wanted both to refuse it", wrong, request, answer)
		}
	}
	a, text := r.do(t, "PUT", "/values/main/plain", strings.NewReader("text"))
	var receipt any
	if err := json.Unmarshal([]byte(text), &receipt); err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", a.Status, text)
	}
	if err := d.fits(at(d, "paths", "/values/{vault}/{key}", "put", "responses", "200", "content", schema, "schema"), receipt); err != nil {
		t.Errorf("%s: %v", text, err)
	}
}
