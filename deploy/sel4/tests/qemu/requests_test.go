//go:build sel4

package qemu

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
)

const report = "all wells are sound\n"

// escapes returns 3.5 MiB that consist mostly of the channel's escape byte, and contain its notices.
func escapes() string {
	return strings.Repeat(strings.Repeat("\xfe", 870)+"\x00\xfestart 1\n\xfeended by a value\n", 4096)
}

func TestRequests(t *testing.T) {
	m := newMachine(t, productImage, "128M")
	m.boot(t)
	s := m.serve(t)
	for key, value := range map[string]string{"report": report, "empty": "", "escapes": escapes()} {
		t.Run("value "+key, func(t *testing.T) {
			must(t, s.put(key, value))
			s.checkValues(t)
			checkProof(t, m, s, key, value)
		})
	}
	t.Run("transactions", func(t *testing.T) { checkTransactions(t, m, s) })
	t.Run("time", func(t *testing.T) { checkTime(t, s) })
	t.Run("flushes", func(t *testing.T) { checkFlushes(t, m, s) })
	t.Run("disks in use", func(t *testing.T) {
		mentions(t, run(t, 5, envelopeCmd, "export", m.folder, t.TempDir()), "the appliance is probably running")
		mentions(t, run(t, 1, bootCmd, m.folder), "are in use")
	})
	store := m.audit(t, s)
	mentions(t, run(t, 0, gravenCmd, "--store", store, "get", "report"), report)
	t.Run("private keys", func(t *testing.T) { checkKeysStayOnTheirDisk(t, m) })
}

func checkProof(t *testing.T, m *machine, s *server, key, value string) {
	proof, err := s.get("/proofs/main/" + key)
	must(t, err)
	verify := func(code int, value string) string {
		return run(t, code, gravenCmd, "verify", tempFile(t, proof), "--vkey", m.vkey, "--subject", key, "--value", tempFile(t, value))
	}
	mentions(t, verify(0, value), "verified")
	verify(1, "X"+value[min(1, len(value)):])
}

func checkTransactions(t *testing.T, m *machine, s *server) {
	book := func(key, value string) error {
		const ops = `{"ops": [{"put": {"key": %q, "text": %q}}, {"put": {"key": "seat", "text": %[1]q, "if": {"absent": true}}}]}`
		return s.commit(http.MethodPost, "/commits/main", fmt.Sprintf(ops, key, value), map[string]string{key: value, "seat": key})
	}
	must(t, book("alice", "paid"))
	refused(t, book("bob", "paid"), http.StatusPreconditionFailed, "seat")
	s.checkAbsent(t, "bob")
	checkProof(t, m, s, "seat", "alice")

	absence, err := s.get("/proofs/main/bob")
	must(t, err)
	mentions(t, run(t, 0, gravenCmd, "verify", tempFile(t, absence), "--vkey", m.vkey, "--subject", "bob"), "never had one")
}

func checkTime(t *testing.T, s *server) {
	const slack = 5 * time.Second // the machine's calendar has only whole seconds
	earliest := time.Now().Add(-slack)
	must(t, s.put("now", "a value"))
	latest := time.Now().Add(slack)
	writes := s.promises.acknowledged()
	if at := writes[len(writes)-1].Time; at.Before(earliest) || at.After(latest) {
		t.Errorf("the record's time is %v, expected %v to %v", at, earliest, latest)
	}
}

// checkFlushes shows what a kill of QEMU cannot, because the host's page cache survives it.
// It makes many commits, so that the flushes of background work cannot account for all.
func checkFlushes(t *testing.T, m *machine, s *server) {
	for i := range 30 {
		before := m.flushes(t)
		must(t, s.put(fmt.Sprint("flushed/", i), "a value"))
		after := m.flushes(t)
		if after["store"] == before["store"] || after["keys"] == before["keys"] {
			t.Fatalf("commit %d did not flush both disks: the counts were %v, and are %v", i, before, after)
		}
	}
}

func checkKeysStayOnTheirDisk(t *testing.T, m *machine) {
	privateKey := regexp.MustCompile(`PRIVATE\+KEY\+[^+]+\+[0-9a-f]{8}\+([A-Za-z0-9+/]{44})`)
	keys := privateKey.FindAllStringSubmatch(readFile(t, m.path("keys.img")), -1)
	if len(keys) < 2 {
		t.Fatalf("keys.img has %d private keys, expected those of the log and the cosigner", len(keys))
	}
	for place, content := range map[string]string{"store.img": readFile(t, m.path("store.img")), "the console": m.qemu.Printed()} {
		if !strings.Contains(content, m.vkey) {
			t.Errorf("the search does not find the verifier key in %s", place)
		}
		for _, key := range keys {
			decoded, err := base64.StdEncoding.DecodeString(key[1])
			must(t, err)
			seed := string(decoded[1:]) // after the algorithm
			if strings.Contains(content, key[1]) || strings.Contains(content, seed) {
				t.Errorf("%s has a private key", place)
			}
		}
	}
}
