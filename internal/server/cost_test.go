package server_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"graven/internal/server"
	"graven/internal/server/routes"
	"graven/internal/testkit/hostile"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

const (
	hostileSize = 64 << 10
	// hostileShare is a caller's memory in the test. It is so small that a request cannot allocate much by being charged.
	hostileShare = 8 * hostileSize
	// hostileBound is what a request may allocate, garbage included: the manual's multiple, and the buffers of any request.
	hostileBound = 64*hostileSize + 1<<20

	witnessSample = `{"policy":"quorum none\n","mirrors":["m"],"wait_ms":0}`
	policySample  = `{"v":2,"kind":"policy","features":["a/1"],"classes":["a"],"actors":[{"actor":"a","keys":["k"]}],"others":"allow"}`
	nodeSample    = `{"name":"n","address":"a","api":"a"}`
)

// bodySamples has a body in the format of each plain route that takes one. Package internal/sql/wire tests what SQL does with its own.
var bodySamples = map[string]string{
	"PUT /values/{vault}/{key...}":           "value",
	"PUT /values/{vault}":                    "value",
	"POST /uploads/{vault}":                  "value",
	"PATCH /uploads/{vault}/{id}":            "value",
	"PUT /witnesses/{vault}":                 witnessSample,
	"POST /witnesses/{vault}/proposals":      witnessSample,
	"PUT /policy/{vault}":                    policySample,
	"POST /policy/{vault}/proposals":         policySample,
	"POST /authority/{vault}/proposals":      `{"logKey":"k","add":["k"],"remove":["k"],"threshold":1}`,
	"POST /documents/{vault}":                "graven-proposal 1\nvault " + strings.Repeat("1", 32) + " o\npolicy 1 after 1 " + strings.Repeat("A", 43) + "=\ndocument " + policySample + "\nsig k AAAA\n",
	"PUT /timestamps/{vault}":                `{"authorities":[{"url":"u","roots":["AAAA"],"policy":"1.2"}],"everySeconds":60,"reason":"r"}`,
	"PUT /anchoring/{vault}":                 `{"url":"u","vault":"v","key":"k","everySeconds":60,"reason":"r"}`,
	"POST /backups/{vault}":                  `{"version":1,"manifest":"m","states":{"a":"AAAA"},"lacks":["a"],"partial":{"skip":["a"]}}`,
	"PUT /retention/{vault}/bindings":        `{"class":"c","scope":{"kind":"prefix","value":"p"},"subjectColumn":"c","reason":"r"}`,
	"PUT /retention/{vault}/approvers":       `{"actions":["shred"],"actors":["a"],"reason":"r"}`,
	"PUT /retention/{vault}/approvals":       `{"kind":"shred","target":"t","until":"2100-01-01T00:00:00Z","reason":"r"}`,
	"PUT /retention/{vault}/holds-confirmed": `{"reason":"r"}`,
	"PUT /retention/{vault}/removal":         `{"dryRun":true,"reason":"r"}`,
	"PUT /retention/{vault}/write-off":       `{"dryRun":true,"reason":"r"}`,
	"PUT /events/{vault}/{stream}":           `{"time":"t","subject":""}`,
	"POST /events/{vault}/{stream}":          `{"a":[1],"b":"c"}`,
	"POST /events/{vault}/{stream}/v1/logs":  `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"s"}}]}]}]}`,
	"POST /sql/{vault}":                      `{"sql":"SELECT 1"}`,
	"POST /sql/{vault}/sessions/{id}":        "S\x00\x00\x00\x04",
	"POST /sync/{vault}/delta":               "graven-delta 1 0 0 2 0\nsuccession 16777216\nkeys\n",
	"POST /cluster/nodes":                    nodeSample,
	"PUT /cluster/nodes/{name}":              nodeSample,
	"PUT /cluster/membership":                `{"statement":"s","signature":"AAAA"}`,
	"POST /grpc.health.v1.Health/Check":      `{"service":"s"}`,
}

// hostileRoute is where the inputs for one route go.
type hostileRoute struct {
	method, target string
	headers        []string
	enveloped      bool
}

