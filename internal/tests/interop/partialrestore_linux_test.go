package interop

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

func (s *evictingStore) expectRefusedTenant() {
	cmd := s.command("serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--token-file", "token", "--tenants", "tenants")
	cmd.Env = s.bucket.env()
	server := proctest.Start(s.t, cmd)
	defer stopOnce(s.t, server)()
	server.Await(s.t, func() error {
		if !strings.Contains(server.Logged(), `is not served: vault "main" has blocks that are only in the archive`) {
			return errors.New("the tenant was not refused")
		}
		return nil
	})
}

func TestRestoreLeavesBlocksAndSalvages(t *testing.T) {
	s := newEvictingStore(t, "first")
	sure(0, os.WriteFile(filepath.Join(s.dir, "value"), evictValue("large"), 0o600))
	s.run(0, "put", "large", "value")
	s.run(0, "put", "small", "token")
	s.run(0, "backup", "--ledger-only", evictPlace)
	s.run(0, "backup", "--ledger-only", "folder")
	adopt := []string{"adopt", "--nothing-newer", "--key", "first/vaults/main/meta/keys/priv/log.skey"}

	s.store = "tenants/left"
	sure(0, os.Mkdir(filepath.Join(s.dir, "tenants"), 0o700))
	s.expect(2, "SOURCE must be s3://", "restore", "folder", "--leave-blocks")
	s.expect(0, "not verified: 2.0 MiB of users' values in 1 block", "restore", "--ledger-only", evictPlace, "--leave-blocks")
	if !bytes.Equal([]byte(s.run(0, "get", "large")), evictValue("large")) {
		t.Error("the value in the bucket differs")
	}
	s.run(0, adopt...)
	s.run(0, "backup", "--ledger-only", "s3://records/second")
	s.expectRefusedTenant()
	s.expect(0, "recalled=1", "recall")
	s.run(0, "check")

	s.store = "salvaged"
	sure(0, os.RemoveAll(filepath.Join(s.dir, "folder/blocks/sealed")))
	s.expect(1, "--salvage", "restore", "--ledger-only", "folder")
	s.expect(1, "lost: record 3, key large\n", "restore", "--ledger-only", "folder", "--salvage")
	s.expect(1, "damaged", "get", "large")
	s.expect(0, evictToken, "get", "small")
	s.run(0, "prove", "large")
	s.run(0, adopt...)
	s.run(0, "backup", "--ledger-only", "s3://records/third")
	s.run(0, "cluster", "new", "tickets", "--node", "a=127.0.0.1:7421")
	s.expect(7, "graven repair", "serve", "--listen", "127.0.0.1:0", "--cluster", "tickets/a", "--cluster-listen", "127.0.0.1:0")
	s.run(0, "repair", "--from", "first/vaults/main")
	s.run(0, "check")

	s.store = "again"
	s.expect(1, "Add --salvage", "restore", "--ledger-only", "s3://records/third", "--drill")
	s.expect(1, "delete again/vaults/.new-copy-main", "restore", "--ledger-only", "s3://records/third")
	s.expect(1, `"lostValues":[{"seq":3,"kind":"key","key":"large"`, "restore", "--ledger-only", "s3://records/third", "--salvage", "-o", "json")

	s.run(0, "backup", "--ledger-only", evictPlace, "--store", "tenants/left", "--take-over")
	drill := []string{"restore", evictPlace, "--drill", "--key", adopt[3]}
	indexes := sure(filepath.Glob(filepath.Join(s.bucket.dir, "buckets/records/ledger/index/*.txt")))
	newest := indexes[len(indexes)-1]
	sure(0, os.WriteFile(newest, bytes.ToUpper(sure(os.ReadFile(newest))), 0o600))
	s.expect(1, "restored without its newest backup", drill...)
	sure(0, os.Remove(newest))
	s.expect(0, "not the newest backup", "restore", "--ledger-only", evictPlace, "--store", "older")
	s.expect(0, "ok: vault main, size 8", "restore", "--ledger-only", evictPlace, "--store", "older", "--salvage")
}
