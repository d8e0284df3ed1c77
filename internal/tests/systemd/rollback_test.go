//go:build systemd && linux

package systemd

import (
	"fmt"
	"testing"
)

// TestUpgradeAndRollback sets up the production page with the floor, and then changes the package twice. The backup must
// continue each time.
func TestUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.followProductionPage(floor)
	m.set(`archive-every = "1s"`)
	for i, version := range []string{current, floor} {
		m.install(version)
		m.run("systemctl restart graven\nsystemctl reload graven\n" + probe("7410"))
		key := fmt.Sprint("step-", i)
		m.run(remote + "put " + key + " <<<v")
		m.await(`rm -rf restored
			graven restore /mnt/backup/ledger --key-backup /mnt/backup/keys --recovery-key recovery.key --vkey @ledger.vkey --store restored
			graven --store restored get ` + key)
	}
}
