package s3

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"graven/internal/server/s3/sigv4"
	"graven/internal/testkit/hostile"
)

// withinBound serves a request of size bytes, and checks what it allocates.
func (c *client) withinBound(name string, r *http.Request, size int) response {
	c.T.Helper()
	w, who := httptest.NewRecorder(), &caller{client: c}
	taken := hostile.Allocated(func() {
		if err := openForm(r); err != nil {
			WriteError(w, r, err)
			return
		}
		c.handler.Serve(w, r, who)
	})
	if taken > 64*int64(size)+4<<20+4*who.reserved || w.Code == http.StatusInternalServerError {
		c.T.Errorf("%s %.40s with %.100q: %d bytes reserve %d and take %d: %d %.200s", r.Method, r.URL, name, size, who.reserved, taken, w.Code, w.Body)
	}
	return response{w}
}

// documents names the nested elements in the body of each PUT and POST. A body that is not XML has none.
var documents = map[string]string{
	"PutBucketVersioning":             "VersioningConfiguration Status",
	"PutObjectLockConfiguration":      "ObjectLockConfiguration Rule DefaultRetention",
	"PutBucketLifecycleConfiguration": "LifecycleConfiguration Rule Filter",
	"PutBucketCors":                   "CORSConfiguration CORSRule AllowedOrigin",
	"PutBucketTagging":                "Tagging TagSet Tag",
	"PutBucketEncryption":             "ServerSideEncryptionConfiguration Rule",
	"PutBucketAcl":                    "AccessControlPolicy AccessControlList Grant",
	"CreateBucket":                    "CreateBucketConfiguration Tags Tag",
	"DeleteObjects":                   "Delete Object Key",
	"PutObjectRetention":              "Retention Mode",
	"PutObjectLegalHold":              "LegalHold Status",
	"PutObjectTagging":                "Tagging TagSet Tag",
	"PutObjectAcl":                    "AccessControlPolicy AccessControlList Grant",
	"CompleteMultipartUpload":         "CompleteMultipartUpload Part ETag",
	"PostObject":                      "", "UploadPart": "", "PutObject": "", "CreateMultipartUpload": "",
}

// documentPatterns makes a document wide at each of its nested elements, and deep and long at the last.
func documentPatterns(elements []string) (patterns []string) {
	var before, after string
	for i, name := range elements {
		if i > 0 {
			patterns = append(patterns, before+"«<"+name+"/>»"+after, before+"«<a/>»"+after)
		}
		before, after = before+"<"+name+">", "</"+name+">"+after
	}
	for _, content := range []string{"«<a>»", `<a «a=""»/>`, `«"»`} {
		patterns = append(patterns, before+content+after)
	}
	return patterns
}

func TestBodiesCostAMultipleOfTheirSize(t *testing.T) {
	c, rng := newClient(t), rand.New(rand.NewPCG(81, 5))
	c.put("k", "text")
	upload := c.want("200", "POST /main/k?uploads", "").text("UploadId")
	for i, o := range slices.Concat(bucketRoutes, objectRoutes) {
		if o.method != http.MethodPut && o.method != http.MethodPost {
			continue
		}
		elements, known := documents[o.name]
		if !known {
			t.Errorf("%s has no row in documents", o.name)
		}
		target, size, patterns := "/main?", smallDocument-1024, documentPatterns(strings.Fields(elements))
		if i >= len(bucketRoutes) {
			target = "/main/k?"
		}
		target += strings.Replace(o.selector, "uploadId", "uploadId="+upload, 1)
		switch o.name {
		case "UploadPart":
			target += "&partNumber=1"
		case "DeleteObjects", "CompleteMultipartUpload":
			size, patterns = 256<<10, append(patterns, "<Delete><Object><Key>k</Key><ETag>«a,»</ETag></Object></Delete>")
		}
		for name, body := range hostile.Malformed(rng, hostile.Patterns(size, patterns...)) {
			c.withinBound(name, httptest.NewRequest(o.method, target, bytes.NewReader(body)), len(body))
		}
	}
	c.want("400 MaxMessageLengthExceeded", "POST /main?delete", "<Delete>"+strings.Repeat("<a>", maxNodes))
}

