package s3

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func tagging(pairs ...string) string {
	var text strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		fmt.Fprintf(&text, "<Tag><Key>%s</Key><Value>%s</Value></Tag>", pairs[i], pairs[i+1])
	}
	return "<Tagging><TagSet>" + text.String() + "</TagSet></Tagging>"
}

// nowhere fails the test if a file of the store has a text.
func (c *client) nowhere(secret string) {
	c.T.Helper()
	for name, text := range retentiontest.Files(c.T, c.Disk) {
		if bytes.Contains(text, []byte(secret)) {
			c.T.Errorf("%s has %q in clear text", name, secret)
		}
	}
}

func (c *client) dispose() *retention.DisposeReport {
	c.T.Helper()
	r, err := disposal.RetentionOf(c.Vault).Dispose(context.Background(), retention.DisposeRequest{})
	c.Must(err)
	return r
}

func TestOnlyTheRootDeclaresTheNamespace(t *testing.T) {
	c := newClient(t)
	c.put("a/b", "hello", "x-amz-checksum-crc32: "+helloCRC)
	c.put("c", "")
	for _, request := range []string{"/main?delimiter=/", "/main?list-type=2", "/main?versions", "/main/a/b?attributes", "/main/c?tagging"} {
		text := c.want("200", "GET "+request, "", "x-amz-object-attributes: Checksum").Body.String()
		if strings.Count(text, "xmlns=") != 1 || strings.Contains(text, "&#34;") {
			t.Errorf("%s: %s", request, text)
		}
	}
}

func TestTagsBelongToAVersion(t *testing.T) {
	c := newClient(t)
	first := c.put("k", "one", "x-amz-tagging: a=1")
	c.put("k", "two")
	tags := func(target string) []string {
		return c.want("200", "GET /main/"+target, "").texts("Tag/Key", "Tag/Value")
	}
	c.want("200", "PUT /main/k?tagging", tagging("b", "2", "c", ""))
	c.equal("tags", tags("k?tagging"), "[b 2 c ]")
	c.equal("their count", c.has("k", "two").header("x-amz-tagging-count"), "2")
	c.equal("those of the first version", tags("k?tagging&versionId="+first), "[a 1]")
	c.put("copy", "", "x-amz-copy-source: main/k")
	c.equal("those of a copy", tags("copy?tagging"), "[b 2 c ]")
	c.want("204", "DELETE /main/k?tagging&versionId="+first, "")
	c.equal("deleted tags", tags("k?tagging&versionId="+first), "[]")
	c.want("400 InvalidTag", "PUT /main/k?tagging", tagging("b", "1", "b", "2"))
	c.want("404 NoSuchKey", "PUT /main/absent?tagging", tagging())
	c.as("reader", Read).want(denied, "PUT /main/k?tagging", tagging())
	c.equal("versions", len(c.want("200", "GET /main?versions&prefix=k", "").texts("Version/Key")), 2)

	c.want("404 NoSuchTagSet", "GET /main?tagging", "")
	c.want("204", "PUT /main?tagging", tagging("team", "ops"))
	c.equal("tags of the bucket", tags("?tagging"), "[team ops]")
	c.check()
}

func TestLaterTagsAreErasedWithTheirObject(t *testing.T) {
	c := newClient(t)
	c.Class("main", "none", retention.Governance, true)
	c.put("k", "scan", "x-amz-meta-graven-data-subject: anna")
	c.want("200", "PUT /main/k?tagging", tagging("diagnosis", "measles"))
	c.equal("tags", c.want("200", "GET /main/k?tagging", "").text("Tag/Value"), "measles")
	c.nowhere("measles")
	c.put("unnamed", "scan", "Graven-Data-Subject: anna")
	c.want("400 InvalidRequest", "PUT /main/unnamed?tagging", tagging("diagnosis", "measles"))
	report, err := retentionadmin.New(c.Vault).Shred(context.Background(), retention.ShredRequest{DataSubject: "anna"})
	c.Must(err)
	c.equal("values that were shredded", report.Shredded[0].Values, 5)
	c.want("410 ObjectErased", "GET /main/k?tagging", "")
	c.check()
}

