//go:build systemd && linux

package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestRollback sets up the production page with the first version, and installs the others in turn.
func TestRollback(t *testing.T) {
	t.Parallel()
	const folder, bucket = "/mnt/backup/ledger", "s3://main/ledger"
	for name, c := range map[string]struct {
		archive  string
		versions []string
	}{
		"folder":          {folder, []string{current, "0.3.0", current, "0.4.0", current}},
		"bucket":          {bucket, []string{current, "0.3.0", "0.4.0", current}},
		"back from 0.4.0": {folder, []string{"0.4.0", "0.3.0", current}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t)
			m.followProductionPage(c.versions[0])
			m.startBucket()
			m.set(`archive-every = "1s"`)
			m.set(fmt.Sprintf("archive = %q", c.archive))
			for i, version := range c.versions[1:] {
				printed := m.install(version)
				if !slices.Contains(c.versions[:i+2], current) {
					continue // the package of 0.4.0 does nothing for a rollback
				}
				m.run("systemctl restart graven")
				m.expectStarted(version)
				key := fmt.Sprint("step-", i)
				m.run(remote + "put " + key + " <<<v")
				stops := version == "0.3.0" && c.archive == folder
				if strings.Contains(printed, "NO BACKUP") != stops {
					t.Errorf("the installation of %s printed:\n%s", version, printed)
				}
				script := restoreOf(key, c.archive)
				if stops { // as the manual says; it sees a write once the server has published that
					script = "runuser -u graven -- graven backup " + folder + " --store /var/lib/graven\n" + script
				}
				m.await(script)
			}
			if left := m.run("find /etc/systemd/system -name '00-*.conf'"); left != "" {
				t.Errorf("these drop-ins hide graven.toml: %s", left)
			}
		})
	}
}

// startBucket serves another store over S3, and gives graven.service its credentials.
func (m *machine) startBucket() {
	m.t.Helper()
	m.run(`cp /usr/bin/graven /srv/graven
		graven init --store /srv/bucket
		graven grant archive --role admin --s3 --store /srv/bucket >bucket.env
		printf '%s\n' AWS_ENDPOINT_URL=http://127.0.0.1:9000 AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true >>bucket.env
		systemd-run /srv/graven serve --store /srv/bucket --listen 127.0.0.1:0 --s3-listen 127.0.0.1:9000`)
	m.await("curl -sS http://127.0.0.1:9000")
	m.dropIn("graven", "[Service]\nEnvironmentFile=/root/bucket.env")
}

// restoreOf is a script that succeeds if a restore has a key.
func restoreOf(key, archive string) string {
	return `rm -rf restored; set -a; . ./bucket.env
		graven restore ` + archive + ` --key-backup /mnt/backup/keys --recovery-key recovery.key --vkey @ledger.vkey --store restored
		graven --store restored get ` + key
}

// TestServiceOfEarlierRelease keeps a service of 0.3.0 running, whose secrets only root can read, and then switches it to
// graven.toml as the manual says.
func TestServiceOfEarlierRelease(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.install("0.3.0")
	m.certify("/etc/graven")
	m.run(`(umask 077; head -c 20 /dev/urandom | base64 >/etc/graven/token)
		runuser -u graven -- graven init --store /var/lib/graven >ledger.vkey`)
	restartAs := func(version string) {
		t.Helper()
		m.install(version)
		m.run("systemctl restart graven")
		m.expectStarted(version)
		m.run(remote + "put k <<<v")
	}
	for _, version := range []string{current, "0.3.0", current} {
		restartAs(version)
	}

	m.set(`archive = "/mnt/backup/ledger"`)
	if printed := m.install(current); !strings.Contains(printed, "makes the service ignore that file") {
		t.Errorf("the package did not warn of the ignored backup:\n%s", printed)
	}
	m.run("chown graven /mnt/backup\n" + m.blockWith("upgrading.md", "rm -f"))
	m.run("systemctl reload graven")
	restartAs("0.3.0")
	restartAs(current)
	m.expect("systemctl show --property=ExecStart graven", "--config "+settings)
}