func TestChunksHeadersAndParametersCostAMultipleOfTheirSize(t *testing.T) {
	const size = 60 << 10
	c := newClient(t)
	r := httptest.NewRequest(http.MethodPut, "/main/k", strings.NewReader(strings.Repeat("1\r\na\r\n", size)+"0\r\n\r\n"))
	r.Header.Set("X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
	r.Header.Set("X-Amz-Decoded-Content-Length", fmt.Sprint(size))
	c.equal("chunks of one byte", c.withinBound("chunks", r, 6*size).outcome(), "200")
	for name, text := range hostile.Patterns(size, "bytes=«0-0,»", "«a,»", "«k#=a&»", "«a&»", "«9»", "«%22»") {
		for _, use := range []string{"GET Range", "GET If-None-Match", "PUT X-Amz-Tagging", "PUT Content-Encoding", "PUT X-Amz-Copy-Source", "PUT X-Amz-Meta-A"} {
			method, header, _ := strings.Cut(use, " ")
			r := httptest.NewRequest(method, "/main/k", nil)
			r.Header.Set(header, string(text))
			c.withinBound(header+": "+name, r, size)
		}
		for query := range strings.FieldsSeq("prefix delimiter max-keys marker list-type=2&continuation-token versions&key-marker uploads&prefix") {
			c.withinBound(name, httptest.NewRequest(http.MethodGet, "/main?"+query+"="+string(text), nil), size)
		}
	}
}

const formType = "multipart/form-data; boundary=B"

func formRequest(body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/main", strings.NewReader(body))
	r.Header.Set("Content-Type", formType)
	return r
}

// openForm verifies a form as the server does.
func openForm(r *http.Request) error {
	if r.Header.Get("Content-Type") != formType {
		return nil
	}
	s, err := sigv4.Parse(r)
	if err == nil {
		err = new(sigv4.Verifier).Verify(r, s, "secret", time.Time{})
	}
	if err == nil {
		_, err = s.Open(r)
	}
	return err
}

func policyWith(conditions string) string {
	return base64.StdEncoding.EncodeToString([]byte(`{"expiration":"2200-01-01T00:00:00Z","conditions":[` + conditions + `]}`))
}

// formWith returns a form whose policy covers its fields. Each of the further conditions follows a comma.
func formWith(filename, conditions string, fields ...string) string {
	fields = append(fields, "x-amz-algorithm=AWS4-HMAC-SHA256", "x-amz-date=20270301T000000Z",
		"x-amz-credential=KEY/20270301/us-east-1/s3/aws4_request")
	const part = "--B\r\nContent-Disposition: form-data; name=%s\r\n\r\n%s\r\n"
	var form strings.Builder
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		fmt.Fprintf(&form, part, name, value)
		conditions += `,["starts-with","$` + name + `",""]`
	}
	policy, sum := policyWith(`{"bucket":"main"}`+conditions), []byte("AWS4secret")
	for _, text := range []string{"20270301", "us-east-1", "s3", "aws4_request", policy} {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(text))
		sum = mac.Sum(nil)
	}
	fmt.Fprintf(&form, part+part+part+"--B--\r\n", "policy", policy, "x-amz-signature", hex.EncodeToString(sum), "file; filename="+filename, "content")
	return form.String()
}

func TestFormsCostAMultipleOfTheirSize(t *testing.T) {
	c := newClient(t)
	c.put("first", "the first write sets up the vault's files")
	many := func(pattern string) string { return string(hostile.Expand(pattern, 24<<10)) }
	for name, row := range map[string][2]string{
		"plain":      {formWith("f", "", "key=${filename}"), "204"},
		"file names": {formWith(many("«f»"), "", "key="+many("«${filename}»")), "400 KeyTooLongError"},
		"types":      {formWith("f", many(`«,["starts-with","$content-type",""]»,{"key":""}`), "key=k", "content-type="+many("«,»")), "403 AccessDenied"},
		"wide":       {formWith("f", many(`«,{"":0}»`), "key=k"), "403 AccessDenied"},
		"deep":       {formWith("f", many(`,«[[[» «]]]   »`), "key=k"), "400 InvalidPolicyDocument"},
		"tags":       {formWith("f", "", "key=k", "tagging="+many("<Tagging><TagSet>«<Tag/>»</TagSet></Tagging>")), "400 InvalidTag"},
	} {
		c.equal(name, c.withinBound(name, formRequest(row[0]), len(row[0])).outcome(), row[1])
	}
	for _, size := range []int{0, smallObject, smallObject + 1, smallObject + 2} {
		file := strings.Repeat("x", size)
		r := formRequest(strings.Replace(formWith("f", "", "key=k"), "\r\ncontent\r\n", "\r\n"+file+"\r\n", 1))
		c.Must(openForm(r))
		c.handler.Serve(httptest.NewRecorder(), r, &caller{client: c})
		c.has("k", file)
	}
	for name, body := range hostile.Text(rand.New(rand.NewPCG(81, 6)), formWith("f", "", "key=k"), 60<<10) {
		c.withinBound(name, formRequest(string(body)), len(body))
	}
}

// A form is refused as the client's fault and writes nothing, or it stores bytes of its body at the location in the answer.
func FuzzForm(f *testing.F) {
	f.Add(formWith("f", "", "key=a/${filename}", "content-type=text/plain", "tagging=<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>"))
	f.Add(formWith("f", `,["content-length-range",1,9]`, "key=k", "success_action_status=201"))
	f.Fuzz(func(t *testing.T, body string) {
		if openForm(formRequest(body)) != nil { // most inputs need no store
			return
		}
		c := newClient(t)
		c.put("first", "the first write sets up the vault's files")
		before := c.Vault.Status().Versions
		r := c.withinBound(body, formRequest(body), len(body))
		if wrote := c.Vault.Status().Versions != before; wrote != (r.Code < http.StatusBadRequest) {
			t.Fatalf("%s, and a write: %v", r.outcome(), wrote)
		}
		if r.Code < http.StatusMultipleChoices && !strings.Contains(body, c.want("200", "GET "+r.header("Location"), "").Body.String()) {
			t.Fatal("the object is not from the form")
		}
	})
}

// A condition on the start of the type holds if it holds for each type in the list.
func FuzzFormPolicy(f *testing.F) {
	for _, types := range []string{"image/png", "image/png, image/gif", "image/png,text/html", "image/png,", "image", ""} {
		f.Add(types, "image/")
		f.Add(types, types)
	}
	f.Fuzz(func(t *testing.T, types, start string) {
		_, _ = checkPolicy(map[string]string{"policy": policyWith(start)}, time.Time{}) // it must not panic
		condition, _ := json.Marshal([]string{"starts-with", "$Content-Type", start})
		_, err := checkPolicy(map[string]string{"policy": policyWith(string(condition)), "content-type": types}, time.Time{})
		other := slices.ContainsFunc(strings.Split(strings.ReplaceAll(types, ", ", ","), ","), func(one string) bool { return !strings.HasPrefix(one, start) })
		if utf8.ValidString(start) && other != (err != nil) {
			t.Fatalf("%q with the start %q gives %v", types, start, err)
		}
	})
}
