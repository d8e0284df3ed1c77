package s3

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/testkit/retentiontest"
)

func etagOf(body string) string { return fmt.Sprintf(`"%x"`, md5.Sum([]byte(body))) }

// large is stored in chunks.
var large = strings.Repeat("0123456789abcdefg", 20_000)

const helloCRC = "NhCmhg=="

func TestPutAndGet(t *testing.T) {
	c := newClient(t)
	stored := []string{"Content-Type: text/plain", "Cache-Control: max-age=5", "x-amz-meta-owner: Zoë", "Content-Encoding: gzip"}
	id := c.put("a//../b", "hello", append(stored, "x-amz-checksum-crc32: "+helloCRC, "x-amz-tagging: b=2&a=1")...)
	r := c.want("200", "HEAD /main/a//../b", "", "x-amz-checksum-mode: ENABLED")
	for _, h := range append(stored, "ETag: "+etagOf("hello"), "x-amz-checksum-crc32: "+helloCRC, "Content-Length: 5",
		"x-amz-version-id: "+id, "Last-Modified: Tue, 15 Jan 2030 12:00:00 GMT", "x-amz-tagging-count: 2") {
		name, value, _ := strings.Cut(h, ": ")
		c.equal(name, r.header(name), value)
	}
	c.equal("tags", c.want("200", "GET /main/a//../b?tagging", "").texts("Key", "Value"), "[a 1 b 2]")
	c.equal("an overridden header", c.has("a//../b?response-content-type=a/b", "hello").header("Content-Type"), "a/b")
	presigned := c.want("200", "PUT /main/presigned?X-Amz-Signature=0&response-content-type=a/b&trace=1", "hello")
	c.equal("the warning", presigned.header("Graven-Warning"), `these query parameters were ignored: "trace"`)
	c.has("presigned", "hello")
	e, err := c.Vault.View().Get([]byte("a//../b"))
	c.equal("the ordinary key", fmt.Sprintln(e.Seq, e.Type, e.Value, err), fmt.Sprintln(id, "text/plain", r.header("Graven-Value-Id"), nil))

	for key, body := range map[string]string{"empty": "", "large": large, strings.Repeat("k", 1024): "long"} {
		c.put(key, body)
		c.equal("ETag", c.has(key, body).header("ETag"), etagOf(body))
	}
	c.Put("a//../b", []byte("native"), "", "")
	r = c.has("a//../b", "native")
	if !strings.HasSuffix(r.header("ETag"), `-1"`) || r.header("x-amz-meta-owner") != "" {
		t.Errorf("a value of another API has the headers %v", r.Header())
	}
	c.has("a//../b?versionId="+id, "hello")
}

func TestRefusals(t *testing.T) {
	c := newClient(t)
	c.put("k", "hello")
	for _, bad := range [][]string{
		{"404 NoSuchBucket", "GET /other/k"},
		{"404 NoSuchKey", "GET /main/other"},
		{"404 NoSuchVersion", "GET /main/k?versionId=99"},
		{"404 NoSuchVersion", "GET /main/k?versionId=null"},
		{"400 InvalidArgument", "GET /main/k?versionId=01"},
		{"400 KeyTooLongError", "PUT /main/" + strings.Repeat("k", 1025)},
		{"400 InvalidURI", "PUT /main/%ff"},
		{"400 BadDigest", "PUT /main/k", "x-amz-checksum-crc32: " + helloCRC},
		{"400 MetadataTooLarge", "PUT /main/k", "x-amz-meta-a: " + strings.Repeat("v", 2048)},
		{"400 InvalidTag", "PUT /main/k", "x-amz-tagging: a=1&a=2"},
		{"400 InvalidStorageClass", "PUT /main/k", "x-amz-storage-class: GLACIER"},
		{"400 InvalidArgument", "PUT /main/k", "x-amz-object-lock-mode: COMPLIANCE"},
		{"400 InvalidArgument", "PUT /main/k", "x-amz-object-lock-mode: COMPLIANCE", "x-amz-object-lock-retain-until-date: 2020-01-01T00:00:00Z"},
		{"400 InvalidArgument", "PUT /main/k", "x-amz-object-lock-legal-hold: yes"},
		{"400 InvalidArgument", "PUT /main/k", "x-amz-copy-source: main"},
		{"400 InvalidRequest", "PUT /main/k", "x-amz-copy-source: main/k"},
		{"400 InvalidArgument", "GET /main?max-keys=-1"},
		{"400 InvalidArgument", "GET /main?encoding-type=hex"},
		{"400 InvalidArgument", "GET /main?list-type=2&continuation-token=" + makeToken(99, "k")},
		{"400 MalformedXML", "POST /main?delete"},
		{"400 MalformedXML", "PUT /main/k?retention"},
		{"501 NotImplemented", "PUT /main/k?acl", "x-amz-grant-read: id=other"},
		{"501 NotImplemented", "POST /main/k?restore"},
		{"501 NotImplemented", "PUT /main/k?partNumber=1"},
		{"501 NotImplemented", "PUT /main/k?trace=1"},
		{"501 NotImplemented", "PUT /main/k?X-Amz-Signature=0&uploadid=1"},
		{"501 NotImplemented", "PUT /main/k?X-Amz-Signature=0&If-None-Match=*"},
		{"501 NotImplemented", "PUT /main/k?X-Amz-Signature=0&compose"},
		{"501 NotImplemented", "DELETE /main/k?X-Amz-Signature=0&trace=1"},
		{"501 NotImplemented", "GET /main/k?torrent"},
		{"501 NotImplemented", "PUT /main?policy"},
		{"501 NotImplemented", "PUT /main?replication"},
		{"501 NotImplemented", "DELETE /main?encryption"},
		{"501 NotImplemented", "PUT /main/k", "x-amz-acl: public-read"},
		{"501 NotImplemented", "PUT /main/k", "x-amz-server-side-encryption: aws:kms"},
	} {
		c.want(bad[0], bad[1], "body", bad[2:]...)
	}
	c.want("400 BadDigest", "PUT /main/k", large, "Content-MD5: "+strings.Repeat("A", 22)+"==")
	c.as("reader", Read).want("403 AccessDenied", "PUT /main/k", "")
	c.as("writer", Write).want("403 AccessDenied", "PUT /main/copy", "", "x-amz-copy-source: main/k")
	c.has("k", "hello")
}

