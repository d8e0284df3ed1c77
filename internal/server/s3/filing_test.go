package s3

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func prefixScope(prefix string) retention.Scope {
	return retention.Scope{Kind: retention.OfPrefix, Value: prefix}
}

func newBoundClient(t *testing.T) *client {
	t.Parallel()
	c := newClient(t)
	c.Class("people", "none", retention.Governance, true)
	c.Class("logs", "1d", retention.Compliance, false)
	for _, b := range []retention.Binding{
		{Class: "people", Scope: prefixScope("p/"), RequireSubject: true},
		{Class: "people", Scope: prefixScope("c/"), SubjectSegment: 2},
		{Class: "logs", Scope: prefixScope("l/")},
	} {
		_, err := retentionadmin.New(c.Vault).Bind(t.Context(), b, retentiontest.By)
		c.Must(err)
	}
	return c
}

func (c *client) reasonOf(version string) string {
	seq, err := strconv.ParseUint(version, 10, 64)
	c.Must(err)
	ops, err := c.Vault.View().Ops(seq)
	c.Must(err)
	value, err := c.Vault.View().ValueOf(&ops[len(ops)-1])
	c.Must(err)
	text, err := value.Bytes()
	c.Must(err)
	return string(text)
}

func TestBoundObjectsAreErased(t *testing.T) {
	c := newBoundClient(t)
	const subject, reason, from = "x-amz-meta-graven-data-subject: =?UTF-8?Q?zo=C3=AB?=", "x-amz-meta-graven-reason: top secret why", "x-amz-copy-source: main/"
	large := strings.Repeat("top secret ", 30_000)
	c.want("403 AccessDenied", "PUT /main/p/1", large)
	c.want("403 AccessDenied", "POST /main/p/1?uploads", "")
	c.want("403 AccessDenied", "POST /main/c/bob/1?uploads", "", subject)
	c.want("400 InvalidRequest", "PUT /main/free", large, subject)
	c.want("400 InvalidArgument", "PUT /main/p/1", large, subject, "Graven-Data-Subject: bob")

	c.equal("the reason", c.reasonOf(c.put("p/1", large, subject, reason, "x-amz-tagging: a=top+secret")), "top secret why")
	c.equal("the ETag", c.has("p/1", large).header("ETag"), fmt.Sprintf(`"%x"`, md5.Sum([]byte(large))))
	c.put("c/zoë/1", "", from+"p/1", "x-amz-metadata-directive: REPLACE")
	c.put("p/2", "", from+"c/zoë/1")
	c.want("403 AccessDenied", "PUT /main/c/bob/1", "", from+"p/1")
	c.want("400 InvalidRequest", "PUT /main/free", "", from+"p/1")
	c.want("400 InvalidRequest", "PUT /main/p/3", "", from+"p/1", "Graven-Data-Subject: bob")

	upload := "/main/p/3?uploadId=" + c.want("200", "POST /main/p/3?uploads", "", subject, reason).text("UploadId")
	etag := c.want("200", "PUT "+upload+"&partNumber=1", "", from+"p/1").text("ETag")
	for name, content := range retentiontest.Files(t, c.Disk) {
		c.equal(name+" has clear text", bytes.Contains(content, []byte("top secret")), false)
	}
	done := c.want("200", "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	c.equal("the upload's reason", c.reasonOf(done.header("x-amz-version-id")), "top secret why")
	c.has("p/3", large)
	c.equal("a delete's reason", c.reasonOf(c.want("204", "DELETE /main/p/4", "", subject, reason).header("x-amz-version-id")), "top secret why")

	_, err := retentionadmin.New(c.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "zoë"})
	c.Must(err)
	for _, key := range []string{"p/1", "p/2", "p/3", "c/zoë/1"} {
		c.want("410 ObjectErased", "GET /main/"+key, "")
	}
	c.check()
}

func TestBoundObjectsAreKept(t *testing.T) {
	c := newBoundClient(t)
	large := strings.Repeat("x", 300_000)
	for _, key := range []string{"l/locked", "c/ann/locked"} {
		version := c.put(key, large, "Graven-Reason: why", modeHeader+": GOVERNANCE", untilHeader+": 2999-01-01T00:00:00Z", holdHeader+": ON")
		c.equal("the hold", c.has(key, large).header(holdHeader), "ON")
		c.want("403 AccessDenied", "DELETE /main/"+key+"?versionId="+version, "")
	}
	old := "DELETE /main/l/old?versionId=" + c.put("l/old", "v")
	c.equal("the mode", c.has("l/old", "v").header(modeHeader), "COMPLIANCE")
	c.want("403 AccessDenied", old, "")
	c.Clock.Pass(time.Hour)
	held := prefixScope("l/").During(retention.Dates{From: c.Clock.Now().Truncate(time.Second)})
	newer := "DELETE /main/l/new?versionId=" + c.put("l/new", "v", modeHeader+": GOVERNANCE", untilHeader+": "+timeText(c.Clock.Now().Add(time.Hour)))
	c.Clock.Pass(2 * time.Hour)
	c.want("403 AccessDenied", newer, "") // its record has the default class
	c.Clock.Pass(24 * time.Hour)
	c.beforeCommit = func() {
		_, err := retentionadmin.New(c.Vault).PlaceHold(t.Context(), "case", held, retentiontest.By)
		c.Must(err)
	}
	c.want("403 AccessDenied", newer, "")
	c.want("204", old, "", "Graven-Reason: expired")
	c.check()
}

func TestBoundAndUnboundValuesOfOneRecord(t *testing.T) {
	c, tx, keys := newBoundClient(t), &vault.Tx{}, []string{"c/ann/1", "free"}
	for _, key := range keys {
		tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
	}
	_, err := c.Vault.Commit(t.Context(), tx)
	c.Must(err)
	c.equal("the sizes", c.want("200", "GET /main", "").text("Size"), "7 4")
	c.Put("free", nil, "people", "")
	c.equal("the next version's encryption", c.want("200", "PUT /main/free", "v").header("X-Amz-Server-Side-Encryption"), "AES256")
}
