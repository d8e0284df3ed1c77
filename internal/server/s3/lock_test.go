package s3

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

const (
	bypass = "x-amz-bypass-governance-retention: true"
	holdOn = "x-amz-object-lock-legal-hold: ON"
	denied = "403 AccessDenied"
)

// january returns a date in the month of the fixture's clock, which starts on the 15th.
func january(day int) string { return fmt.Sprintf("2030-01-%dT00:00:00.000Z", day) }

func locked(mode string, day int) []string {
	return []string{"x-amz-object-lock-mode: " + mode, "x-amz-object-lock-retain-until-date: " + january(day)}
}

func retentionXML(mode string, day int) string {
	return "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>" + january(day) + "</RetainUntilDate></Retention>"
}

func holdXML(status string) string { return "<LegalHold><Status>" + status + "</Status></LegalHold>" }

func (c *client) retention(key string) []string {
	c.T.Helper()
	return c.want("200", "GET /main/"+key+"?retention", "").texts("Retention/Mode", "Retention/RetainUntilDate")
}

func TestComplianceLock(t *testing.T) {
	c := newClient(t)
	key := strings.Repeat("k", 1024)
	free, id := c.put(key, "free"), c.put(key, "kept", locked("COMPLIANCE", 20)...)
	versions, err := retentionadmin.New(c.Vault).Show(t.Context(), []byte(key))
	c.Must(err)
	c.equal("kept by Graven", []any{versions[0].Kept, timeText(versions[0].Until), versions[0].Rules[0].Seq, versions[1].Kept}, []any{true, january(20), id, false})
	c.equal("the header", c.has(key, "kept").header("x-amz-object-lock-retain-until-date"), january(20))

	c.want(denied, "DELETE /main/"+key+"?versionId="+id, "", bypass)
	c.equal("in a batch", c.want("200", "POST /main?delete", "<Delete>"+objectXML(key, id)+objectXML(key, free)+"</Delete>", bypass).texts("Deleted/VersionId", "Error/Code"), []string{free, "AccessDenied"})
	for _, weaker := range []string{retentionXML("COMPLIANCE", 19), retentionXML("GOVERNANCE", 25), "<Retention/>"} {
		c.want(denied, "PUT /main/"+key+"?retention", weaker, bypass)
	}
	tx := &vault.Tx{}
	c.Must(errors.Join(retentionadmin.Lock(tx, retention.VersionScope([]byte(key), 2), retention.Lock{}), retentionadmin.Override(tx, "a test")))
	if _, err := c.Vault.Commit(t.Context(), tx); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("removing the lock without S3: %v", err)
	}
	c.want("200", "PUT /main/"+key+"?retention", retentionXML("COMPLIANCE", 21))
	c.equal("extended", c.retention(key), []string{"COMPLIANCE", january(21)})
	c.want("204", "DELETE /main/"+key, "")
	c.has(key+"?versionId="+id, "kept")

	c.Clock.Pass(5 * day)
	c.want(denied, "DELETE /main/"+key+"?versionId="+id, "")
	c.Clock.SetWrong(day)
	c.want(denied, "DELETE /main/"+key+"?versionId="+id, "")
	c.Clock.SetWrong(0)
	c.Clock.Pass(day)
	c.want("204", "DELETE /main/"+key+"?versionId="+id, "")
	c.check()
}

