package s3

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

var smallAndLarge = map[string]string{"small": "top secret", "large": strings.Repeat("top secret ", 30_000)}

func (c *client) withdraw(key, version string) {
	c.T.Helper()
	c.want("204", "DELETE /main/"+key+"?versionId="+version, "")
}

func (c *client) mark(key string) string {
	c.T.Helper()
	return c.want("204", "DELETE /main/"+key, "").header("x-amz-version-id")
}

// agrees ends the test unless S3 and the ledger both have a value.
func (c *client) agrees(key, body string) {
	c.T.Helper()
	c.has(key, body)
	if value, err := retentiontest.Get(c.Vault.View(), key); err != nil || string(value) != body {
		c.T.Fatalf("the ledger has %.60q and %v for %s, expected %.60q", value, err, key, body)
	}
}

func (c *client) ledgerFails(key string, expected error) {
	c.T.Helper()
	if value, err := retentiontest.Get(c.Vault.View(), key); !errors.Is(err, expected) {
		c.T.Fatalf("the ledger has %.60q and %v for %s, expected %v", value, err, key, expected)
	}
}

func (c *client) newest(key string) (ledger.Entry, retention.Version) {
	c.T.Helper()
	e, err := c.Vault.View().Get([]byte(key))
	c.Must(err)
	v, _, err := retentionadmin.New(c.Vault).Explain(c.Vault.View(), e)
	c.Must(err)
	return e, v
}

func (c *client) shred(subject string) {
	c.T.Helper()
	_, err := retentionadmin.New(c.Vault).Shred(c.T.Context(), retention.ShredRequest{DataSubject: subject, Change: retentiontest.By})
	c.Must(err)
}

func TestOtherAPIsFollowTheDeleteOfAVersion(t *testing.T) {
	for key, body := range smallAndLarge {
		c := newClient(t)
		first := c.put(key, body, "content-type: text/first")
		second := c.put(key, "second")
		c.as("writer", Write).withdraw(key, c.put(key, "third"))
		c.agrees(key, "second")
		c.withdraw(key, second)
		c.agrees(key, body)
		c.withdraw(key, c.mark(key))
		c.agrees(key, body)
		e, _ := c.newest(key)
		c.equal("the type", e.Type, "text/first")
		c.equal("the versions", c.want("200", "GET /main?versions", "").texts("VersionId", "IsLatest"), []string{first, "true"})

		c.withdraw(key, second)
		again, _ := c.newest(key)
		c.equal("the record after a repeated delete", fmt.Sprint(again.Seq), fmt.Sprint(e.Seq))
		c.equal("the version", fmt.Sprint(again.N), "7")
		c.withdraw(key, first)
		c.ledgerFails(key, base.ErrNotFound)
		c.want("204", "DELETE /main", "")
		c.check()
	}
}

func TestOtherAPIsFollowABatchOfDeletes(t *testing.T) {
	c := newBoundClient(t)
	const subject = "x-amz-meta-graven-data-subject: ann"
	c.put("back", "first")
	c.put("p/back", "first", subject)
	c.put("l/back", "first")
	c.put("marked", "first")
	old := c.put("same", "first")
	c.put("same", "second")
	batch := objectXML("back", c.put("back", "second")) + objectXML("back", c.mark("back")) +
		objectXML("p/back", c.put("p/back", "second", subject)) + objectXML("l/back", c.mark("l/back")) +
		objectXML("marked", c.put("marked", "second")) + objectXML("marked", "") +
		objectXML("gone", c.put("gone", "first")) + objectXML("same", old)
	c.equal("the errors", c.want("200", "POST /main?delete", "<Delete>"+batch+"</Delete>").texts("Message"), "[]")
	for _, key := range []string{"back", "p/back", "l/back"} {
		c.agrees(key, "first")
	}
	c.agrees("same", "second")
	c.ledgerFails("marked", base.ErrNotFound)
	c.ledgerFails("gone", base.ErrNotFound)
	c.shred("ann")
	c.ledgerFails("p/back", retention.ErrErased)
	c.check()
}

func TestAStandInIsFiledAsItsVersion(t *testing.T) {
	filings := [][2]string{{"main", ""}, {"other", ""}, {"people", ""}, {"people", "ann"}, {"people", "bob"}}
	c := newClient(t)
	c.Class("other", "none", retention.Governance, false)
	c.Class("people", "none", retention.Governance, true)
	for size, body := range smallAndLarge {
		for i, was := range filings {
			for j, withdrawn := range filings {
				key := fmt.Sprint(size, i, "-", j)
				c.Put(key, []byte(body), was[0], was[1])
				_, before := c.newest(key)
				c.withdraw(key, fmt.Sprint(c.Put(key, []byte("withdrawn"), withdrawn[0], withdrawn[1])))
				c.agrees(key, body)
				_, after := c.newest(key)
				c.equal("the filing of "+key, []string{after.Class, after.Pseudonym}, []string{before.Class, before.Pseudonym})
			}
		}
	}
	c.check()
}