func TestEncryptionHeaderNeedsAnEncryptedClass(t *testing.T) {
	const header = "x-amz-server-side-encryption"
	c := newClient(t)
	c.put("clear", "v")
	for _, request := range []string{"PUT /main/k", "POST /main/k?uploads"} {
		c.want("400 InvalidRequest", request, "", header+": AES256")
	}
	c.want("400 InvalidRequest", "PUT /main/k", "", header+": AES256", "x-amz-copy-source: main/clear")
	c.want("404 ServerSideEncryptionConfigurationNotFoundError", "GET /main?encryption", "")
	c.Class("main", "none", retention.Governance, true)
	c.equal("a put", c.want("200", "PUT /main/k", "a secret text", header+": AES256").header(header), "AES256")
	c.equal("a get", c.has("k", "a secret text").header(header), "AES256")
	c.equal("an earlier object", c.has("clear", "v").header(header), "")
	c.equal("the bucket", c.want("200", "GET /main?encryption", "").text("SSEAlgorithm"), "AES256")
	c.want("501 NotImplemented", "PUT /main/k", "", header+": aws:kms")
	c.want("501 NotImplemented", "PUT /main/k", "", header+"-customer-algorithm: AES256")
	c.nowhere("a secret text")
}

func lifecycle(rules ...string) string {
	return "<LifecycleConfiguration><Rule>" + strings.Join(rules, "</Rule><Rule>") + "</Rule></LifecycleConfiguration>"
}

func TestLifecycleRulesPrune(t *testing.T) {
	const afterADay = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
	c := newClient(t)
	old := map[string]string{}
	for _, key := range []string{"logs/a", "off/a", "other"} {
		old[key] = c.put(key, strings.Repeat(key, 100_000))
		c.put(key, "new")
	}
	rules := lifecycle("<ID>logs</ID><Filter><Prefix>logs/</Prefix></Filter><Status>Enabled</Status>"+afterADay,
		"<ID>off</ID><Prefix>off/</Prefix><Status>Disabled</Status>"+afterADay)
	c.want("404 NoSuchLifecycleConfiguration", "GET /main?lifecycle", "")
	c.as("writer", Write, Read).want(denied, "PUT /main?lifecycle", rules)
	for rule, outcome := range map[string]string{
		"<Expiration><Days>0</Days></Expiration>":                                                       "400 InvalidArgument",
		"<Expiration><Days>x</Days></Expiration>":                                                       "400 MalformedXML",
		"<Expiration><Date>2040-01-01T00:00:00Z</Date></Expiration>":                                    "501 NotImplemented",
		"<Filter><And><Prefix>a</Prefix><Tag><Key>k</Key></Tag></And></Filter>" + afterADay:             "501 NotImplemented",
		"<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>" + afterADay:                 "501 NotImplemented",
		"<NoncurrentVersionExpiration><NoncurrentDays>0</NoncurrentDays></NoncurrentVersionExpiration>": "400 InvalidArgument",
		"": "400 InvalidRequest",
	} {
		c.want(outcome, "PUT /main?lifecycle", lifecycle("<Status>Enabled</Status>"+rule))
	}
	c.handler.opts.Disposes = false
	c.want("400 InvalidRequest", "PUT /main?lifecycle", rules)
	c.want("404 NoSuchLifecycleConfiguration", "GET /main?lifecycle", "")
	c.want("200", "PUT /main?lifecycle", lifecycle("<Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"))
	c.handler.opts.Disposes = true
	c.want("200", "PUT /main?lifecycle", rules)
	c.equal("the rules", c.want("200", "GET /main?lifecycle", "").texts("ID", "Filter/Prefix", "Rule/Prefix", "Status"), "[logs logs/ Enabled off off/ Disabled]")
	c.Clock.Pass(35 * time.Hour) // the clock starts at noon
	c.equal("freed bytes before midnight", c.dispose().Freed, 0)
	c.Clock.Pass(time.Hour)
	c.equal("freed bytes", c.dispose().Freed, 600_000)
	c.want("404 NoSuchVersion", "GET /main/logs/a?versionId="+old["logs/a"], "")
	c.want("200", "GET /main/off/a?versionId="+old["off/a"], "")
	c.has("logs/a", "new")

	c.put("logs/a", strings.Repeat("logs/a", 100_000))
	c.has("logs/a", strings.Repeat("logs/a", 100_000))
	c.put("logs/a", "newer")
	c.want("204", "DELETE /main?lifecycle", "")
	c.Clock.Pass(49 * time.Hour)
	c.equal("freed bytes without rules", c.dispose().Freed, 0)
	c.check()
}