// firstAnswer is a client that leaves when the response begins, which ends streams.
type firstAnswer struct {
	*httptest.ResponseRecorder
	leave func()
}

func (w firstAnswer) Write(p []byte) (int, error) {
	w.leave()
	_, err := w.ResponseRecorder.Write(p[:min(len(p), 1000)])
	return len(p), err
}

func (h hostileRoute) send(t *testing.T, s *server.Server, body []byte) *httptest.ResponseRecorder {
	if h.method == http.MethodPatch {
		created := plainRoute("POST /uploads/{vault}").send(t, s, nil)
		h.target = "/uploads/main/" + path.Base(created.Header().Get("Location"))
		defer hostileRoute{method: http.MethodDelete, target: h.target, headers: tus()}.send(t, s, nil)
	}
	if h.enveloped {
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	ctx, leave := context.WithTimeout(t.Context(), time.Minute)
	defer leave()
	r := httptest.NewRequestWithContext(ctx, h.method, h.target, bytes.NewReader(body))
	r.ProtoMajor = 2
	r.Header.Set("Authorization", "Bearer "+token)
	for pair := range slices.Chunk(h.headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := firstAnswer{httptest.NewRecorder(), leave}
	s.ServeHTTP(w, r)
	return w.ResponseRecorder
}

// check sends every fifth input, and all before a release.
func (h hostileRoute) check(t *testing.T, s *server.Server, sample []byte, inputs hostile.Inputs) {
	h.send(t, s, sample) // what only the first request allocates does not count
	n, stride := h.random().IntN(5), tally.RareCases(5, 5, 1, 1)
	for name, body := range inputs {
		n++
		if !tally.Chosen(n, stride) {
			continue
		}
		var w *httptest.ResponseRecorder
		allocated := hostile.Allocated(func() { w = h.send(t, s, body) })
		if allocated > hostileBound || strings.Contains(w.Body.String(), `"code":"internal"`) {
			t.Errorf("%s: %.200s: allocated %d times its size, and got %d %.120q", h.target, name, allocated/hostileSize, w.Code, w.Body)
		}
		if held := s.Held(); held != 0 {
			t.Fatalf("%s: %s: %d bytes are still charged", h.target, name, held)
		}
	}
}

// random is seeded by the route, so that a new route does not change the inputs of others.
func (h hostileRoute) random() *rand.Rand {
	return rand.New(rand.NewPCG(1, uint64(crc32.ChecksumIEEE([]byte(h.target)))))
}

func plainRoute(pattern string) hostileRoute {
	names := strings.NewReplacer("/sync/{vault}", "/sync/mirror", "{vault}", "main", "{key...}", "k", "{stream}", "app", "{name}", "n")
	method, target, _ := strings.Cut(names.Replace(pattern), " ")
	h := hostileRoute{method: method, target: target, headers: []string{"Content-Type", "application/json"}}
	switch {
	case target == "/values/main":
		h.target += "?key=k"
	case strings.HasPrefix(target, "/policy/"):
		h.target += "?after=0"
	case target == "/uploads/main":
		h.headers = tus("Content-Type", tusType, "Upload-Length", "70000")
	case method == http.MethodPatch:
		h.headers = tus("Content-Type", tusType, "Upload-Offset", "0")
	}
	return h
}

func TestCostOfPlainRoutes(t *testing.T) {
	s := unstarted(t, server.Options{
		Memory: 4 * hostileShare,
		SQL:    func(context.Context, *server.Guest, []byte) (any, error) { return "done", nil },
	}).handler
	defer s.Close()
	takesBody := s.RouteBodies()
	for _, pattern := range slices.Sorted(maps.Keys(takesBody)) {
		sample, listed := bodySamples[pattern]
		if listed != takesBody[pattern] {
			t.Errorf("%s: bodySamples must have a row exactly if the route takes a body", pattern)
		}
		if !listed && pattern != "GET /livez" { // all routes without a body skip one in the same way
			continue
		}
		h, generate := plainRoute(pattern), hostile.Text
		if json.Valid([]byte(sample)) {
			generate = hostile.JSON
		}
		h.check(t, s, []byte(sample), generate(h.random(), sample, hostileSize))
	}
}

// fillSample sets each list, message and string of a message, and one field of each oneof.
func fillSample(m protoreflect.Message) {
	texts := map[protoreflect.Name]string{"vault": "main", "roles": "read", "actions": "select", "kind": "prefix"}
	for f := range routes.Each(m.Descriptor().Fields()) {
		one := f.ContainingOneof()
		isAlternative := one != nil && m.WhichOneof(one) != nil
		if isAlternative || strings.HasSuffix(string(f.Name()), "64") {
			continue
		}
		text := protoreflect.ValueOfString(cmp.Or(texts[f.Name()], "a"))
		switch isText := f.Kind() == protoreflect.StringKind; {
		case f.IsList() && f.Message() != nil:
			fillSample(m.Mutable(f).List().AppendMutable().Message())
		case f.IsList() && isText:
			m.Mutable(f).List().Append(text)
		case f.IsList():
			m.Mutable(f).List().Append(m.Mutable(f).List().NewElement())
		case f.Message() != nil:
			fillSample(m.Mutable(f).Message())
		case isText:
			m.Set(f, text)
		case one != nil:
			m.Set(f, f.Default())
		}
	}
}

// typedSamples returns a request for a method, in protobuf and in JSON.
func typedSamples(t *testing.T, method protoreflect.MethodDescriptor) (encoded, text []byte) {
	var m proto.Message = dynamicpb.NewMessage(method.Input())
	fillSample(m.ProtoReflect())
	if method.Input().Name() == "CommitRequest" { // a class that does not exist would hide the ops
		put := &ledgerpb.Put{Key: "k", Type: "t", Value: &ledgerpb.Put_Text{Text: "v"}}
		m = &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: put}}}}
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	var compact bytes.Buffer
	if err := cmp.Or(err, json.Compact(&compact, []byte(protojson.Format(m)))); err != nil {
		t.Fatal(err)
	}
	return encoded, compact.Bytes()
}