func TestGovernanceLockAndRights(t *testing.T) {
	c := newClient(t)
	writer, other, admin := c.as("writer", Write), c.as("other", Write), c.as("admin", Write, Manage)
	id := writer.put("k", "kept", locked("GOVERNANCE", 20)...)
	other.want(denied, "PUT /main/k?retention", retentionXML("GOVERNANCE", 25))
	other.want(denied, "PUT /main/k?legal-hold", holdXML("ON"))
	writer.want("200", "PUT /main/k?retention", retentionXML("GOVERNANCE", 25))
	admin.want(denied, "PUT /main/k?retention", retentionXML("GOVERNANCE", 18), bypass)
	admin.want(denied, "DELETE /main/k?versionId="+id, "", bypass)
	c.want(denied, "PUT /main/k?retention", retentionXML("GOVERNANCE", 18))
	c.want(denied, "PUT /main/k?retention", retentionXML("COMPLIANCE", 25))
	c.want("200", "PUT /main/k?retention", retentionXML("GOVERNANCE", 18), bypass)
	c.equal("shortened", c.retention("k"), []string{"GOVERNANCE", january(18)})

	writer.want("200", "PUT /main/k?legal-hold", holdXML("ON"))
	writer.want("200", "PUT /main/k?legal-hold", holdXML("ON"))
	holds, err := retentionadmin.New(c.Vault).Holds(t.Context(), 0)
	c.Must(err)
	c.equal("Graven's holds", []any{len(holds), holds[0].Matter, holds[0].Scope, holds[0].Actor}, `[1 s3 version "k@1" writer]`)
	c.want(denied, "DELETE /main/k?versionId="+id, "", bypass)
	writer.want(denied, "PUT /main/k?legal-hold", holdXML("OFF"))
	admin.want("200", "PUT /main/k?legal-hold", holdXML("OFF"))
	c.want(denied, "DELETE /main/k?versionId="+id, "")
	c.want("204", "DELETE /main/k?versionId="+id, "", bypass)
	versions, err := retentionadmin.New(c.Vault).Show(t.Context(), []byte("k"))
	c.equal("kept after the bypass", fmt.Sprint(versions[0].Kept, err), "false <nil>")
	c.check()
}

func TestVaultRulesProtectObjects(t *testing.T) {
	c := newClient(t)
	id := c.put("case/1", "kept")
	c.want("404 NoSuchObjectLockConfiguration", "GET /main/case/1?retention", "")
	_, err := retentionadmin.New(c.Vault).PlaceHold(t.Context(), "tax", retention.Scope{Kind: retention.OfPrefix, Value: "case/"}, retentiontest.By)
	c.Must(err)
	c.want("200", "PUT /main/case/1?legal-hold", holdXML("OFF"))
	c.equal("the hold", c.want("200", "GET /main/case/1?legal-hold", "").text("LegalHold/Status"), "ON")
	c.want(denied, "DELETE /main/case/1?versionId="+id, "", bypass)

	id = c.put("k", "kept")
	c.Class("main", "12h", retention.Governance, false)
	c.equal("the period", c.retention("k"), []string{"GOVERNANCE", january(16)})
	c.want(denied, "DELETE /main/k?versionId="+id, "", bypass)
	c.want(denied, "PUT /main/k?retention", "<Retention/>", bypass)
}

// TestProtectionRacesWithDelete protects a version after its deletion was planned.
func TestProtectionRacesWithDelete(t *testing.T) {
	for name, protect := range map[string]func(*client){
		"lock":  func(c *client) { c.want("200", "PUT /main/k?retention", retentionXML("COMPLIANCE", 20)) },
		"hold":  func(c *client) { c.want("200", "PUT /main/k?legal-hold", holdXML("ON")) },
		"class": func(c *client) { c.Class("main", "1d", retention.Compliance, false) },
		"matter": func(c *client) {
			_, err := retentionadmin.New(c.Vault).PlaceHold(t.Context(), "tax", retention.Scope{Kind: retention.OfPrefix}, retentiontest.By)
			c.Must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t)
			id := c.put("k", "kept")
			c.beforeCommit = func() { protect(c) }
			c.want(denied, "DELETE /main/k?versionId="+id, "")
			c.has("k", "kept")
		})
	}
}

