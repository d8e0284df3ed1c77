package main

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/server/s3/sigv4"
)

// markerProbe is a request to a route. The zero value has the route's own path, and an empty JSON object as its body.
type markerProbe struct {
	path   string // or only a query, with its "?"
	body   string // for the typed API, the members besides the vault
	header string // lines of "Name: value"
	shows  bool   // it must deliver a marker, or else the row tests nothing
}

const failedCondition = `"ops":[{"put":{"key":"p/a","text":"x","if":{"absent":true}}}]`

var failingProof = "?query=" + url.QueryEscape("SELECT * FROM charts WHERE id = (SELECT min(note)::int FROM charts)")

// markerRoutes and plainMarkerRoutes together have a row for each operation in the server's OpenAPI document.
var markerRoutes = map[string][]markerProbe{
	"GET /values/{vault}/{key}": {
		{path: "/values/main/p/a", shows: true},
		{path: "/values/main/q/b", shows: true},
		{path: "/values/main/p/large", shows: true},
		{path: "/values/main/{batch}", shows: true},
		{path: "/values/main/p/large", header: "Range: bytes=0-40,50-60", shows: true},
		{path: "/values/main/p/a", header: "If-None-Match: *", shows: true},
		{path: "/values/main/p/a", header: "Range: bytes=999-"},
		{path: "/values/main/p/a", header: `If-Match: "other"`},
		{path: "/values/main/p/a?key=q/b"},
	},
	"GET /values/{vault}":              {{path: "?key=p/a&seq={seq}&form=stored", shows: true}},
	"PUT /values/{vault}/{key}":        {{path: "/values/main/p/a", header: "If-None-Match: *"}},
	"PUT /values/{vault}":              {{path: "?key=p/a", header: `If-Match: "other"`}},
	"DELETE /values/{vault}/{key}":     {{path: "/values/main/p/a", header: `If-Match: "sha256:` + strings.Repeat("0", 64) + `"`}},
	"DELETE /values/{vault}":           {{path: "?key=p/a", header: "If-None-Match: *"}},
	"GET /records/{vault}/{seq}":       {{shows: true}},
	"GET /records/{vault}/{seq}/{op}":  {{shows: true}, {header: "If-None-Match: *", shows: true}, {header: "Range: bytes=999-"}, {header: `If-Match: "other"`}},
	"GET /log/{vault}/{path}":          {{path: "/log/main/tile/entries/000.p/{seq}", shows: true}, {path: "/log/main/tile/0/000.p/{seq}"}, {path: "/log/main/handover"}},
	"GET /versions/{vault}":            {{}, {path: "?key=p/a&history=true"}, {path: "?prefix=p/"}},
	"GET /timeproofs/{vault}":          {{path: "?subject=p/a&stamped=true"}},
	"GET /retention/{vault}/inventory": {{path: "?values=true"}},
	"GET /sync/{vault}/delta":          {{shows: true}},
	"GET /sync/{vault}/files/{path}":   {{path: "/sync/main/files/log/log-0000000000000000.jsonl", header: "Range: bytes=1-", shows: true}},
	"POST /backups/{vault}":            {{body: `{"version":1}`, shows: true}},
	"GET /packages/{vault}": {
		{shows: true},
		{path: "?prefix=p/a", shows: true},
		{path: "?prefix=q/&zip=true", shows: true},
		{path: "?prefix=p/a&log=true", shows: true},
		{path: "?prefix=p/a&from={time}", shows: true},
		{path: "?prefix=p/a&table=charts", shows: true},
		{path: "?events=" + url.QueryEscape(`{"stream":"app"}`), shows: true},
		{path: "?prefix=q/&events=" + url.QueryEscape(`{"stream":"app"}`)},
	},
	"GET /sql/{vault}/proof": {{path: "?query=SELECT+*+FROM+charts", shows: true}, {path: failingProof, shows: true}, {path: "/%73ql/main/proof" + failingProof, shows: true}},
	"POST /sql/{vault}": {
		{body: `{"sql":"SELECT value FROM graven.keys"}`, shows: true},
		{body: `{"sql":"SELECT line::text::int FROM graven.events WHERE stream = 'app'"}`, shows: true},
	},
	"POST /sql/{vault}/sessions": nil, // see trySQL

	"Get":           {{body: `"key":"p/a","prove":true`, shows: true}, {body: `"key64":"cS9i"`, shows: true}, {body: `"key":"p/a","key64":"cS9i"`}, {body: `"key":"p/b","prove":true`}},
	"List":          {{body: `"prefix":"p/"`, shows: true}, {shows: true}},
	"ListVersions":  {{body: `"key":"p/a"`, shows: true}},
	"Diff":          {{body: `"prefix":"p/","from":{"seq":1}`, shows: true}},
	"Find":          {{body: `"value":"{value}"`}},
	"ListRecords":   {{shows: true}},
	"Follow":        {{shows: true}},
	"Commit":        {{body: failedCondition}},
	"CommitStream":  {{body: failedCondition}},
	"ShowRetention": {{body: `"key":"p/a"`}},
	"Prove": {
		{body: `"subject":"p/a"`, shows: true},
		{body: `"subject":"space:6b:p/a"`, shows: true},
		{body: `"subject":"record:{seq}"`, shows: true},
		{body: `"subject":"history:{\"key\":\"p/a\"}","values":true`, shows: true},
		{body: `"subject":"list:{\"prefix\":\"q/\"}","values":true`, shows: true},
		{body: `"subject":"list:{\"space\":\"73\"}"`, shows: true},
		{body: `"subject":"list:{\"space\":\"00\",\"time\":\"{time}\"}"`, shows: true},
	},
}

