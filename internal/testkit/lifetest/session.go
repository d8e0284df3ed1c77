package lifetest

import (
	"cmp"
	"compress/gzip"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sigv4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/testkit/lifetest/model"
)

// session reaches a site by HTTP, S3 and SQL.
type session struct {
	*site
	api, bucket endpoint
	opened      *store.Store // nil for a deployment
	database    *sql.Session // of that store; nil until it is needed
}

type endpoint struct {
	url    string
	client *http.Client
}

// direct gives requests to a handler, without a network.
type direct struct{ http.Handler }

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), "127.0.0.1:1"
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	d.ServeHTTP(w, r)
	answer := w.Result()
	for name, values := range w.Header() { // S3 writes some names in lower case
		answer.Header[http.CanonicalHeaderKey(name)] = values
	}
	return answer, r.Body.Close()
}

func inProcess(h http.Handler) endpoint {
	return endpoint{"http://localhost", &http.Client{Transport: direct{h}}}
}

// connect runs do with the site's deployment, or else with a server in this process.
func (s *site) connect(do func(*session)) { s.connectWith(server.Options{}, do) }

// connectWith is connect with options for a server in this process.
func (s *site) connectWith(o server.Options, do func(*session)) {
	if s.server != nil {
		c := &http.Client{Transport: &http.Transport{}}
		defer c.CloseIdleConnections()
		do(&session{site: s, api: endpoint{s.server.URL, c}, bucket: endpoint{s.server.S3, c}})
		return
	}
	store, err := local.Open(s.ctx, s.store, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	s.must(err)
	defer func() { s.must(store.Close()) }()
	o.Token = Token
	handler, err := server.New(store, o)
	s.must(err)
	defer handler.Close()
	c := &session{site: s, api: inProcess(handler), bucket: inProcess(handler.S3()), opened: store}
	do(c)
	if c.database != nil {
		s.must(c.database.Close())
	}
}

type response struct {
	t       *testing.T
	request string
	status  int
	header  http.Header
	body    string
}

func (r response) String() string { return fmt.Sprintf("%s: %d %.600s", r.request, r.status, r.body) }

// ok requires a success.
func (r response) ok() response {
	r.t.Helper()
	if r.status >= http.StatusMultipleChoices {
		r.t.Fatal(r)
	}
	return r
}

// request takes headers as names and values in turn.
func (s *session) request(method, url, body string, headers []string) *http.Request {
	r, err := http.NewRequestWithContext(s.ctx, method, url, strings.NewReader(body))
	s.must(err)
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r
}

func (s *session) send(to endpoint, r *http.Request) response {
	a, err := to.client.Do(r)
	s.must(err)
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	s.must(err)
	return response{s.t, r.Method + " " + r.URL.RequestURI(), a.StatusCode, a.Header, string(body)}
}

func (s *session) http(method, path, body string, headers ...string) response {
	r := s.request(method, s.api.url+path, body, headers)
	r.Header.Set("Authorization", "Bearer "+Token)
	return s.send(s.api, r)
}

func (s *session) s3(method, target, body string, headers ...string) response {
	const payload = "UNSIGNED-PAYLOAD"
	r, sum := s.request(method, s.bucket.url+"/main/"+target, body, headers), md5.Sum([]byte(body))
	r.Header.Set("X-Amz-Content-Sha256", payload)
	r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	key := aws.Credentials{AccessKeyID: "admin", SecretAccessKey: Token}
	if s.server != nil {
		key.AccessKeyID, key.SecretAccessKey = s.server.KeyID, s.server.Secret
	}
	s.must(sigv4.NewSigner().SignHTTP(s.ctx, key, r, payload, "s3", "us-east-1", time.Now()))
	return s.send(s.bucket, r)
}

func versionOf(v *model.Version) string { return fmt.Sprintf("%s?versionId=%d", v.Name, v.Seq) }

// listedVersions returns the versions and delete markers that S3 shows, as [versionOf] names them. Each has
// the target of a request for it.
func (s *session) listedVersions() map[string]string {
	type entry struct {
		Key string
		ID  string `xml:"VersionId"`
	}
	var list struct{ Version, DeleteMarker []entry }
	s.must(xml.Unmarshal([]byte(s.s3(http.MethodGet, "?versions", "").ok().body), &list))
	listed := map[string]string{}
	for _, e := range slices.Concat(list.Version, list.DeleteMarker) {
		listed[versionOf(&model.Version{Name: e.Key, ID: model.ID{Seq: s.recordOf(e.ID)}})] = e.Key + "?versionId=" + e.ID
	}
	return listed
}

// targetOf returns that of a request for a version. After a new origin, its id is more than its record.
func (s *session) targetOf(v *model.Version) string {
	if !s.newOrigin {
		return versionOf(v)
	}
	return cmp.Or(s.listedVersions()[versionOf(v)], versionOf(v))
}

// recordOf returns the record of a version id.
func (l *life) recordOf(id string) uint64 {
	seq, _, _ := strings.Cut(id, "-")
	return l.number(seq)
}

// keysOf returns the key of each op of a record.
func (s *session) keysOf(seq uint64) (keys []string) {
	for _, op := range decode[struct{ Key string }](s.life, s.http(http.MethodGet, fmt.Sprint("/records/main/", seq), "").ok().body) {
		keys = append(keys, op.Key)
	}
	return keys
}

func (s *session) valueOf(id model.ID) response {
	return s.http(http.MethodGet, fmt.Sprintf("/records/main/%d/%d", id.Seq, id.Op), "")
}

// textOf returns the text of a version from the answer to its read. It is empty if that is not gzip, but should be.
func (l *life) textOf(v *model.Version, r response) string {
	if !v.Compressed {
		return r.body
	}
	unzipped, err := gzip.NewReader(strings.NewReader(r.body))
	if err != nil {
		return ""
	}
	text, err := io.ReadAll(unzipped)
	l.must(err)
	return string(text)
}

// read returns the state in which a reader finds a version. Wrong bytes end the test.
func (s *session) read(v *model.Version) (model.State, response) {
	var r response
	intact := false
	if v.Kind == model.Row {
		r = s.valueOf(v.ID)
		intact = strings.Contains(r.body, v.Text)
	} else {
		r = s.http(http.MethodGet, fmt.Sprintf("/values/main/%s?seq=%d", v.Name, v.Seq), "")
		intact = s.textOf(v, r) == v.Text
	}
	switch {
	case r.status == http.StatusGone && decode[struct{ Reason string }](s.life, r.body)[0].Reason == "lost":
		return model.WrittenOff, r
	case r.status == http.StatusGone:
		return model.Erased, r
	case r.status != http.StatusOK:
		return model.Missing, r
	case !intact:
		s.t.Fatalf("%v has other bytes: %v", v, r)
	}
	return model.Readable, r
}
