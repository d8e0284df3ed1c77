//go:build systemd && linux

package systemd

import (
	"fmt"
	"strings"
	"testing"
)

// newServer returns a machine with the package, a certificate and a store. Its settings are the shipped ones.
func newServer(t *testing.T, flagsOfInit string) *machine {
	m := newMachine(t)
	m.install(current)
	m.certify("/etc/graven")
	m.run(`chgrp graven /etc/graven/tls.key; chmod 640 /etc/graven/tls.key
		graven init --store /var/lib/graven ` + flagsOfInit + ` >ledger.vkey`)
	return m
}

// watcherSetup follows the top of the witness's or the mirror's unit.
func watcherSetup(unit string) string {
	return fmt.Sprintf(`mkdir /etc/%[1]s; cp /etc/graven/tls.* /etc/%[1]s
		printf 'log %%s\nquorum none\n' "$(head -n 1 ledger.vkey)" >/etc/%[1]s/logs.policy`, unit)
}

// TestUnits starts, crashes and misconfigures each unit, and starts it with the program of the floor.
func TestUnits(t *testing.T) {
	t.Parallel()
	for _, u := range []struct {
		name, setup string
		answers     string // a script
		port        string // if it is in ExecStart
		wrong       string // a variable
	}{
		{name: "graven", answers: probe("7410"), wrong: "GRAVEN_TLS_MIN_VERSION=1.0"},
		{
			name: "graven-signer", wrong: "GRAVEN_OUTPUT=yaml",
			setup: `graven --store /var/lib/graven checkpoint >/var/lib/graven-signer/now
				mv /var/lib/graven/vaults/main/meta/keys/priv/*.skey /var/lib/graven-signer/
				chown graven-signer: /var/lib/graven-signer/*
				runuser -u graven-signer -- graven signer accept --dir /var/lib/graven-signer /var/lib/graven-signer/now`,
			answers: "runuser -u graven -- graven --store /var/lib/graven --signer-socket /run/graven-signer/socket put k <<<v",
		},
		{
			name: "graven-tenants", port: "7410", wrong: "GRAVEN_TLS_MIN_VERSION=1.0",
			// An overlay cannot make an open file immutable, as W2 requires.
			setup: `mount --bind --mkdir /mnt/backup /var/lib/graven-tenants
				install -d -m 711 -o graven -g graven /var/lib/graven-tenants
				useradd --system --no-create-home acme
				install -d -m 700 -o acme -g acme /var/lib/graven-tenants/acme
				runuser -u acme -- graven --store /var/lib/graven-tenants/acme init`,
			answers: probe("7410/t/acme"),
		},
		{name: "graven-witness", port: "7420", wrong: "GRAVEN_OUTPUT=yaml", setup: watcherSetup("graven-witness"), answers: connects("7420")},
		{name: "graven-mirror", port: "7430", wrong: "GRAVEN_OUTPUT=yaml", setup: watcherSetup("graven-mirror"), answers: connects("7430")},
	} {
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			m := newServer(t, "")
			m.run(u.setup)
			m.run("systemctl enable --now " + u.name + "\n" + u.answers)
			m.expect("systemctl show --property=StatusText "+u.name, "=serving")
			m.crash(u.name)
			m.run(u.answers)

			if u.name == "graven-tenants" {
				m.renewCertificate(u.name, "/etc/graven")
				m.run("chmod 600 /etc/graven/tls.key") // only the gateway notices this
				m.fails("systemctl restart graven-tenants", "Job for graven-tenants.service failed")
				m.run("chmod 640 /etc/graven/tls.key")
			}

			remove := m.dropIn(u.name, "[Service]\nEnvironment="+u.wrong)
			m.staysDown(u.name)
			remove()

			if u.port != "" {
				m.listenOn443(u.name, u.port)
			}

			m.run("systemctl reset-failed; dpkg-deb --fsys-tarfile " + m.deb(floor) + " | tar -C / -x ./usr/bin/graven")
			m.run("systemctl restart " + u.name)
			m.run(u.answers)
			m.run("if systemctl show --property=CanReload " + u.name + " | grep =yes; then systemctl reload " + u.name + "; fi\n" + u.answers)
		})
	}
}

// connects is a script that succeeds if a port answers over TLS.
func connects(port string) string { return "curl -sS --cacert ca.crt https://127.0.0.1:" + port }

// listenOn443 moves a unit that has its port in ExecStart, with the lines of the manual.
func (m *machine) listenOn443(unit, port string) {
	m.t.Helper()
	copied := "/etc/systemd/system/" + unit + ".service"
	m.run("sed 's/--listen :" + port + "/--listen :443/' /usr/lib/systemd/system/" + unit + ".service >" + copied)
	m.run("systemctl reset-failed")
	m.run(strings.ReplaceAll(m.blockWith("production.md", "CAP_NET_BIND_SERVICE"), "graven", unit) + "\n" + connects("443"))
	m.run("rm -r " + copied + " " + copied + ".d; systemctl daemon-reload")
}

// TestSlowStart holds a start in the command for the passphrase, behind a wrapper that stays the main process.
func TestSlowStart(t *testing.T) {
	t.Parallel()
	m := newServer(t, "--passphrase-command 'echo a-long-passphrase'")
	m.write("/srv/passphrase", "env >/srv/gate/env; until [ -e /srv/gate/open ]; do sleep 0.1; done; echo a-long-passphrase")
	m.run("install -d -o graven /srv/gate")
	m.dropIn("graven", `[Service]
ExecStart=
ExecStart=/bin/sh -c 'graven serve --config /etc/graven/graven.toml --passphrase-command "sh /srv/passphrase"; exit'`)

	m.run("systemctl start --no-block graven")
	m.await("grep ^PATH= /srv/gate/env")
	m.expect("systemctl show --property=ActiveState,TimeoutStartUSec graven | sort | xargs", "ActiveState=activating TimeoutStartUSec=infinity")
	if env := m.run("cat /srv/gate/env"); strings.Contains(env, "NOTIFY_SOCKET") {
		t.Errorf("the command could report for the server:\n%s", env)
	}
	m.run("touch /srv/gate/open; systemctl start graven\n" + remote + "put k <<<v")
}

// TestCluster starts the founders one after the other, and later one node alone.
func TestCluster(t *testing.T) {
	t.Parallel()
	m := newServer(t, "")
	m.run(`graven cluster new /srv/tickets --node a=127.0.0.1:7421 --node b=127.0.0.1:7422 --node c=127.0.0.1:7423
		chown -R graven: /srv/tickets
		port=7431
		for node in a b c; do
			sed "s#^StateDirectory=graven#&-$node#
				s#graven serve .*#& --store /var/lib/graven-$node --cluster /srv/tickets/$node --listen :$port --debug-listen 127.0.0.1:0#" \
				/usr/lib/systemd/system/graven.service >/etc/systemd/system/graven-$node.service
			port=$((port + 1))
		done
		systemctl daemon-reload`)
	m.expect("systemctl start graven-a; systemctl show --property=StatusText graven-a", "waits for the nodes b, c")
	m.run("systemctl start graven-b; systemctl start graven-c")
	for _, port := range []string{"7431", "7432", "7433"} {
		m.await(probe(port))
	}
	m.expect("systemctl show --property=StatusText graven-a", "=serving")
	m.run("systemctl stop graven-a graven-b graven-c; systemctl start graven-a\n" + connects("7431"))
}