// plainMarkerRoutes take no key or value, and get the zero probe.
const plainMarkerRoutes = `GET /, GET /livez, GET /readyz, GET /openapi.json, GET /status, GET /vaults, POST /grpc.health.v1.Health/Check,
	GET /access/{vault}, GET /access/{vault}/self, GET /reads/{vault}, POST /keys/{vault}, POST /documents/{vault},
	GET /anchoring/{vault}, PUT /anchoring/{vault}, GET /anchoring/{vault}/anchors, POST /anchoring/{vault}/anchors,
	POST /authority/{vault}/proposals, POST /checks/{vault}, POST /checks/{vault}/snapshots/{number},
	PUT /cluster/membership, POST /cluster/nodes, DELETE /cluster/nodes/{name}, PUT /cluster/nodes/{name},
	GET /cluster/status, POST /cluster/transfer, POST /cluster/vaults/{vault}/move,
	GET /events/{vault}, POST /events/{vault}/{stream}, PUT /events/{vault}/{stream}, POST /events/{vault}/{stream}/v1/logs,
	GET /policy/{vault}, PUT /policy/{vault}, POST /policy/{vault}/proposals,
	GET /records/{vault}/{seq}/policy, GET /records/{vault}/{seq}/reason, GET /records/{vault}/{seq}/claimed-actor,
	PUT /retention/{vault}/approvals, PUT /retention/{vault}/approvers, PUT /retention/{vault}/bindings,
	GET /retention/{vault}/coverage, GET /retention/{vault}/end, GET /retention/{vault}/expiry, GET /retention/{vault}/effect,
	PUT /retention/{vault}/holds-confirmed, PUT /retention/{vault}/removal, PUT /retention/{vault}/write-off,
	POST /sql/{vault}/sessions/{id}, POST /sync/{vault}/delta, GET /sync/{vault}/position,
	GET /timestamps/{vault}, PUT /timestamps/{vault}, GET /timestamps/{vault}/evidence/{seq},
	POST /timestamps/{vault}/renewals, POST /timestamps/{vault}/stamps, OPTIONS /uploads/{vault}, POST /uploads/{vault},
	DELETE /uploads/{vault}/{id}, HEAD /uploads/{vault}/{id}, OPTIONS /uploads/{vault}/{id}, PATCH /uploads/{vault}/{id},
	GET /witnesses/{vault}, PUT /witnesses/{vault}, POST /witnesses/{vault}/proposals,
	CreateGrant, CreateSnapshot, CreateVault, DropSnapshot, ListGrants, RevokeGrant, GetStatus, ListSnapshots, ListVaults,
	ProveConsistency, ConfirmClock, Dispose, ExtendRetention, GetRetention, ListHolds, PlaceHold, RecordEvent, ReleaseHold,
	SetClass, Shred`

