package server_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/server"
)

// form returns the upload of a file, signed with a policy that has some conditions. edit then changes its fields.
func (f *s3Front) form(k s3Key, conditions, file string, edit map[string]string) s3Request {
	stamp := f.began.UTC().Format("20060102T150405Z")
	scope := stamp[:8] + "/us-east-1/s3/aws4_request"
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":%q,"conditions":[{"bucket":"main"},["starts-with","$key","up/"],`+
		`{"x-amz-algorithm":"AWS4-HMAC-SHA256"},{"x-amz-credential":"%s/%s"},{"x-amz-date":%q}%s]}`, f.began.Add(time.Hour).UTC().Format(time.RFC3339), k.id, scope, stamp, conditions))
	sum := []byte("AWS4" + k.secret)
	for _, part := range append(strings.Split(scope, "/"), policy) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	fields := map[string]string{
		"key": "up/${filename}", "Policy": policy, "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": k.id + "/" + scope,
		"X-Amz-Date": stamp, "X-Amz-Signature": fmt.Sprintf("%x", sum),
	}
	maps.Copy(fields, edit)
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for name, value := range fields {
		_ = w.WriteField(name, value) // a buffer takes everything
	}
	part, _ := w.CreateFormFile("file", "a b.txt")
	_, _ = part.Write([]byte(file))
	_ = w.Close()
	r := httptest.NewRequest(http.MethodPost, "/main", nil)
	r.Header.Set("Content-Type", w.FormDataContentType())
	return s3Request{r, body.String()}
}

func TestS3FormIsBoundByItsPolicy(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k, reader := f.key(`"roles":["append","read"]`), f.key(`"roles":["read"]`)
	const sized, typed = `,["content-length-range",2,300000]`, `,["starts-with","$Content-Type","image/"]`
	large := strings.Repeat("x", 300000)
	check := f.unchanged()
	f.expect("SignatureDoesNotMatch", f.form(s3Key{k.id, reader.secret}, "", "v", nil))
	f.expect("AccessDenied", f.form(reader, "", "v", nil))
	for _, edit := range []map[string]string{{"key": "other"}, {"x-amz-meta-extra": "1"}, {"x-amz-object-lock-legal-hold": "ON"}} {
		f.expect("AccessDenied", f.form(k, "", "v", edit))
	}
	f.expect("AccessDenied", f.form(k, typed, "v", map[string]string{"Content-Type": "image/png, text/html"}))
	f.expect("EntityTooSmall", f.form(k, sized, "v", nil))
	f.expect("EntityTooLarge", f.form(k, sized, large+"x", nil))
	f.expect("InvalidPolicyDocument", f.form(k, `,["ends-with","$key","txt"]`, "v", nil))
	cut := f.form(k, "", large, nil)
	f.expect("IncompleteBody", s3Request{cut.Request, cut.body[:len(cut.body)-100]})
	for _, target := range []string{"/main/up/key", "/main?delete"} { // the signature covers neither the path nor the query
		moved := f.form(k, "", "v", nil)
		moved.URL = httptest.NewRequest(http.MethodPost, target, nil).URL
		if got, _ := f.send(moved); got == "ok" {
			t.Errorf("a form is accepted at %s", target)
		}
	}
	check()

	q := f.form(k, sized+typed, large, map[string]string{"Content-Type": "image/png"})
	q.Header.Set("X-Amz-Meta-Unsigned", "1")
	f.ahead.Store(int64(50 * time.Minute))
	if w := f.expect("ok", q); w.Code != http.StatusNoContent {
		t.Errorf("the status is %d", w.Code)
	}
	w := f.expect("ok", f.sign(k, "GET", "/main/up/a%20b.txt", ""))
	if w.Body.String() != large || w.Header().Get("Content-Type") != "image/png" || strings.Contains(fmt.Sprint(w.Header()), "unsigned") {
		t.Errorf("the object has %d bytes and the headers %v", w.Body.Len(), w.Header())
	}
	_, w = f.send(f.form(k, `,["starts-with","$success_action_redirect",""]`, "v", map[string]string{"success_action_redirect": "https://app.example.com/done?a=1"}))
	if to := w.Header().Get("Location"); w.Code != http.StatusSeeOther || !strings.HasPrefix(to, "https://app.example.com/done?a=1&bucket=main&key=up%2Fa+b.txt&etag=") {
		t.Errorf("the status is %d, and the location %q", w.Code, to)
	}
	f.ahead.Store(int64(61 * time.Minute))
	f.expect("AccessDenied", q)
}

func TestS3CORSFollowsTheBucketsRules(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	preflight := func(outcome, bucket, origin, method, headers string) http.Header {
		r := httptest.NewRequest(http.MethodOptions, "/"+bucket+"/k", nil)
		r.Header = http.Header{"Origin": {origin}, "Access-Control-Request-Method": {method}, "Access-Control-Request-Headers": {headers}}
		return f.expect(outcome, s3Request{r, ""}).Header()
	}
	const app = "https://app.example.com"
	preflight("AccessForbidden", "main", app, "PUT", "")
	preflight("AccessForbidden", "absent", app, "PUT", "")
	rules := "<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example.com</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>" +
		"<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>"
	f.expect("AccessDenied", f.sign(f.key(`"roles":["append"]`), "PUT", "/main?cors", rules))
	f.expect("ok", f.sign(s3Root, "PUT", "/main?cors", rules))
	if h := preflight("ok", "main", app, "PUT", "X-Amz-Date, x-amz-meta-a"); h.Get("Access-Control-Allow-Origin") != app || h.Get("Access-Control-Allow-Headers") == "" {
		t.Errorf("the preflight gives %v", h)
	}
	preflight("AccessForbidden", "main", app+".example.org", "PUT", "")
	preflight("AccessForbidden", "main", app, "DELETE", "")
	preflight("AccessForbidden", "main", app, "PUT", "x-other")
	for outcome, k := range map[string]s3Key{"ok": s3Root, "SignatureDoesNotMatch": {"admin", "wrong"}} {
		if h := f.expect(outcome, f.sign(k, "PUT", "/main/k", "v", "Origin", app)).Header(); h.Get("Access-Control-Expose-Headers") != "ETag" {
			t.Errorf("%s has the headers %v", outcome, h)
		}
	}
	f.expect("ok", f.sign(s3Root, "DELETE", "/main?cors", ""))
	preflight("AccessForbidden", "main", app, "PUT", "")
}
