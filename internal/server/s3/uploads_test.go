package s3

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/server/s3/multipart"
	"graven/internal/storage/fsx"
)

func (c *client) beginUpload(key string, headers ...string) (id string) {
	c.T.Helper()
	return c.want("200", "POST /main/"+key+"?uploads", "", headers...).text("InitiateMultipartUploadResult/UploadId")
}

func partXML(number int, etag string) string {
	return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", number, etag)
}

// uploadPart returns the element that names the part.
func (c *client) uploadPart(key, id string, number int, body string) string {
	c.T.Helper()
	return partXML(number, c.want("200", fmt.Sprintf("PUT /main/%s?uploadId=%s&partNumber=%d", key, id, number), body).header("ETag"))
}

func (c *client) complete(outcome, key, id, parts string, headers ...string) response {
	c.T.Helper()
	return c.want(outcome, "POST /main/"+key+"?uploadId="+id, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>", headers...)
}

// spooled returns the temporary files of parts.
func (c *client) spooled() (names []string) {
	drafts, err := c.Vault.Drafts()
	c.Must(err)
	for _, draft := range drafts {
		folder := "vaults/main/tmp/drafts/" + draft
		entries, err := c.Disk.ReadDir(folder)
		c.Must(err)
		for _, e := range entries {
			if e.Name != "upload" {
				names = append(names, folder+"/"+e.Name)
			}
		}
	}
	return names
}

func crcOf(text string) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(text)))
}

func TestMultipartUpload(t *testing.T) {
	c := newClient(t)
	head := strings.Repeat("0123456789", minPart/10)
	c.put("source", "say hello")
	id := c.beginUpload("k", append(locked("COMPLIANCE", 20), "x-amz-meta-a: 1", "x-amz-checksum-algorithm: CRC32")...)
	r := c.want("200", "PUT /main/k?partNumber=7&uploadId="+id, "", "x-amz-copy-source: main/source", "x-amz-copy-source-range: bytes=4-8")
	last, unused := partXML(7, r.text("CopyPartResult/ETag")), c.uploadPart("k", id, 9, "unused")
	replaced, first := c.uploadPart("k", id, 2, "replaced"), c.uploadPart("k", id, 2, head)
	c.equal("files", len(c.spooled()), 3)
	r = c.want("200", "GET /main/k?part-number-marker=2&max-parts=1&uploadId="+id, "")
	c.equal("a page of parts", r.texts("NextPartNumberMarker", "IsTruncated", "Size", "ChecksumCRC32"), []string{"7", "true", "5", helloCRC})

	c.complete("400 InvalidPartOrder", "k", id, last+first)
	c.complete("400 InvalidPart", "k", id, replaced+last)
	c.complete("400 InvalidPart", "k", id, strings.Replace(last, "</Part>", "<ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>", 1))
	c.complete("400 EntityTooSmall", "k", id, last+unused)
	c.complete("400 MalformedXML", "k", id, "")
	c.complete("404 NoSuchUpload", "other", id, first+last)
	c.as("other", Write).complete(denied, "k", id, first+last)
	c.want("404 NoSuchKey", "GET /main/k", "")

	a, b := md5.Sum([]byte(head)), md5.Sum([]byte("hello"))
	etag := fmt.Sprintf(`"%x-2"`, md5.Sum(append(a[:], b[:]...)))
	sum := base64.StdEncoding.EncodeToString(crcOf(string(crcOf(head))+string(crcOf("hello")))) + "-2"
	r = c.complete("200", "k", id, first+last)
	c.equal("the result", r.texts("ETag", "ChecksumCRC32", "ChecksumType"), []string{etag, sum, "COMPOSITE"})
	c.equal("a repeated request", c.complete("200", "k", id, first+last).header("x-amz-version-id"), r.header("x-amz-version-id"))
	c.complete("404 NoSuchUpload", "k", id, first)
	c.equal("files", c.spooled(), "[]")

	r = c.has("k", head+"hello")
	c.equal("headers", []string{r.header("ETag"), r.header("x-amz-meta-a"), r.header(untilHeader)}, []string{etag, "1", january(20)})
	r = c.want("206", "GET /main/k?partNumber=2", "")
	c.equal("the second part", []any{r.Body, r.header("x-amz-mp-parts-count")}, "[hello 2]")
	c.want("416 InvalidPartNumber", "GET /main/k?partNumber=3", "")
}