func TestNoStandInEscapesAShred(t *testing.T) {
	for key, body := range smallAndLarge {
		for _, overtakes := range []bool{false, true} {
			c := newClient(t)
			c.Class("people", "none", retention.Governance, true)
			c.Put(key, []byte(body), "people", "ann")
			withdrawn := c.Put(key, []byte("withdrawn"), "people", "bob")
			if overtakes {
				c.beforeCommit = func() { c.beforeCommit = func() { c.shred("ann") } }
			} else {
				c.shred("ann")
			}
			c.withdraw(key, fmt.Sprint(withdrawn))
			c.want("410 ObjectErased", "GET /main/"+key, "")
			c.ledgerFails(key, base.ErrNotFound)
			c.check()
		}
	}
}

func TestAStandInYieldsToARacingWrite(t *testing.T) {
	c := newClient(t)
	c.put("k", "first")
	second, third := c.put("k", "second"), c.put("k", "third")
	c.beforeCommit = func() { c.beforeCommit = func() { c.withdraw("k", second) } }
	c.withdraw("k", third)
	c.agrees("k", "first")
	marker := c.mark("k")
	c.beforeCommit = func() { c.beforeCommit = func() { c.put("k", "newer") } }
	c.withdraw("k", marker)
	c.agrees("k", "newer")
}

func TestARepeatedDeleteWritesAMissingStandIn(t *testing.T) {
	c := newClient(t)
	c.put("k", "first")
	second, rights := c.put("k", "second"), c.actions
	c.beforeCommit = func() { c.actions = nil }
	if r := c.send("DELETE /main/k?versionId="+second, ""); r.outcome() != "403 AccessDenied" {
		t.Fatalf("a delete without its stand-in gets %s", r.outcome())
	}
	c.actions = rights
	c.withdraw("k", second)
	c.agrees("k", "first")
}

func TestAStandInIsPrunedOnlyOnceItIsReplaced(t *testing.T) {
	for key, body := range smallAndLarge {
		for _, encrypt := range []bool{false, true} {
			c := newClient(t)
			c.SetClass(retention.Class{Name: "main", Mode: retention.Governance, Encrypt: encrypt, PruneAfter: retention.Period{Seconds: 3600}})
			first := c.put(key, body)
			c.withdraw(key, c.put(key, strings.Repeat("withdrawn", 30_000)))
			standIn, _ := c.newest(key)
			c.Clock.Pass(2 * time.Hour)
			c.dispose()
			c.agrees(key, body)
			c.withdraw(key, first)
			c.dispose()
			_, err := c.Vault.View().Value(standIn)
			c.Must(err)
			c.Clock.Pass(2 * time.Hour)
			c.dispose()
			if _, err := c.Vault.View().Value(standIn); key == "large" && !errors.Is(err, retention.ErrErased) { // a small one waits for its block
				t.Errorf("the replaced stand-in reads with %v", err)
			}
			c.check()
		}
	}
}

func TestAVersionIsDestroyedOnlyWithItsStandIns(t *testing.T) {
	for key, body := range smallAndLarge {
		for _, encrypt := range []bool{false, true} {
			c := newClient(t)
			c.Class("main", "none", retention.Governance, encrypt)
			c.put(key, body)
			c.withdraw(key, c.mark(key))
			earlier, _ := c.newest(key)
			c.withdraw(key, c.mark(key))
			destroy := func(numbers ...uint64) error {
				request := retention.DisposeRequest{Change: retention.Change{Actor: "root", Reason: "a leak"}}
				for _, n := range numbers {
					request.Versions = append(request.Versions, retention.KeyVersion{Key: []byte(key), N: n})
				}
				_, err := disposal.RetentionOf(c.Vault).Dispose(t.Context(), request)
				return err
			}
			for missing, named := range map[int][]uint64{1: {3, 5}, 3: {1, 5}, 5: {1, 3}} {
				if err := destroy(named...); !errors.Is(err, base.ErrDenied) || !strings.HasSuffix(err.Error(), fmt.Sprintf("; add --version %s@%d", key, missing)) {
					t.Fatalf("destroying %v: %v", named, err)
				}
			}
			c.Must(destroy(1, 3, 5))
			c.ledgerFails(key, retention.ErrErased)
			if _, err := c.Vault.View().Value(earlier); !errors.Is(err, retention.ErrErased) {
				t.Errorf("the earlier stand-in reads with %v", err)
			}
			c.nowhere("top secret")
			c.check()
		}
	}
}

