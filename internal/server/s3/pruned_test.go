package s3

import (
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// prunedWithoutS3 returns a bucket that another API has written. Of the key "report", only the third version is left.
func prunedWithoutS3(t *testing.T, class retention.Class) *client {
	c := newClient(t)
	class.Mode, class.PruneAfter = retention.Governance, retention.Period{Seconds: 60}
	_, err := retentionadmin.New(c.Vault).SetClass(t.Context(), class, retentiontest.By)
	c.Must(err)
	for _, letter := range []string{"a", "b", "c"} {
		c.Put("report", []byte(strings.Repeat(letter, 300_000)), class.Name, "")
	}
	c.Clock.Pass(time.Hour)
	c.equal("hidden versions", c.dispose().Expired, 0)
	return c
}

func TestPrunedVersionsOfOtherAPIsAreNotListed(t *testing.T) {
	for _, class := range []retention.Class{{Name: "main"}, {Name: "secret", Encrypt: true}} {
		c := prunedWithoutS3(t, class)
		list := c.want("200", "GET /main?versions&max-keys=1", "")
		c.equal("the page", list.texts("IsTruncated", "IsLatest"), "[false true]")
		c.want("204", "DELETE /main/report?versionId="+list.text("VersionId"), "")
		c.equal("the versions after the last is deleted", c.want("200", "GET /main?versions", "").texts("Key"), "[]")
		c.want("404 NoSuchKey", "GET /main/report", "")
		c.check()
	}
}

func TestExpiredVersionsStayListedBesidePrunedOnes(t *testing.T) {
	c := prunedWithoutS3(t, retention.Class{Name: "main"})
	books := retention.Class{Name: "books", Mode: retention.Governance, Keep: retention.Period{Seconds: 60}}
	_, err := retentionadmin.New(c.Vault).SetClass(t.Context(), books, retentiontest.By)
	c.Must(err)
	c.Put("book", []byte("expires"), "books", "")
	c.Put("book", []byte("stays"), "main", "")
	books.Closed = true
	_, err = retentionadmin.New(c.Vault).SetClass(t.Context(), books, retentiontest.By)
	c.Must(err)
	c.Clock.Pass(time.Hour)
	c.dispose()
	c.equal("the versions", c.want("200", "GET /main?versions", "").texts("Key", "GravenState"), "[book book erased report]")
}
