package s3

import (
	"strings"
	"testing"
	"time"
)

func TestLifecycleExpiresByDays(t *testing.T) {
	const (
		header = "X-Amz-Expiration"
		want   = `expiry-date="Fri, 18 Jan 2030 00:00:00 GMT", rule-id="old%20logs"` // the clock starts at noon on the 15th
	)
	c := newClient(t)
	c.want("400 MalformedXML", "PUT /main?lifecycle",
		lifecycle("<Status>Enabled</Status><Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"))
	c.want("200", "PUT /main?lifecycle", lifecycle(
		"<ID>off</ID><Status>Disabled</Status><Expiration><Days>1</Days></Expiration>",
		"<ID>slow</ID><Prefix>l</Prefix><Status>Enabled</Status><Expiration><Days>90</Days></Expiration>",
		"<ID>old logs</ID><Filter><Prefix>logs/</Prefix></Filter><Status>Enabled</Status><Expiration><Days>2</Days></Expiration>"+
			"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"))
	c.equal("the rules", c.want("200", "GET /main?lifecycle", "").texts("Expiration/Days", "ExpiredObjectDeleteMarker"), "[1 90 2]")
	put := c.want("200", "PUT /main/logs/a", strings.Repeat("a", 300_000))
	version := "GET /main/logs/a?versionId=" + put.header("X-Amz-Version-Id")
	c.equal("the header of a put", put.header(header), want)
	c.equal("the header of a read", c.want("200", "HEAD /main/logs/a", "").header(header), want)
	c.equal("the header without a rule", c.want("200", "PUT /main/other", "v").header(header), "")

	c.Clock.Pass(60*time.Hour - time.Second)
	c.equal("deleted before midnight", c.dispose().Deleted, 0)
	c.Clock.Pass(time.Second)
	c.equal("deleted at midnight", c.dispose().Deleted, 1)
	c.equal("the marker", c.want("404 NoSuchKey", "GET /main/logs/a", "").header("X-Amz-Delete-Marker"), "true")
	c.equal("the header of an old version", c.want("200", version, "").header(header), "")

	c.Clock.Pass(47 * time.Hour)
	c.equal("pruned versions before the next midnight", c.dispose().Expired, 0)
	c.Clock.Pass(time.Hour)
	c.equal("pruned versions", c.dispose().Expired, 1)
	c.want("404 NoSuchVersion", version, "")
	c.Clock.Pass(48 * time.Hour)
	c.equal("removed markers", c.dispose().Expired, 1)
	c.equal("the versions", c.want("200", "GET /main?versions", "").texts("Key"), "[other]")
	c.check()
}