func TestADestructionBringsNoEarlierObjectBack(t *testing.T) {
	c := newClient(t)
	destroy := func(key string, numbers ...uint64) {
		request := retention.DisposeRequest{Change: retention.Change{Actor: "root", Reason: "a leak"}}
		for _, n := range numbers {
			request.Versions = append(request.Versions, retention.KeyVersion{Key: []byte(key), N: n})
		}
		_, err := disposal.RetentionOf(c.Vault).Dispose(t.Context(), request)
		c.Must(err)
	}
	for _, key := range []string{"newest", "newest-two", "all", "older"} {
		for _, body := range []string{"first", "second", "third"} {
			c.put(key, key+body)
		}
	}
	c.put("marked", "first")
	c.mark("marked")
	c.put("marked", "third")
	destroy("newest", 3)
	destroy("newest-two", 2, 3)
	destroy("all", 1, 2, 3)
	destroy("marked", 3)
	destroy("older", 2)
	for key, status := range map[string]string{"newest": "410 ObjectErased", "newest-two": "410 ObjectErased", "all": "404 NoSuchKey", "marked": "404 NoSuchKey"} {
		c.want(status, "GET /main/"+key, "")
		c.ledgerFails(key, retention.ErrErased)
	}
	c.agrees("older", "olderthird")
	c.want("200", "GET /main?versions", "")
	c.withdraw("newest", c.mark("newest"))
	c.agrees("newest", "newestsecond") // the deletion of a version uncovers no erased one
	c.put("newest", "right")
	c.agrees("newest", "right")
	c.check()
}

func TestAStandInGetsNoDefaultLock(t *testing.T) {
	c := newClient(t)
	c.put("k", "first")
	marker := c.mark("k")
	c.want("200", "PUT /main?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"+
		"<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	c.withdraw("k", marker)
	_, standIn := c.newest("k")
	c.equal("the rules of the stand-in", len(standIn.Rules), 0)
	c.Put("k", []byte("second"), "", "")
	_, next := c.newest("k")
	c.equal("the rules of the next version", len(next.Rules), 1)
}

func TestAClosedClassTakesNoStandIn(t *testing.T) {
	c := newClient(t)
	books := retention.Class{Name: "books", Mode: retention.Governance, Keep: retention.Period{Seconds: 60}}
	c.SetClass(books)
	c.Put("k", []byte("first"), "books", "")
	withdrawn := c.Put("k", []byte("withdrawn"), "main", "")
	books.Closed = true
	c.SetClass(books)
	c.withdraw("k", fmt.Sprint(withdrawn))
	c.has("k", "first")
	c.ledgerFails("k", base.ErrNotFound)
}

func TestAStandInExpiresAndDelaysNoOtherValue(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		c := newClient(t)
		books := retention.Class{Name: "books", Mode: retention.Governance, Encrypt: encrypt, FreeExpired: !encrypt, Keep: retention.Period{Seconds: 10 * 86400}}
		c.SetClass(books)
		c.Put("k", []byte("top secret"), "books", "")
		c.Put("neighbour", []byte(smallAndLarge["large"]), "books", "")
		c.Clock.Pass(9 * 24 * time.Hour)
		c.withdraw("k", c.mark("k"))
		c.Clock.Pass(3 * 24 * time.Hour)
		c.dispose()
		c.ledgerFails("neighbour", retention.ErrErased)
		c.Clock.Pass(10 * 24 * time.Hour)
		books.Closed = true
		c.SetClass(books)
		c.dispose()
		c.ledgerFails("k", retention.ErrErased)
		c.nowhere("top secret")
		c.check()
	}
}

func TestAStandInExpiresWithAClosedClass(t *testing.T) {
	c := newClient(t)
	books := retention.Class{Name: "books", Mode: retention.Governance, Keep: retention.Period{Seconds: 60}}
	c.SetClass(books)
	c.Put("k", []byte("top secret"), "books", "")
	c.withdraw("k", c.mark("k"))
	books.Closed = true
	c.SetClass(books)
	c.Clock.Pass(time.Hour)
	if advice := fmt.Sprint(c.dispose().Shred.Warnings); !strings.Contains(advice, "policy set --moves") {
		t.Fatalf("without moves, the disposal says %s", advice)
	}
	c.SetClass(retention.Class{Name: "other", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 60}}) // it switches moves on
	c.dispose()
	c.ledgerFails("k", retention.ErrErased)
	c.nowhere("top secret")
	c.check()
}
