package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func (c *client) recorded(_ uint64, err error) { c.Must(err) }

func TestLaterTagsStayWithTheirVersion(t *testing.T) {
	c, ctx := newBoundClient(t), t.Context()
	c.Class("papers", "1h", retention.Governance, true)
	c.recorded(retentionadmin.New(c.Vault).Bind(ctx, retention.Binding{Class: "papers", Scope: prefixScope("d/")}, retentiontest.By))
	expire := func() int {
		c.Clock.Pass(2 * time.Hour)
		report, err := retentionadmin.New(c.Vault).Shred(ctx, retention.ShredRequest{Expired: true, Change: retentiontest.By})
		c.Must(err)
		return len(report.Shredded)
	}
	for _, key := range []string{"d/a", "d/" + strings.Repeat("long", 210)} {
		c.put(key, "evidence", "x-amz-object-lock-legal-hold: ON")
		c.Clock.Pass(10 * time.Minute)
		c.want("200", "PUT /main/"+key+"?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>kept</Value></Tag></TagSet></Tagging>")
		c.equal("the keys that expire under the hold", expire(), 0)
		c.equal("the tag", c.want("200", "GET /main/"+key+"?tagging", "").text("TagSet/Tag/Value"), "kept")
		c.recorded(retentionadmin.New(c.Vault).ReleaseHold(ctx, retention.ObjectLockMatter, nil, retentiontest.By))
		c.equal("the keys that expire after it", expire(), 2)
	}
	c.check()
}

func TestAHoldOnASubjectKeepsItsEarlierObjects(t *testing.T) {
	c, ctx := newBoundClient(t), t.Context()
	ann, bob := c.put("e/ann/1", "hers"), c.put("e/bob/1", "his")
	c.recorded(retentionadmin.New(c.Vault).Bind(ctx, retention.Binding{Class: "people", Scope: prefixScope("e/"), SubjectSegment: 2}, retentiontest.By))
	c.recorded(retentionadmin.New(c.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfDataSubject, Value: "ann"}, retentiontest.By))
	c.want("403 AccessDenied", "DELETE /main/e/ann/1?versionId="+ann, "")
	c.want("204", "DELETE /main/e/bob/1?versionId="+bob, "")
}

func TestAnErasureNamesUnfinishedUploads(t *testing.T) {
	c, ctx := newBoundClient(t), t.Context()
	uploads := map[string]string{
		"ann": c.beginUpload("c/ann/scan"), "bob": c.beginUpload("p/1", "x-amz-meta-graven-data-subject: bob"), "eve": c.beginUpload("e/eve/scan"),
	}
	c.recorded(retentionadmin.New(c.Vault).Bind(ctx, retention.Binding{Class: "people", Scope: prefixScope("e/"), SubjectSegment: 2}, retentiontest.By))
	c.put("c/ann/address", "street")
	said := func(subject string, dry bool) string {
		return fmt.Sprint(retentionadmin.New(c.Vault).Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: dry, Change: retentiontest.By}))
	}
	for subject := range uploads {
		for _, text := range []string{said(subject, true), said(subject, false)} {
			for owner, id := range uploads {
				c.equal(fmt.Sprintf("whether %q names the upload of %s", text, owner), strings.Contains(text, id), owner == subject)
			}
		}
	}
	c.want("204", "DELETE /main/c/ann/scan?uploadId="+uploads["ann"], "")
	c.equal("whether an aborted upload is named", strings.Contains(said("ann", true), "upload"), false)

	draft, err := c.Vault.Draft("of-a-program")
	c.Must(err)
	c.Must(draft.Write(ctx, "piece", []byte("c/ann/x"), strings.NewReader("text")))
	c.equal("whether another draft is named", strings.Contains(said("ann", true), "of-a-program"), true)
}
