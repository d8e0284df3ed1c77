package s3

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/multipart"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

func TestUploadSurvivesARestart(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		c := newClient(t)
		c.Class("main", "none", retention.Governance, encrypt)
		headers := []string{"Content-Type: text/plain", "x-amz-tagging: a=b", "x-amz-checksum-algorithm: CRC32", holdHeader + ": ON", "If-None-Match: *"}
		id, late := c.beginUpload("k", headers...), c.beginUpload("k", headers...)
		first := strings.Repeat("a secret", minPart/8)
		c.uploadPart("k", id, 2, "replaced")
		parts, latePart := c.uploadPart("k", id, 1, first)+c.uploadPart("k", id, 2, "hello"), c.uploadPart("k", late, 1, "late")
		if c.restart(); encrypt {
			c.nowhere("a secret")
			c.nowhere("text/plain")
		}
		c.equal("parts", c.want("200", "GET /main/k?uploadId="+id, "").texts("Part/Size"), []int{minPart, 5})
		c.as("other", Write).complete(denied, "k", id, parts)
		c.complete("200", "k", id, parts)
		c.complete("412 PreconditionFailed", "k", late, latePart)
		r := c.has("k", first+"hello")
		c.equal("headers", []string{r.header("Content-Type"), r.header("x-amz-tagging-count"), r.header(holdHeader)}, "[text/plain 1 ON]")
		r = c.want("200", "GET /main/k?attributes", "", "x-amz-object-attributes: ObjectParts,ObjectSize", "x-amz-part-number-marker: 1")
		c.equal("attributes", r.texts("PartsCount", "PartNumber", "Size", "ChecksumCRC32", "ObjectSize"), []any{2, 2, 5, base64.StdEncoding.EncodeToString(crcOf("hello")), minPart + 5})
		c.equal("files", len(c.spooled()), 1)
		c.check()
	}
}

// Wherever the power fails, the parts that were acknowledged are there, or the object is.
func TestUploadSurvivesAPowerCut(t *testing.T) {
	tally.FromCI(t)
	c := newClient(t)
	c.handler.Close()
	c.Must(c.Store.Close())
	mem := c.Disk.(*fsx.Mem)
	mem.Record()
	c.restart()
	id := c.beginUpload("k")
	part := c.uploadPart("k", id, 1, "hello")
	mem.Mark("acknowledged")
	c.complete("200", "k", id, part)
	c.Must(c.Store.Close())
	acknowledged := 0
	for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2}) {
		if len(state.Events) == 0 {
			continue
		}
		c.Disk = state.Disk
		if c.restart(); c.send("GET /main/k", "").outcome() != "200" {
			c.complete("200", "k", id, part)
		}
		c.has("k", "hello")
		acknowledged++
	}
	if acknowledged < 10 {
		t.Errorf("only %d states were tried", acknowledged)
	}
}

// The parts are staged while they arrive, and that must not show if the client changes its mind.
func TestCompletionNamesOtherPartsThanThoseThatArrived(t *testing.T) {
	tally.FromCI(t)
	part := func(letter string) string { return strings.Repeat(letter, minPart) }
	for name, change := range map[string]func(c *client, id string, parts []string) (list, body string){
		"none":      func(_ *client, _ string, p []string) (string, string) { return p[0] + p[1], part("a") + part("b") },
		"a subset":  func(_ *client, _ string, p []string) (string, string) { return p[1], part("b") },
		"the start": func(_ *client, _ string, p []string) (string, string) { return p[0], part("a") },
		"a gap": func(c *client, id string, p []string) (string, string) {
			return p[0] + p[1] + c.uploadPart("k", id, 9, "end"), part("a") + part("b") + "end"
		},
		"a new first part": func(c *client, id string, p []string) (string, string) {
			return c.uploadPart("k", id, 1, part("c")) + p[1], part("c") + part("b")
		},
		"encryption": func(c *client, _ string, p []string) (string, string) {
			c.Class("main", "none", retention.Governance, true)
			return p[0] + p[1], part("a") + part("b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t)
			id := c.beginUpload("k")
			list, body := change(c, id, []string{c.uploadPart("k", id, 1, part("a")), c.uploadPart("k", id, 2, part("b"))})
			c.complete("200", "k", id, list)
			c.equal("encrypted", c.has("k", body).header(encryptionHeader) != "", name == "encryption")
			entries, err := c.Disk.ReadDir("vaults/main/blocks/open")
			if c.Must(err); strings.Contains(fmt.Sprint(entries), "new-") || strings.Contains(fmt.Sprint(entries), "up-") {
				t.Errorf("staged files are left: %v", entries)
			}
		})
	}
}

func TestShredCoversThePartsOfAnObject(t *testing.T) {
	c := newClient(t)
	c.Class("main", "none", retention.Governance, true)
	id := c.beginUpload("k", "x-amz-meta-graven-data-subject: anna")
	parts := c.uploadPart("k", id, 1, strings.Repeat("a", minPart))
	f, err := c.Disk.Open(c.spooled()[0], fsx.ReadWrite)
	c.Must(err)
	head := make([]byte, 25)
	_, err = f.ReadAt(head, 0)
	c.Must(err)
	c.Must(f.Close())
	c.complete("200", "k", id, parts)
	report, err := retentionadmin.New(c.Vault).Shred(context.Background(), retention.ShredRequest{DataSubject: "anna"})
	if c.Must(err); !strings.Contains(fmt.Sprint(report.Shredded), fmt.Sprintf("%x", head[9:])) {
		t.Errorf("the part had the data key %x, but the shred destroyed %+v", head[9:], report.Shredded)
	}
}

func TestLifecycleRuleEndsUploads(t *testing.T) {
	c := newClient(t)
	c.want("200", "PUT /main?lifecycle", lifecycle("<Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload>"))
	if policy, _ := c.Vault.Policy(); strings.Contains(fmt.Sprint(policy.Features), "retention") {
		t.Errorf("a rule that prunes nothing has added the features %q", policy.Features)
	}
	id := c.beginUpload("k")
	c.Clock.Pass(2 * multipart.Idle)
	c.restart()
	c.uploadPart("k", id, 1, "late")
	c.Clock.Pass(35 * time.Hour) // the three days ended at noon, and S3 waits for midnight
	c.uploadPart("k", id, 2, "later")
	c.Clock.Pass(time.Hour)
	c.want("404 NoSuchUpload", "GET /main/k?uploadId="+id, "")
}