func TestFailedCompletionKeepsUpload(t *testing.T) {
	c := newClient(t)
	c.put("k", "old")
	id := c.beginUpload("k", "x-amz-checksum-algorithm: CRC32", "x-amz-checksum-type: FULL_OBJECT")
	part := c.uploadPart("k", id, 1, "hello")
	c.complete("412 PreconditionFailed", "k", id, part, "If-None-Match: *")
	c.complete("400 BadDigest", "k", id, part, "x-amz-checksum-crc32: AAAAAA==")
	c.complete("400 InvalidRequest", "k", id, part, "x-amz-mp-object-size: 6")
	c.want("400 BadDigest", "PUT /main/k?partNumber=1&uploadId="+id, "other", "x-amz-checksum-crc32: "+helloCRC)

	f, err := c.Disk.Open(c.spooled()[0], fsx.ReadWrite)
	c.Must(err)
	b := make([]byte, 1)
	_, err1 := f.ReadAt(b, 2)
	_, err2 := f.WriteAt([]byte{^b[0]}, 2)
	c.Must(errors.Join(err1, err2, f.Close()))
	c.complete("400 InvalidPart", "k", id, part)
	c.has("k", "old")

	c.uploadPart("k", id, 1, "hello")
	c.complete("200", "k", id, part, "x-amz-checksum-crc32: "+helloCRC)
	c.has("k", "hello")

	id = c.beginUpload("new", "If-None-Match: *")
	c.put("new", "first")
	c.complete("412 PreconditionFailed", "new", id, c.uploadPart("new", id, 1, "second"))
}

func TestUploadsEnd(t *testing.T) {
	c := newClient(t)
	writer := c.as("writer", Write)
	var ids []string
	keys := []string{"a", "a", "b/1", "b/2", "c"}
	for _, key := range keys {
		ids = append(ids, writer.beginUpload(key))
		writer.uploadPart(key, ids[len(ids)-1], 1, "part")
	}
	next := map[string]string{"NextKeyMarker": "key-marker", "NextUploadIdMarker": "upload-id-marker"}
	c.equal("uploads", fmt.Sprint(c.pages("uploads&delimiter=/&max-uploads=1", next, "Upload/UploadId")), fmt.Sprint([]string{ids[0], ids[1], ids[4]}, []string{"b/"}))
	c.as("other", Write).want(denied, "DELETE /main/a?uploadId="+ids[0], "")
	c.want("204", "DELETE /main/a?uploadId="+ids[0], "")
	writer.want("404 NoSuchUpload", "PUT /main/a?partNumber=1&uploadId="+ids[0], "")
	c.equal("files after an abort", len(c.spooled()), 4)

	c.Clock.Pass(multipart.Idle - time.Second)
	writer.uploadPart("c", ids[4], 2, "part")
	c.Clock.Pass(time.Second)
	c.handler.uploads.Expire()
	c.equal("uploads after a day", c.want("200", "GET /main?uploads", "").texts("Upload/Key"), "[c]")
	c.equal("files after a day", len(c.spooled()), 2)
	c.restart()
	c.equal("uploads after a restart", c.want("200", "GET /main?uploads", "").texts("Upload/Key"), "[c]")
	c.Clock.Pass(multipart.Idle)
	c.handler.uploads.Expire()
	drafts, err := c.Vault.Drafts()
	c.equal("folders after another day", fmt.Sprint(drafts, err), "[] <nil>")
}

func TestSlowCopySendsWhiteSpace(t *testing.T) {
	c := newClient(t)
	c.Class("main", "none", retention.Governance, true) // otherwise a copy reads nothing
	c.put("source", large)
	c.handler.now = func() time.Time {
		c.Clock.Pass(keepAliveEvery)
		return c.Clock.Now()
	}
	r := c.want("200", "PUT /main/k", "", "x-amz-copy-source: main/source")
	c.equal("a slow success", []any{r.Flushed, r.text("CopyObjectResult/ETag")}, []any{true, etagOf(large)})
	c.beforeCommit = func() { c.put("new", "first") }
	r = c.want("200", "PUT /main/new", "", "x-amz-copy-source: main/source", "If-None-Match: *")
	c.equal("a slow failure", r.text("Error/Code"), "PreconditionFailed")
}