// markerS3 and plainMarkerS3 together have a row for each S3 operation.
var markerS3 = map[string][]markerProbe{
	"GetObject": {
		{shows: true},
		{path: "/main/q/b", shows: true},
		{path: "/main/p/large?partNumber=1", shows: true},
		{path: "/main/p/large", header: "Range: bytes=0-40", shows: true},
		{header: "If-None-Match: *", shows: true},
		{header: "Range: bytes=999-"},
		{header: `If-Match: "other"`},
	},
	"HeadObject":          {{shows: true}},
	"GetObjectAttributes": {{header: "X-Amz-Object-Attributes: ETag,Checksum", shows: true}},
	"ListObjects":         {{shows: true}},
	"ListObjectsV2":       {{path: "/main?list-type=2&prefix=p/", shows: true}},
	"ListObjectVersions":  {{shows: true}},
	"PutObject": {
		{header: "If-None-Match: *"},
		{header: `If-Match: "other"`},
		{path: "/main/copy", header: "X-Amz-Copy-Source: main/p/a", shows: true},
		{path: "/main/copy", header: "X-Amz-Copy-Source: main/p/a\nX-Amz-Copy-Source-If-None-Match: *"},
	},
	"UploadPart":   {{path: "/main/parts?partNumber=1&uploadId={upload}", header: "X-Amz-Copy-Source: main/p/a\nX-Amz-Copy-Source-Range: bytes=0-32", shows: true}},
	"DeleteObject": {{header: `If-Match: "other"`}},
}

const plainMarkerS3 = `ListBuckets, ListMultipartUploads, GetBucketLocation, GetBucketVersioning, GetObjectLockConfiguration,
	GetBucketLifecycleConfiguration, GetBucketCors, GetBucketEncryption, GetBucketAcl, GetBucketLogging,
	GetBucketNotificationConfiguration, GetBucketAccelerateConfiguration, GetBucketRequestPayment, GetBucketPolicy,
	GetBucketTagging, GetBucketReplication, GetBucketWebsite, GetPublicAccessBlock, GetBucketOwnershipControls, HeadBucket,
	PutBucketVersioning, PutObjectLockConfiguration, PutBucketLifecycleConfiguration, PutBucketCors, PutBucketTagging,
	PutBucketEncryption, PutBucketAcl, CreateBucket, DeleteObjects, PostObject, DeleteBucketLifecycle, DeleteBucketCors,
	DeleteBucketPolicy, DeleteBucketTagging, DeleteBucket, PutObjectRetention, PutObjectLegalHold, PutObjectTagging,
	PutObjectAcl, ListParts, GetObjectRetention, GetObjectLegalHold, GetObjectTagging, GetObjectAcl, CreateMultipartUpload,
	CompleteMultipartUpload, AbortMultipartUpload, DeleteObjectTagging`

// rowsOf returns a function that gives each route its probes, and one that checks that no row is left over.
func (m *markedServer) rowsOf(detailed map[string][]markerProbe, plain string) (take func(route string) []markerProbe, done func()) {
	rows := maps.Clone(detailed)
	for route := range strings.SplitSeq(plain, ",") {
		rows[strings.TrimSpace(route)] = []markerProbe{{}}
	}
	take = func(route string) []markerProbe {
		probes, ok := rows[route]
		if !ok {
			m.t.Errorf("%s has no row in this test: add the requests with which it could show a marker", route)
		}
		delete(rows, route)
		return probes
	}
	return take, func() {
		for route := range rows {
			m.t.Errorf("%s has a row, but is not a route", route)
		}
	}
}

// try sends a probe, and if it shows a marker, once more with a disconnect. An endless response is always disconnected.
func (m *markedServer) try(c *http.Client, credential string, p markerProbe, endless bool, build func(markerReader) *http.Request) {
	for _, hangUp := range slices.Compact([]bool{endless, endless || p.shows}) {
		reader := m.newReader(credential)
		r := build(reader)
		how := strings.Join([]string{r.Method, r.URL.RequestURI(), r.Header.Get("Content-Type"), p.header, p.body}, " ")
		received := m.receive(c, r, hangUp)
		found := m.markersIn(received)
		if p.shows && found == nil {
			m.t.Errorf("%s shows no marker: %.700q", how, received)
		}
		for _, k := range found {
			m.seen = append(m.seen, sighting{k.key, reader.Grant.Actor, defaultPurpose, how})
		}
	}
}