func typedRoute(procedure, format string, stream bool) hostileRoute {
	if stream {
		format = "connect+" + format
	}
	return hostileRoute{http.MethodPost, procedure, []string{"Content-Type", "application/" + format}, stream}
}

func TestCostOfTypedRoutes(t *testing.T) {
	s := unstarted(t, server.Options{Memory: 4 * hostileShare}).handler
	defer s.Close()
	for service := range routes.Each(ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()) {
		for method := range routes.Each(service.Methods()) {
			encoded, text := typedSamples(t, method)
			h := typedRoute(routes.Procedure(method), "proto", method.IsStreamingServer())
			h.check(t, s, encoded, hostile.Proto(h.random(), encoded, hostileSize))
			h = typedRoute(routes.Procedure(method), "json", method.IsStreamingServer())
			h.check(t, s, text, hostile.JSON(h.random(), string(text), hostileSize))
		}
	}
}

// TestCostOfDenseMessages: a message of many tiny elements is served if its caller has the memory, and is otherwise refused
// for good before it is decoded.
func TestCostOfDenseMessages(t *testing.T) {
	large, small := unstarted(t, server.Options{}), unstarted(t, server.Options{Memory: 4 * 2 * hostileSize})
	for format, pattern := range map[string]string{
		"proto": "\x0a\x04main«\x1a\x04\x1a\x02\x0a\x00»",
		"json":  `{"vault":"main","ops":[«{"append":{"text":""}},»{"append":{"text":""}}]}`,
	} {
		for _, method := range []string{"Commit", "CommitStream"} {
			h, size := typedRoute(ledgerAPI+method, format, method == "CommitStream"), large.vault.View().Size()
			if w := h.send(t, large.handler, hostile.Expand(pattern, 8<<10)); large.vault.View().Size() == size {
				t.Errorf("%s in %s was not committed: %q", method, format, w.Body)
			}
			said := h.send(t, small.handler, hostile.Expand(pattern, 2*hostileSize-1000)).Body.String()
			if !strings.Contains(said, "invalid_argument") || !strings.Contains(said, "memory for the request") {
				t.Errorf("%s in %s with little memory: %q", method, format, said)
			}
		}
	}
}