func TestDeletedBucketKeepsItsLedger(t *testing.T) {
	c := newClient(t)
	version := c.put("k", "v")
	c.want("204", "PUT /main?tagging", tagging("a", "b"))
	id := c.beginUpload("large")
	c.want("409 BucketNotEmpty", "DELETE /main", "")
	c.want("204", "DELETE /main/k?versionId="+version, "")
	c.as("writer", Write).want(denied, "DELETE /main", "")
	c.want("204", "DELETE /main", "")
	for _, request := range []string{"GET /main", "PUT /main/k", "DELETE /main"} {
		c.want("404 NoSuchBucket", request, "")
	}
	c.equal("buckets", c.want("200", "GET /", "").texts("Bucket/Name"), "[]")
	seq, err := parseVersion(c.Vault, version)
	c.Must(err)
	then, err := c.Vault.View().At(seq)
	c.Must(err)
	value, err := retentiontest.Get(then, "k")
	c.equal("the version in the ledger", fmt.Sprint(string(value), err), "v<nil>")
	c.as("writer", Write).want(denied, "PUT /main", "")
	c.want("200", "PUT /main", "")
	c.want("409 BucketAlreadyOwnedByYou", "PUT /main", "")
	c.want("404 NoSuchTagSet", "GET /main?tagging", "")
	c.want("404 NoSuchUpload", "GET /main/large?uploadId="+id, "")

	c.beforeCommit = func() { c.Put("raced", []byte("v"), "", "") }
	c.want("409 BucketNotEmpty", "DELETE /main", "")
}

func TestBucketInTheHostName(t *testing.T) {
	c := newClient(t)
	c.handler.opts.Domains = []string{"example.com", "S3.example.com"}
	c.want("200", "PUT http://main.s3.example.com:9000/a/b", "v")
	for _, target := range []string{"http://main.example.com/a/b", "http://s3.example.com/main/a/b", "http://main.example.org/main/a/b"} {
		c.equal(target, c.want("200", "GET "+target, "").Body, "v")
	}
	c.equal("a listing", c.want("200", "GET http://main.s3.example.com/", "").text("Contents/Key"), "a/b")
}

func TestALockReadsBackAsItWasSet(t *testing.T) {
	c := newClient(t)
	c.Class("main", "6y", retention.Compliance, false)
	at := func(days int) string { return timeText(c.Clock.Now().AddDate(0, 0, days)) }
	until := func(days int) string {
		return "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + at(days) + "</RetainUntilDate></Retention>"
	}
	version := c.put("k", "v", modeHeader+": GOVERNANCE", untilHeader+": "+at(1))
	c.want("200", "PUT /main/k?retention", until(2))
	c.equal("the lock", c.want("200", "GET /main/k?retention", "").texts("Mode", "RetainUntilDate"), []string{"GOVERNANCE", at(2)})
	if r := c.has("k", "v"); r.header(modeHeader) != "GOVERNANCE" || r.header("Graven-Kept-Until") < at(2000) {
		t.Errorf("the headers are %v", r.Header())
	}
	c.want(denied, "PUT /main/k?retention", until(1))
	c.Clock.Pass(3 * day)
	c.want(denied, "DELETE /main/k?versionId="+version, "", "x-amz-bypass-governance-retention: true")
	c.want("200", "PUT /main/k?retention", until(5))
}

func TestLargeCopyStoresNothing(t *testing.T) {
	c := newClient(t)
	body := strings.Repeat("0123456789", 100_000)
	etag := c.want("200", "PUT /main/k", body).header("ETag")
	c.Put("foreign", []byte(body+"!"), "", "")
	e, err := c.Vault.View().Get([]byte("k"))
	c.Must(err)
	if _, stored, err := c.Vault.StageStored(e, []byte("copy")); !stored {
		t.Fatalf("the value is not found in its class: %v", err)
	}
	c.equal("the ETag", c.want("200", "PUT /main/copy", "", "x-amz-copy-source: main/k").text("ETag"), etag)
	c.has("copy", body)
	c.equal("the ETag of another API's value", c.want("200", "PUT /main/other", "", "x-amz-copy-source: main/foreign").text("ETag"),
		c.want("200", "PUT /main/same", body+"!").header("ETag"))

	c.Class("main", "none", retention.Governance, true)
	c.equal("a copy into an encrypted class", c.want("200", "PUT /main/secret", "", "x-amz-copy-source: main/k").header(encryptionHeader), "AES256")
	c.has("secret", body)
	if e, err := c.Vault.View().Get([]byte("secret")); err != nil || e.Value == vault.Bytes([]byte(body)).ID() {
		t.Errorf("the copy is %v, %v", e.Value, err)
	}
	c.check()
}