func (p markerProbe) withHeaders(r *http.Request) *http.Request {
	for line := range strings.Lines(p.header) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		r.Header.Set(name, value)
	}
	return r
}

func (m *markedServer) tryRoutes() {
	var document struct {
		Paths map[string]map[string]struct {
			OperationID string
			RequestBody any
			Stream      any `json:"x-stream"`
		}
	}
	m.operate("GET", "/openapi.json", "", &document)
	take, done := m.rowsOf(markerRoutes, plainMarkerRoutes)
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, name := range slices.Sorted(maps.Keys(document.Paths[path])) {
			method, operation := strings.ToUpper(name), document.Paths[path][name]
			if strings.HasPrefix(path, "/graven.v1.") {
				for _, p := range take(operation.OperationID) {
					m.tryTyped(path, operation.Stream != nil, p)
				}
				continue
			}
			for _, p := range take(method + " " + path) {
				if operation.RequestBody != nil {
					p.body = cmp.Or(p.body, "{}")
				}
				if !strings.HasPrefix(p.path, "/") {
					p.path = path + p.path
				}
				m.try(m.h1, "", p, false, func(r markerReader) *http.Request {
					return p.withHeaders(m.request(r.Token, method, m.URL+m.fill.Replace(p.path), p.body))
				})
			}
		}
	}
	done()
}

// tryTyped calls a method by Connect and by gRPC.
func (m *markedServer) tryTyped(path string, stream bool, p markerProbe) {
	message := strings.TrimSuffix(`{"vault":"main",`+m.fill.Replace(p.body), ",") + "}"
	framed := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
	call := func(contentType, body string) {
		m.try(m.h2, "", p, strings.HasSuffix(path, "/Follow"), func(reader markerReader) *http.Request {
			r := m.request(reader.Token, "POST", m.URL+path, body)
			r.Header.Set("Content-Type", contentType)
			return r
		})
	}
	call("application/grpc+json", framed)
	if stream {
		call("application/connect+json", framed)
	} else {
		call("application/json", message)
	}
}

// tryS3 takes the operations from the handler's source, because S3 has no request that lists them.
func (m *markedServer) tryS3() {
	signed := func(reader markerReader, method string, p markerProbe) *http.Request {
		r := p.withHeaders(m.request("", method, m.S3+p.path, ""))
		sigv4.Sign(r, strings.TrimPrefix(reader.Grant.Credential, "s3:"), reader.Token, time.Now())
		return r
	}
	tableOrRoute := regexp.MustCompile(`(\w+)Routes = \[\]route\{|\{\s*"(\w+)",\s+"([A-Z]+)",\s+"([\w-]*)"`)
	take, done := m.rowsOf(markerS3, plainMarkerS3)
	var path string
	for _, match := range tableOrRoute.FindAllStringSubmatch(string(readFile(m.t, "../../internal/server/s3/handler.go")), -1) {
		table, name, method, selector := match[1], match[2], match[3], match[4]
		if table != "" {
			path = map[string]string{"service": "/", "bucket": "/main", "object": "/main/p/a"}[table]
			continue
		}
		for _, p := range take(name) {
			p.path = cmp.Or(p.path, strings.TrimSuffix(path+"?"+selector, "?"))
			m.try(m.h1, "s3:", p, false, func(reader markerReader) *http.Request {
				filled := p
				if start, ok := strings.CutSuffix(p.path, "{upload}"); ok {
					created := m.receive(m.h1, signed(reader, "POST", markerProbe{path: "/main/parts?uploads"}), false)
					_, id, _ := strings.Cut(string(created), "<UploadId>")
					id, _, _ = strings.Cut(id, "<")
					filled.path = start + url.QueryEscape(id)
				}
				return signed(reader, method, filled)
			})
		}
	}
	done()
}
