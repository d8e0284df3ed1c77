package interop

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
)

// runS3Script makes the calls that TestS3Compared compares.
func runS3Script(t *testing.T, e s3Endpoint, until time.Time) *s3Run {
	s := &s3Run{s3Endpoint: e, t: t, until: until, outcomes: map[string]s3Outcome{}, aliases: map[string]string{}}
	for _, section := range []func(){
		s.buckets, s.signatures, s.objects, s.conditions, s.copies, s.listings, s.versions, s.uploads, s.retention, s.holds, s.defaultRetention,
	} {
		section()
		clear(s.aliases) // a version id of Graven is unique only in its bucket
	}
	return s
}

func md5Base64(body string) string {
	sum := md5.Sum([]byte(body))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// doXML is do for the calls that require Content-MD5.
func (s *s3Run) doXML(name, method, target, body string, header ...string) s3Reply {
	s.t.Helper()
	return s.do(name, method, target, body, append(header, "Content-MD5", md5Base64(body))...)
}

// put stores an object that later calls need, and returns its version id.
func (s *s3Run) put(target, body string, header ...string) string {
	s.t.Helper()
	r := s.call(s.t, "PUT", target, body, append(header, "Content-MD5", md5Base64(body))...)
	if r.status != 200 {
		s.t.Fatalf("PUT %s%s: status %d: %s", s.url, target, r.status, r.body)
	}
	return r.version()
}

func (s *s3Run) buckets() {
	s.do("create a bucket", "PUT", "/objects", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	s.do("create a bucket again", "PUT", "/objects", "")
	s.do("create a bucket with a bad name", "PUT", "/Not_Valid!", "")
	s.do("create a plain bucket", "PUT", "/plain", "")
	s.do("list buckets", "GET", "/", "")
	s.do("head a bucket", "HEAD", "/objects", "")
	s.do("head a missing bucket", "HEAD", "/missing", "")
	s.do("list a missing bucket", "GET", "/missing?list-type=2", "")
	s.do("put into a missing bucket", "PUT", "/missing/key", "value")
	s.do("get the location", "GET", "/objects?location", "")
	s.do("get versioning", "GET", "/objects?versioning", "")
	s.do("get versioning of a plain bucket", "GET", "/plain?versioning", "")
	const versioning = "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>"
	s.doXML("enable versioning", "PUT", "/plain?versioning", fmt.Sprintf(versioning, "Enabled"))
	s.doXML("suspend versioning", "PUT", "/objects?versioning", fmt.Sprintf(versioning, "Suspended"))
	s.do("get a bucket policy", "GET", "/objects?policy", "")
	s.do("get a lifecycle", "GET", "/objects?lifecycle", "")
	s.do("get replication", "GET", "/objects?replication", "")
	s.do("get an ACL", "GET", "/objects?acl", "")
	s.do("delete an empty bucket", "DELETE", "/plain", "")
}

func (s *s3Run) signatures() {
	signed := func(name string, as s3Endpoint, at time.Time) {
		r := s.request(s.t, "PUT", "/objects/refused", "value")
		as.sign(r, at)
		s.record(name, sendS3(s.t, r))
	}
	signed("wrong secret", s3Endpoint{s.url, s.accessKey, "another-dummy-secret"}, time.Now())
	signed("unknown access key", s3Endpoint{s.url, "UNKNOWNDUMMYKEY", s.secretKey}, time.Now())
	signed("signature of an hour ago", s.s3Endpoint, time.Now().Add(-time.Hour))
	s.record("no signature", sendS3(s.t, s.request(s.t, "PUT", "/objects/refused", "value")))
	s.do("wrong payload hash", "PUT", "/objects/refused", "value", "X-Amz-Content-Sha256", sha256Hex("other"))
	s.do("wrong Content-MD5", "PUT", "/objects/refused", "value", "Content-MD5", md5Base64("other"))
	s.do("malformed Content-MD5", "PUT", "/objects/refused", "value", "Content-MD5", "short")
	s.do("wrong checksum", "PUT", "/objects/refused", "value", "X-Amz-Checksum-Crc32", "AAAAAA==")
	s.do("malformed checksum", "PUT", "/objects/refused", "value", "X-Amz-Checksum-Crc32", "?")
	s.do("list after refused puts", "GET", "/objects?versions", "")
}

func (s *s3Run) objects() {
	const digits, plain = "0123456789", "text/plain"
	s.named("first", s.do("put", "PUT", "/objects/digits", digits, "Content-Type", plain, "X-Amz-Meta-Author", "Ada",
		"Content-Disposition", "attachment", "Content-Language", "en", "Content-Encoding", "identity").version())
	s.do("get", "GET", "/objects/digits", "")
	s.do("head", "HEAD", "/objects/digits", "")
	s.do("get with response headers", "GET", "/objects/digits?response-content-type=text/csv&response-content-language=de", "")
	for _, r := range []string{"2-4", "7-", "-3", "-30", "5-99", "10-", "4-2", "0-1,4-5"} {
		s.do("get bytes "+r, "GET", "/objects/digits", "", "Range", "bytes="+r)
	}
	s.do("head a range", "HEAD", "/objects/digits", "", "Range", "bytes=2-4")
	s.do("get a missing key", "GET", "/objects/missing", "")
	s.do("head a missing key", "HEAD", "/objects/missing", "")
	s.do("put nothing", "PUT", "/objects/empty", "", "Content-Type", plain)
	s.do("get nothing", "GET", "/objects/empty", "")
	s.do("get a range of nothing", "GET", "/objects/empty", "", "Range", "bytes=0-0")
	s.do("put an unsigned payload", "PUT", "/objects/unsigned", digits, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	s.do("get an object without a type", "GET", "/objects/unsigned", "")
	sum := sha256.Sum256([]byte(digits))
	s.do("put with a checksum", "PUT", "/objects/summed", digits, "Content-Type", plain,
		"X-Amz-Checksum-Sha256", base64.StdEncoding.EncodeToString(sum[:]))
	s.do("get with the checksum", "GET", "/objects/summed", "", "X-Amz-Checksum-Mode", "ENABLED")
	odd := "/objects/" + url.PathEscape("é 日本+&=?#%<'>")
	s.do("put an unusual key", "PUT", odd, digits, "Content-Type", plain)
	s.do("get an unusual key", "GET", odd, "")
	s.do("put a key of 1,025 bytes", "PUT", "/objects/"+strings.Repeat("k", 1025), digits)
	s.do("put a key of 1,024 bytes", "PUT", "/objects/"+strings.Repeat("k", 1024), digits)
	s.do("put a key below another key", "PUT", "/objects/digits/below", digits)
	s.do("put too much metadata", "PUT", "/objects/refused", digits, "X-Amz-Meta-Long", strings.Repeat("m", 3000))
	s.do("delete a bucket with objects", "DELETE", "/objects", "")
}

func (s *s3Run) conditions() {
	const key, other = "/objects/guarded", `"00000000000000000000000000000000"`
	etag := s.do("put if absent", "PUT", key, "one", "If-None-Match", "*", "Content-Type", "text/plain").header.Get("ETag")
	s.do("put if absent, but present", "PUT", key, "two", "If-None-Match", "*")
	s.do("put if another ETag", "PUT", key, "two", "If-Match", other)
	s.do("put if an ETag, but absent", "PUT", "/objects/missing", "two", "If-Match", etag)
	const past, future = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
	s.do("get if the ETag", "GET", key, "", "If-Match", etag)
	s.do("get if another ETag", "GET", key, "", "If-Match", other)
	s.do("get unless the ETag", "GET", key, "", "If-None-Match", etag)
	s.do("get unless another ETag", "GET", key, "", "If-None-Match", other)
	s.do("get if modified since 2000", "GET", key, "", "If-Modified-Since", past)
	s.do("get if unmodified since 2000", "GET", key, "", "If-Unmodified-Since", past)
	s.do("get if unmodified since 2100", "GET", key, "", "If-Unmodified-Since", future)
	s.do("get if the ETag, and unmodified since 2000", "GET", key, "", "If-Match", etag, "If-Unmodified-Since", past)
	s.do("put if the ETag", "PUT", key, "three", "If-Match", etag, "Content-Type", "text/plain")
	s.do("get after conditional puts", "GET", key, "")
	s.do("delete if another ETag", "DELETE", key, "", "If-Match", other)
	s.do("delete", "DELETE", key, "")
	s.do("put if absent, after a delete", "PUT", key, "four", "If-None-Match", "*")
}

func (s *s3Run) copies() {
	const source, directive = "X-Amz-Copy-Source", "X-Amz-Metadata-Directive"
	s.do("copy", "PUT", "/main/copy", "", source, "/objects/digits")
	s.do("get a copy", "GET", "/main/copy", "")
	s.do("copy with new metadata", "PUT", "/main/copy", "", source, "main/copy", directive, "REPLACE",
		"X-Amz-Meta-Author", "Alan", "Content-Type", "text/csv")
	s.do("get a copy with new metadata", "GET", "/main/copy", "")
	s.do("copy onto itself", "PUT", "/main/copy", "", source, "main/copy")
	s.do("copy a missing key", "PUT", "/main/copy", "", source, "objects/missing")
	s.do("copy from a missing bucket", "PUT", "/main/copy", "", source, "missing/key")
	s.do("copy from a malformed source", "PUT", "/main/copy", "", source, "objects")
	s.do("copy with an unknown directive", "PUT", "/main/copy", "", source, "objects/digits", directive, "MERGE")
	s.do("copy if another ETag", "PUT", "/main/copy", "", source, "objects/digits", source+"-If-Match", `"0"`)
}

func (s *s3Run) listings() {
	s.createBucket(s.t, "listed")
	s.do("list an empty bucket", "GET", "/listed?list-type=2", "")
	for _, key := range []string{"a", "b/1", "b/2", "b/c/3", "c-1", "c-2", "deleted", "e%20f+g", "z"} {
		s.put("/listed/"+key, key)
	}
	s.call(s.t, "DELETE", "/listed/deleted", "")
	for _, query := range []string{
		"", "prefix=b/", "prefix=x", "delimiter=/", "delimiter=-", "prefix=b/&delimiter=/", "prefix=b&delimiter=/",
		"max-keys=2", "max-keys=0", "max-keys=-1", "max-keys=x", "max-keys=2&delimiter=/",
	} {
		s.do("list v1 ?"+query, "GET", "/listed?"+query, "")
		s.do("list v2 ?"+query, "GET", "/listed?list-type=2&"+query, "")
	}
	s.do("list with URL encoding", "GET", "/listed?list-type=2&prefix=e&encoding-type=url", "")
	s.do("list v1 after a marker", "GET", "/listed?marker=b/2", "")
	s.do("list v1 after a common prefix", "GET", "/listed?marker=b/&delimiter=/", "")
	s.do("list v2 after a key", "GET", "/listed?list-type=2&start-after=b/2", "")
	next := ""
	for page := range 3 {
		r := s.do(fmt.Sprint("list v2, page ", page+1), "GET", "/listed?list-type=2&max-keys=2&delimiter=/"+next, "")
		next = "&continuation-token=" + url.QueryEscape(r.field("NextContinuationToken"))
	}
	s.doXML("delete a batch", "POST", "/listed?delete", "<Delete><Object><Key>a</Key></Object><Object><Key>z</Key></Object></Delete>")
	s.doXML("delete a batch quietly", "POST", "/listed?delete", "<Delete><Quiet>true</Quiet><Object><Key>c-1</Key></Object></Delete>")
	s.doXML("delete a malformed batch", "POST", "/listed?delete", "<Delete><Object>")
	s.do("list after the batches", "GET", "/listed?list-type=2", "")
	s.call(s.t, "DELETE", "/listed/b/c/3", "")
	s.do("list a folder whose keys are deleted", "GET", "/listed?prefix=b/&delimiter=/", "")
}

func (s *s3Run) versions() {
	s.createBucket(s.t, "versioned")
	const key = "/versioned/key"
	v1 := s.named("v1", s.put(key, "one", "Content-Type", "text/plain"))
	v2 := s.named("v2", s.put(key, "two", "Content-Type", "text/csv"))
	other := s.named("other", s.put("/versioned/other/key", "other"))
	s.do("get an old version", "GET", key+"?versionId="+v1, "")
	s.do("get a version of another key", "GET", key+"?versionId="+other, "")
	s.do("get a malformed version", "GET", key+"?versionId=what!", "")
	marker := s.named("marker", s.do("delete the key", "DELETE", key, "").version())
	s.do("get a deleted key", "GET", key, "")
	s.do("get a delete marker", "GET", key+"?versionId="+marker, "")
	s.do("get a hidden version", "GET", key+"?versionId="+v2, "")
	s.do("list versions", "GET", "/versioned?versions", "")
	s.do("list versions with a delimiter", "GET", "/versioned?versions&delimiter=/", "")
	r := s.do("list versions, page 1", "GET", "/versioned?versions&max-keys=2", "")
	s.do("list versions, page 2", "GET", "/versioned?versions&max-keys=2&key-marker="+r.field("NextKeyMarker")+
		"&version-id-marker="+r.field("NextVersionIdMarker"), "")
	s.do("copy an old version", "PUT", "/main/old", "", "X-Amz-Copy-Source", key+"?versionId="+v1)
	s.do("delete the delete marker", "DELETE", key+"?versionId="+marker, "")
	s.do("get after the marker is deleted", "GET", key, "")
	s.do("delete the newest version", "DELETE", key+"?versionId="+v2, "")
	s.do("get after the newest version is deleted", "GET", key, "")
	s.do("get a deleted version", "GET", key+"?versionId="+v2, "")
	s.do("delete a version again", "DELETE", key+"?versionId="+v2, "")
	s.do("list versions after deletes", "GET", "/versioned?versions", "")
	s.do("delete the last version", "DELETE", key+"?versionId="+v1, "")
	s.do("list after the last version is deleted", "GET", "/versioned?list-type=2", "")
	s.do("delete a missing key", "DELETE", "/versioned/missing", "")
}

// completion is the body of CompleteMultipartUpload, for pairs of part numbers and ETags.
func completion(parts ...any) string {
	const part = "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>"
	return "<CompleteMultipartUpload>" + fmt.Sprintf(strings.Repeat(part, len(parts)/2), parts...) + "</CompleteMultipartUpload>"
}

func (s *s3Run) uploads() {
	s.createBucket(s.t, "parts")
	r := s.do("start an upload", "POST", "/parts/large?uploads", "", "Content-Type", "text/plain", "X-Amz-Meta-Author", "Ada")
	upload := "/parts/large?uploadId=" + url.QueryEscape(s.named("upload", r.field("UploadId")))
	part := func(name string, number int, body string) string {
		return s.do(name, "PUT", fmt.Sprint(upload, "&partNumber=", number), body).header.Get("ETag")
	}
	last := part("upload the last part first", 7, "the end")
	part("upload a part", 1, "to be replaced")
	first := part("upload a part again", 1, strings.Repeat("0123456789abcdef", 5<<16))
	part("upload part 0", 0, "x")
	part("upload part 10001", 10001, "x")
	copied := s.do("copy a part", "PUT", upload+"&partNumber=3", "",
		"X-Amz-Copy-Source", "objects/digits", "X-Amz-Copy-Source-Range", "bytes=2-4").field("ETag")
	s.do("list parts", "GET", upload, "")
	s.do("list parts, one page", "GET", upload+"&max-parts=1&part-number-marker=1", "")
	s.do("list uploads", "GET", "/parts?uploads", "")
	s.do("get before completion", "GET", "/parts/large", "")
	s.do("complete without parts", "POST", upload, completion())
	s.do("complete with a part twice", "POST", upload, completion(1, first, 1, first))
	s.do("complete with a wrong ETag", "POST", upload, completion(1, first, 7, first))
	s.do("complete with a missing part", "POST", upload, completion(1, first, 8, last))
	s.do("complete with a small part", "POST", upload, completion(3, copied, 7, last))
	s.do("complete", "POST", upload, completion(1, first, 7, last))
	s.do("get a completed upload", "GET", "/parts/large", "")
	s.do("get across two parts", "GET", "/parts/large", "", "Range", "bytes=5242878-5242882")
	s.do("get a part by its number", "GET", "/parts/large?partNumber=2", "")
	s.do("list a completed upload", "GET", "/parts?list-type=2", "")
	part("upload a part after completion", 2, "late")

	upload = "/parts/dropped?uploadId=" + url.QueryEscape(s.call(s.t, "POST", "/parts/dropped?uploads", "").field("UploadId"))
	part("upload a part to abort", 1, "dropped")
	s.do("abort", "DELETE", upload, "")
	s.do("abort again", "DELETE", upload, "")
	s.do("list parts after an abort", "GET", upload, "")
	s.do("list uploads after an abort", "GET", "/parts?uploads", "")
}

const (
	lockMode   = "X-Amz-Object-Lock-Mode"
	lockUntil  = "X-Amz-Object-Lock-Retain-Until-Date"
	lockBypass = "X-Amz-Bypass-Governance-Retention"
)

func retentionXML(mode string, until time.Time) string {
	return fmt.Sprintf("<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>", mode, until.Format(time.RFC3339))
}

func (s *s3Run) retention() {
	s.createBucket(s.t, "locked")
	date, earlier, later := s.until.Format(time.RFC3339), s.until.Add(-time.Hour), s.until.Add(time.Hour)
	s.doXML("put with a mode but no date", "PUT", "/locked/refused", "x", lockMode, "COMPLIANCE")
	s.doXML("put with an unknown mode", "PUT", "/locked/refused", "x", lockMode, "STRICT", lockUntil, date)
	s.doXML("put with a past date", "PUT", "/locked/refused", "x", lockMode, "COMPLIANCE", lockUntil, "2000-01-01T00:00:00Z")

	id := s.named("kept", s.put("/locked/kept", "kept", lockMode, "COMPLIANCE", lockUntil, date, "Content-Type", "text/plain"))
	kept := "/locked/kept?versionId=" + id
	s.do("head a locked version", "HEAD", kept, "")
	s.do("get retention", "GET", kept+"&retention", "")
	s.do("delete in compliance mode", "DELETE", kept, "")
	s.do("delete in compliance mode, with bypass", "DELETE", kept, "", lockBypass, "true")
	s.doXML("delete a batch in compliance mode", "POST", "/locked?delete",
		"<Delete><Object><Key>kept</Key><VersionId>"+id+"</VersionId></Object></Delete>")
	s.doXML("shorten compliance", "PUT", kept+"&retention", retentionXML("COMPLIANCE", earlier), lockBypass, "true")
	s.doXML("leave compliance", "PUT", kept+"&retention", retentionXML("GOVERNANCE", later), lockBypass, "true")
	s.doXML("set malformed retention", "PUT", kept+"&retention", "<Retention><Mode>")
	s.doXML("set retention of a missing key", "PUT", "/locked/missing?retention", retentionXML("COMPLIANCE", later))
	s.do("overwrite a locked version", "PUT", "/locked/kept", "newer")
	s.do("get retention that was not set", "GET", "/locked/kept?retention", "")
	s.do("hide a locked version", "DELETE", "/locked/kept", "")
	s.do("get a hidden locked version", "GET", kept, "")
	s.doXML("extend compliance", "PUT", kept+"&retention", retentionXML("COMPLIANCE", later))

	governed := "/locked/governed?versionId=" + s.put("/locked/governed", "governed")
	s.doXML("set governance", "PUT", governed+"&retention", retentionXML("GOVERNANCE", s.until))
	s.do("delete in governance mode", "DELETE", governed, "")
	s.doXML("shorten governance", "PUT", governed+"&retention", retentionXML("GOVERNANCE", earlier))
	s.doXML("shorten governance, with bypass", "PUT", governed+"&retention", retentionXML("GOVERNANCE", earlier), lockBypass, "true")
	s.do("get shortened retention", "GET", governed+"&retention", "")
	s.do("delete in governance mode, with bypass", "DELETE", governed, "", lockBypass, "true")
}

func (s *s3Run) holds() {
	const hold = "<LegalHold><Status>%s</Status></LegalHold>"
	held := "/locked/held?versionId=" + s.put("/locked/held", "held", "Content-Type", "text/plain")
	s.do("get a hold that was not set", "GET", held+"&legal-hold", "")
	s.doXML("set an unknown hold status", "PUT", held+"&legal-hold", fmt.Sprintf(hold, "MAYBE"))
	s.doXML("place a hold", "PUT", held+"&legal-hold", fmt.Sprintf(hold, "ON"))
	s.do("get a hold", "GET", held+"&legal-hold", "")
	s.do("head a held version", "HEAD", held, "")
	s.do("delete a held version, with bypass", "DELETE", held, "", lockBypass, "true")
	s.doXML("release a hold", "PUT", held+"&legal-hold", fmt.Sprintf(hold, "OFF"))
	s.do("get a released hold", "GET", held+"&legal-hold", "")
	s.do("delete a released version", "DELETE", held, "")
	held = "/locked/held?versionId=" + s.put("/locked/held", "again", "X-Amz-Object-Lock-Legal-Hold", "ON")
	s.do("delete a version that was put with a hold", "DELETE", held, "")
}

func (s *s3Run) defaultRetention() {
	s.createBucket(s.t, "defaults")
	const target = "/defaults?object-lock"
	configuration := func(rule string) string {
		return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" + rule +
			"</DefaultRetention></Rule></ObjectLockConfiguration>"
	}
	s.do("get the lock configuration", "GET", target, "")
	s.doXML("set a default in days and years", "PUT", target, configuration("<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>"))
	s.doXML("set a default of 0 days", "PUT", target, configuration("<Mode>GOVERNANCE</Mode><Days>0</Days>"))
	s.doXML("set a default with an unknown mode", "PUT", target, configuration("<Mode>STRICT</Mode><Days>1</Days>"))
	s.doXML("set a default", "PUT", target, configuration("<Mode>COMPLIANCE</Mode><Days>2</Days>"))
	s.do("get the default", "GET", target, "")
	s.do("delete under the default", "DELETE", "/defaults/key?versionId="+s.put("/defaults/key", "kept"), "")
}