func TestConcurrentLockedPuts(t *testing.T) {
	c := newClient(t)
	c.Class("main", "none", retention.Governance, true)
	var wg sync.WaitGroup
	for i := range 12 {
		wg.Go(func() {
			key, lock := fmt.Sprint(i%3), locked("COMPLIANCE", 16+i)
			id := c.send("PUT /main/"+key, "v", append(lock, holdOn)...).header("x-amz-version-id")
			r := c.send("HEAD /main/"+key+"?versionId="+id, "")
			c.equal("each version has its own lock", []string{r.header(untilHeader), r.header(holdHeader)}, []string{january(16 + i), "ON"})
		})
	}
	wg.Wait()
	c.check()
}

func TestFeatureIsAddedWhenNeeded(t *testing.T) {
	features := func(c *client) []string {
		policy, _ := c.Vault.Policy()
		return slices.DeleteFunc(policy.Features, func(f string) bool { return f != retain.LocksFeature && f != retain.Feature })
	}
	for name, first := range map[string]func(*client){
		"a lock": func(c *client) { c.put("k", "", locked("GOVERNANCE", 20)...) },
		"a hold": func(c *client) { c.put("k", "", holdOn) },
		"encrypted metadata": func(c *client) {
			c.Class("main", "1d", retention.Governance, false)
			c.put("k", "")
			c.Class("main", "1d", retention.Governance, true)
			c.equal("without encrypted metadata", features(c), "[retention/1]")
			c.put("k", "")
		},
	} {
		c := newClient(t)
		c.want("204", "DELETE /main/k?versionId="+c.put("k", ""), "")
		c.equal("without retention", features(c), "[]")
		first(c)
		c.equal(name, features(c), "[locks/1 retention/1]")
		c.check()
	}
}

func TestDefaultRetention(t *testing.T) {
	c := newClient(t)
	configuration := func(rule string) string {
		return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode>" +
			rule + "</DefaultRetention></Rule></ObjectLockConfiguration>"
	}
	c.want("400 MalformedXML", "PUT /main?object-lock", configuration("<Days>1</Days><Years>1</Years>"))
	c.want("400 InvalidRetentionPeriod", "PUT /main?object-lock", configuration("<Days>0</Days>"))
	c.as("writer", Write).want(denied, "PUT /main?object-lock", configuration("<Days>2</Days>"))
	c.want("200", "PUT /main?object-lock", configuration("<Days>2</Days>"))
	c.equal("the configuration", c.want("200", "GET /main?object-lock", "").texts("ObjectLockEnabled", "Mode", "Days", "Years"), "[Enabled COMPLIANCE 2]")
	c.put("default", "")
	c.put("own", "", locked("GOVERNANCE", 16)...)
	c.equal("the default", c.retention("default"), "[COMPLIANCE 2030-01-17T12:00:00.000Z]")
	c.equal("the request's own", c.retention("own"), []string{"GOVERNANCE", january(16)})
}

func TestShredRespectsLocks(t *testing.T) {
	c := newClient(t)
	c.Class("main", "1h", retention.Governance, true)
	c.put("locked", large, locked("GOVERNANCE", 20)...)
	c.Clock.Pass(time.Hour) // so each object's metadata has a data key of its own
	c.put("held", large+"h", holdOn)
	c.Clock.Pass(time.Hour)
	c.put("free", large+"f")
	dispose := func(after time.Duration) {
		c.Clock.Pass(after)
		_, err := disposal.RetentionOf(c.Vault).Dispose(t.Context(), retention.DisposeRequest{Change: retentiontest.By})
		c.Must(err)
	}
	dispose(day)
	c.want("410 ObjectErased", "GET /main/free", "")
	c.equal("the metadata is kept too", c.has("locked", large).header("ETag"), etagOf(large))
	dispose(5 * day)
	c.want("410 ObjectErased", "GET /main/locked", "")
	c.has("held", large+"h")
	c.want("200", "PUT /main/held?legal-hold", holdXML("OFF"))
	dispose(0)
	c.want("410 ObjectErased", "GET /main/held", "")
	c.check()
}