func TestBuckets(t *testing.T) {
	c := newClient(t)
	c.want("200", "PUT /second", "<CreateBucketConfiguration><LocationConstraint>eu</LocationConstraint></CreateBucketConfiguration>")
	c.want("200", "HEAD /second", "")
	c.want("409 BucketAlreadyOwnedByYou", "PUT /second", "")
	c.want("400 InvalidBucketName", "PUT /a_b", "")
	c.equal("a page", c.want("200", "GET /?max-buckets=1", "").texts("Bucket/Name", "ContinuationToken"), "[main main]")
	c.equal("the next", c.want("200", "GET /?continuation-token=main", "").texts("Bucket/Name", "ContinuationToken"), "[second]")
	c.equal("location", c.want("200", "GET /second?location", "").texts("LocationConstraint"), []string{""})
	c.equal("versioning", c.want("200", "GET /second/?versioning", "").text("VersioningConfiguration/Status"), "Enabled")
	c.want("409 InvalidBucketState", "PUT /second?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
}

func TestRangesAndConditions(t *testing.T) {
	c := newClient(t)
	c.put("k", large)
	for spec, body := range map[string]string{"3-5": large[3:6], "-4": large[len(large)-4:], "7-": large[7:], "0-99999999999999999999": large} {
		c.equal(spec, c.want("206", "GET /main/k", "", "Range: bytes="+spec).Body.String() == body, true)
	}
	etag := etagOf(large)
	for _, h := range [][]string{
		{"416 InvalidRange", "Range: bytes=340000-"},
		{"416 InvalidRange", "Range: bytes=-0"},
		{"200", "Range: bytes=5-3"},
		{"200", "Range: bytes=0-1", `If-Range: "other"`},
		{"304", "If-None-Match: " + strings.Trim(etag, `"`)},
		{"304", "If-Modified-Since: Tue, 15 Jan 2030 12:00:00 GMT"},
		{"412 PreconditionFailed", `If-Match: "other"`},
		{"412 PreconditionFailed", "If-Unmodified-Since: Tue, 15 Jan 2030 11:59:59 GMT"},
		{"200", "If-Match: " + etag, "If-Unmodified-Since: Tue, 15 Jan 2030 11:59:59 GMT"},
	} {
		c.want(h[0], "GET /main/k", "", h[1:]...)
	}
}

func FuzzRange(f *testing.F) {
	for _, seed := range []string{"bytes=0-4", "bytes=-9", "bytes=3-", "bytes=1-2,4-5", "bytes=99999999999999999999-"} {
		f.Add(seed, uint32(7))
	}
	f.Fuzz(func(t *testing.T, text string, size uint32) {
		for _, parse := range []func(string, int64) (span, error){parseRange, copyRange} {
			if s, err := parse(text, int64(size)); err == nil && (s.offset < 0 || s.size < 0 || s.offset+s.size > int64(size)) {
				t.Errorf("%q of %d bytes is %+v", text, size, s)
			}
		}
	})
}

func TestConditionalWrites(t *testing.T) {
	c := newClient(t)
	c.want("404 NoSuchKey", "PUT /main/k", "a", "If-Match: *")
	c.put("k", "a", "If-None-Match: *")
	c.want("412 PreconditionFailed", "PUT /main/k", "b", "If-None-Match: *")
	id := c.put("k", "b", "If-Match: "+etagOf("a"))
	c.want("412 PreconditionFailed", "DELETE /main/k", "", "If-Match: "+etagOf("a"))
	r := c.want("200", "POST /main?delete", "<Delete><Object><Key>k</Key><ETag>"+etagOf("a")+"</ETag></Object></Delete>")
	c.equal("a batch", r.text("Error/Code"), "PreconditionFailed")

	c.beforeCommit = func() { c.want("204", "DELETE /main/k?versionId="+id, "") }
	c.want("412 PreconditionFailed", "PUT /main/k", "c", "If-Match: "+etagOf("b"))
	c.beforeCommit = func() { c.put("k", "d") }
	c.want("412 PreconditionFailed", "PUT /main/k", "c", "If-Match: "+etagOf("a"))
	c.beforeCommit = func() { c.put("k", "d") }
	c.put("k", large, "If-Match: "+etagOf("d")) // the staged value outlives the conflict
	c.has("k", large)
	c.want("204", "DELETE /main/k", "", "If-Match: "+etagOf(large))
	c.put("k", "e", "If-None-Match: *")
}

func TestDeletes(t *testing.T) {
	c := newClient(t)
	first, second := c.put("k", "1"), c.put("k", "2")
	marker := c.want("204", "DELETE /main/k", "").header("x-amz-version-id")
	c.equal("a deleted key", c.want("404 NoSuchKey", "GET /main/k", "").header("x-amz-delete-marker"), true)
	c.want("405 MethodNotAllowed", "GET /main/k?versionId="+marker, "")
	c.equal("a deleted marker", c.want("204", "DELETE /main/k?versionId="+marker, "").header("x-amz-delete-marker"), true)
	c.has("k", "2")
	c.want("204", "DELETE /main/k?versionId="+second, "")
	c.want("204", "DELETE /main/k?versionId="+second, "")
	c.want("404 NoSuchVersion", "GET /main/k?versionId="+second, "")
	c.has("k", "1")

	policy, number := c.Vault.Policy()
	policy.Once = []string{"k-once"}
	_, err := c.Vault.SetPolicy(t.Context(), policy, number)
	c.Must(err)
	once := c.put("k-once", "1")
	c.want("403 AccessDenied", "PUT /main/k-once", "2")
	narrow := c.as("narrow", Write)
	narrow.prefix = "k"
	r := narrow.want("200", "POST /main?delete", "<Delete>"+objectXML("other", "")+objectXML("k-absent", "")+objectXML("k-absent", "")+
		objectXML("k", first)+objectXML("k", first)+objectXML("k", "x")+objectXML("k-once", "")+objectXML("k-once", once)+"</Delete>")
	c.equal("deleted", r.texts("Deleted/Key", "Deleted/DeleteMarker"), "[k-absent true k-absent true k k]")
	c.equal("refused", r.texts("Error/Key", "Error/Code"), "[other AccessDenied k InvalidArgument k-once AccessDenied k-once AccessDenied]")
	c.want("404 NoSuchKey", "GET /main/k", "")
	c.has("k-once", "1")
	c.check()
}

func objectXML(key, version string) string {
	return "<Object><Key>" + key + "</Key><VersionId>" + version + "</VersionId></Object>"
}

func TestCopy(t *testing.T) {
	c := newClient(t)
	c.want("200", "PUT /second", "")
	key := url.PathEscape("a b+?é")
	id := c.put(key, "hello", "x-amz-meta-a: 1", "x-amz-checksum-crc32: "+helloCRC)
	c.put(key, large)
	r := c.want("200", "PUT /second/k", "", "x-amz-copy-source: /main/"+key+"?versionId="+id, "x-amz-meta-a: 2")
	c.equal("the result", r.texts("CopyObjectResult/ETag", "ChecksumCRC32"), []string{etagOf("hello"), helloCRC})
	c.equal("copied metadata", c.want("200", "HEAD /second/k", "").header("x-amz-meta-a"), 1)
	c.put(key, "", "x-amz-copy-source: main/"+key, "x-amz-metadata-directive: REPLACE", "x-amz-meta-a: 2")
	c.equal("replaced metadata", c.has(key, large).header("x-amz-meta-a"), 2)
	c.want("412 PreconditionFailed", "PUT /main/k", "", "x-amz-copy-source: second/k", "x-amz-copy-source-if-none-match: "+etagOf("hello"))
}

func TestCopiesStayEncrypted(t *testing.T) {
	c := newClient(t)
	c.Class("people", "1d", retention.Governance, true)
	c.Put("anonymous", []byte("hello"), "people", "")
	c.Put("personal", []byte("hello"), "people", "ann")
	c.want("400 InvalidRequest", "PUT /main/k", "", "x-amz-copy-source: main/anonymous")
	c.want("400 InvalidRequest", "PUT /main/k?partNumber=1&uploadId="+c.beginUpload("k"), "", "x-amz-copy-source: main/anonymous")
	c.Class("main", "1d", retention.Governance, true)
	c.want("400 InvalidRequest", "PUT /main/k", "", "x-amz-copy-source: main/personal")
	c.put("k", "", "x-amz-copy-source: main/anonymous")
	c.has("k", "hello")
}

func TestComparingAnETagIsARead(t *testing.T) {
	c := newClient(t)
	c.put("pin", "1234")
	writer := c.as("writer", Write)
	for _, guess := range []string{"1234", "0000"} {
		for _, request := range []string{"PUT /main/pin", "POST /main/pin?uploads", "DELETE /main/pin"} {
			writer.want("403 AccessDenied", request, "", "If-Match: "+etagOf(guess))
			writer.want("403 AccessDenied", request, "", "If-None-Match: "+etagOf(guess))
		}
		r := writer.want("200", "POST /main?delete", "<Delete><Object><Key>pin</Key><ETag>"+etagOf(guess)+"</ETag></Object></Delete>")
		c.equal("a batch", r.text("Error/Code"), "AccessDenied")
	}
	writer.put("new", "value", "If-None-Match: *")
}

func TestDocumentsAsOtherClientsReadThem(t *testing.T) {
	c := newClient(t)
	c.put("a%01%3Cb", "hello")
	for request, want := range map[string]string{
		"GET /main?list-type=2&metadata=true": "<Key>a&#x1;&lt;b</Key>",
		"GET /main?Version=2006-03-01":        "<Key>a&#x1;&lt;b</Key>",
		"GET /main?versions&delimiter=%3C":    "<Prefix>a&#x1;&lt;</Prefix>",
		"GET /main?versions":                  "<Version><Key>",
		"GET /main?list-type=2&prefix=a%01":   "<Contents><Key>",
		"POST /main/a%01?uploads":             "<Key>a&#x1;</Key>",
	} {
		if body := c.want("200", request, "").Body.String(); !strings.Contains(body, want) || strings.Contains(body, `xmlns=""`) {
			t.Errorf("%s: expected %s in %s", request, want, body)
		}
	}
	if body := c.want("200", "PUT /main/k", "", "x-amz-copy-source: main/a%01%3Cb", "x-amz-checksum-algorithm: CRC32").Body.String(); strings.Contains(body, `xmlns=""`) {
		t.Errorf("an element has no namespace: %s", body)
	}
}

func TestEncryptedObjects(t *testing.T) {
	c := newClient(t)
	c.Class("main", "1d", retention.Governance, true)
	c.put("large", large, "x-amz-meta-name: Lovelace")
	c.Put("native", []byte("hello"), "", "")
	c.equal("caching", c.has("large", large).header("Cache-Control"), "no-store")
	c.has("native", "hello")
	c.equal("sizes", c.want("200", "GET /main", "").texts("Size"), []int{len(large), 5})
	c.uploadPart("pending", c.beginUpload("pending"), 1, large)
	for name, text := range retentiontest.Files(t, c.Disk) {
		for _, secret := range []string{large[:34], "Lovelace", strings.Trim(etagOf(large), `"`)} {
			if bytes.Contains(text, []byte(secret)) {
				t.Errorf("%s has %q in clear text", name, secret)
			}
		}
	}
	c.Clock.Pass(2 * day)
	_, err := disposal.RetentionOf(c.Vault).Dispose(t.Context(), retention.DisposeRequest{Change: retentiontest.By})
	c.Must(err)
	c.want("410 ObjectErased", "GET /main/large", "")
	c.equal("sizes after the erasure", c.want("200", "GET /main", "").texts("Size"), []int{len(large), 5})
	c.equal("states after the erasure", c.want("200", "GET /main", "").texts("GravenState"), []string{"erased", "erased"})
	c.want("410 ObjectErased", "PUT /main/native", "hello", "If-None-Match: *")
	c.check()
}

// TestPutIsOneTransaction guards the cost of a plain put.
func TestPutIsOneTransaction(t *testing.T) {
	c := newClient(t)
	before := c.Vault.View().Size()
	c.put("k", "hello")
	ops, err := c.Vault.View().Ops(before)
	c.Must(err)
	if len(ops) != 2 || ops[0].If != nil || c.Vault.View().Size() != before+2 {
		t.Errorf("a put wrote %d records, with the ops %+v", c.Vault.View().Size()-before, ops)
	}
}
