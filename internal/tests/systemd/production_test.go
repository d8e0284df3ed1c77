//go:build systemd && linux

package systemd

import (
	"strings"
	"testing"
)

func TestProduction(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.followProductionPage(current)
	m.run(strings.Replace(remote, "/etc/graven/token", "alice", 1) + "put note <<<kept")
	m.run(remote + "timestamp now")
	const local = "graven --config /etc/graven/graven.toml "
	m.run(local + "put by-root <<<one; runuser -u graven -- " + local + "put by-owner <<<two")
	m.expect(local+"get by-owner", "two")
	m.await(local + "status --check")

	m.reboot()
	m.expect(remote+"get note", "kept")

	m.crash("graven")
	m.expect(remote+"get note", "kept")

	m.renewCertificate("graven", "/etc/ssl/ledger")
	m.run("chown root /etc/ssl/ledger/tls.key")
	m.fails("systemctl reload graven", "Job for graven.service failed")
	m.run("chown graven /etc/ssl/ledger/tls.key; systemctl reload graven")

	m.set(`max-grant-age = "soon"`)
	m.staysDown("graven")
	m.set(`max-grant-age = "1m"`)

	m.set(`listen = ":443"`)
	m.fails("systemctl start graven", "Job for graven.service failed")
	m.run(m.blockWith("production.md", "CAP_NET_BIND_SERVICE") + "\n" + probe("443"))
}

// crash ends the main process of a unit as a panic does, and waits until systemd has started it again.
func (m *machine) crash(unit string) {
	m.t.Helper()
	m.run("systemctl kill --kill-whom=main --signal=ABRT " + unit)
	m.await("systemctl show --property=NRestarts " + unit + " | grep -x NRestarts=1; systemctl is-active " + unit)
}

// staysDown restarts a unit that has a wrong setting. A unit that will be restarted is "activating" instead of "failed".
func (m *machine) staysDown(unit string) {
	m.t.Helper()
	m.fails("systemctl restart "+unit, "Job for "+unit+".service failed")
	m.expect("systemctl show --property=ExecMainStatus,ActiveState "+unit+" | sort | xargs", "ActiveState=failed ExecMainStatus=2")
}

// renewCertificate reloads a good certificate, a bad one, and a good one again.
func (m *machine) renewCertificate(unit, dir string) {
	m.t.Helper()
	process := m.run("systemctl show --property=MainPID " + unit)
	m.certify(dir)
	m.run("systemctl reload " + unit + "\n" + probe("7410"))

	m.run("echo garbage >" + dir + "/tls.crt")
	m.fails("systemctl reload "+unit, "Job for "+unit+".service failed")
	m.run(probe("7410"))
	m.await("journalctl --unit " + unit + " | grep 'the old ones stay in use.*PEM data'")

	m.certify(dir)
	m.run("systemctl reload " + unit + "\n" + probe("7410"))
	m.expect("systemctl show --property=MainPID "+unit, process)
}

// TestDisasterRecovery follows the page as root. Only the backup disk and the safe reach the second machine.
func TestDisasterRecovery(t *testing.T) {
	t.Parallel()
	const page = "restore.md"
	const variables = `ARCHIVE=/mnt/backup/ledger KEYS=/mnt/backup/keys TENANT= STORE=/var/lib/graven URL=https://127.0.0.1:7410
		export GRAVEN_TOKEN_FILE=/etc/graven/token GRAVEN_SERVER_CA=ca.crt
	`
	lost := newMachine(t)
	lost.followProductionPage(current)
	lost.run(remote + "retention set people --encrypt")
	lost.run(remote + "put secret --class people --data-subject alice <<<kept")
	lost.run(remote + "hold place case-7 --key secret --reason lawsuit")
	lost.run("systemctl restart graven; cp ledger.vkey log.vkey; cp /etc/graven/recovery.pub .")
	lost.awaitBackup()
	lost.await(variables + lost.blockWith(page, "status") + " | grep 'recovery point'")
	lost.run(variables + lost.blockWith(page, "--drill"))
	lost.run(remote + "put unsaved -o json <<<lost >newest; systemctl kill --signal=KILL graven; systemctl stop graven")
	lost.run("tar -C / -cf /mnt/backup/safe.tar root/{recovery.key,recovery.pub,log.vkey,newest,ca.crt} etc/graven etc/ssl/ledger")
	lost.powerOff()

	m := newMachineWithDisk(t, lost.disk)
	inProse := func(command string) string {
		if !strings.Contains(m.page(page), "`"+command+"`") {
			t.Fatalf("the page does not say %s", command)
		}
		return command
	}
	m.run("useradd --system other") // takes the id that graven had
	m.install(current)
	m.run("tar -C / -xf /mnt/backup/safe.tar; " + inProse("chown -R graven: /mnt/backup"))
	_, steps, _ := strings.Cut(m.page(page), "\n## The procedure\n")
	steps, _, _ = strings.Cut(steps, "\n## ")
	for _, b := range blocksOf(steps) {
		if b.language != "sh" {
			continue // a transcript for the folder of graven backup
		}
		if strings.HasPrefix(b.text, "graven serve ") {
			b.text = inProse("systemctl enable --now graven")
		}
		m.run(variables + b.text)
	}

	m.run("cp new.vkey ledger.vkey")
	m.expect(remote+"get secret", "kept")
	m.expect(remote+"hold list", "case-7")
	m.expect(remote+"get notice", "back in service")
	m.run("systemctl restart graven")
	m.awaitBackup()
	m.expect(variables+strings.Replace(m.blockWith(page, "--drill"), "log.vkey", "new.vkey", 1), "ok: the drill passed")
	if foreign := m.run("find /var/lib/graven /mnt/backup ! -user graven"); foreign != "" {
		t.Errorf("these files do not belong to the service's user:\n%s", foreign)
	}
}
