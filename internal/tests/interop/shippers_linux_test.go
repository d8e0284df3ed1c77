package interop

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// startWithNumbers starts a shipper that reads the numbers of its events from standard input.
func startWithNumbers(t *testing.T, cmd *exec.Cmd) (p *shipper, closeInput func() error) {
	input := sure(cmd.StdinPipe())
	return &shipper{Process: proctest.Start(t, cmd), emit: func(n int) error {
		_, err := fmt.Fprintln(input, n)
		return err
	}}, input.Close
}

// startSyslog starts a daemon that listens on the socket log.sock.
func (s *shipperSite) startSyslog(name string, args ...string) *shipper {
	p := &shipper{Process: proctest.Start(s.t, s.command(name, args...))}
	var socket net.Conn
	p.Await(s.t, func() (err error) {
		socket, err = net.Dial("unixgram", s.file("log.sock"))
		return err
	})
	s.t.Cleanup(func() { _ = socket.Close() })
	p.emit = func(n int) error {
		sure(0, socket.SetWriteDeadline(time.Now().Add(proctest.Limit)))
		_, err := fmt.Fprintf(socket, "<38>sshd[1]: \"event-%d\"", n)
		return err
	}
	return p
}

// findUnpacked returns the script with which .ci/install wraps a daemon.
func findUnpacked(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath("unpacked-" + name)
	if err != nil {
		oldClients.missing(t, err) // they have the same installer
	}
	return path
}

func TestShipperCollector(t *testing.T) {
	t.Parallel()
	collector := os.Getenv("GRAVEN_COLLECTOR")
	if collector == "" {
		collector = filepath.Join(t.TempDir(), "collector")
		execute(t, "go", "-C", "testdata/collector", "build", "-ldflags=-s", "-o", collector, ".")
	}
	for name, encoding := range map[string]string{"protobuf": "proto", "JSON to a tenant": "json"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShipperSite(t, "OpenTelemetry Collector", encoding == "json")
			config := s.httpBlock("yaml", "/var/lib/otelcol", s.dir, "encoding: proto", "encoding: "+encoding,
				"initial_interval: 5s", "initial_interval: 200ms", "max_interval: 30s", "max_interval: 1s")
			p, _ := startWithNumbers(t, s.command(collector, s.write("collector.yaml", config)))
			p.full, p.down = "Status Code 503", "connection refused"
			s.disturb(p)
			if strings.Contains(p.Logged(), "Dropping data") {
				t.Error("the exporter dropped a request")
			}
		})
	}
}

func TestShipperJavaScript(t *testing.T) {
	t.Parallel()
	skipWithout(t, "npm", "npm", "--version")
	packages := installNodePackages(t, "testdata/oteljs")
	for name, exporter := range map[string]string{"protobuf": "otlp-proto", "JSON": "otlp-http"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShipperSite(t, "OpenTelemetry JavaScript SDK", false)
			sure(0, os.Symlink(filepath.Join(packages, "node_modules"), s.file("node_modules")))
			s.write("package.json", string(readFile(t, "testdata/oteljs/package.json")))
			s.write("logging.js", s.httpBlock("js", "otlp-proto", exporter))
			p, closeInput := startWithNumbers(t, s.command("node", s.write("send.js", string(readFile(t, "testdata/oteljs/send.js")))))
			p.full, p.down = "status 503", "error ECONNREFUSED"
			p.owed = func() []int {
				_ = closeInput() // it may be closed
				err := p.Wait()
				acknowledged := slices.Collect(maps.Keys(eventNumbers(p.Printed())))
				if err != nil || len(acknowledged) == 0 {
					t.Fatalf("%d events were acknowledged: %v", len(acknowledged), err)
				}
				return acknowledged
			}
			s.disturb(p)
			for _, status := range regexp.MustCompile(`status \d+`).FindAllString(p.Logged(), -1) {
				if status != "status 200" && status != "status 503" {
					t.Errorf("the exporter got the %s", status)
				}
			}
		})
	}
}

func TestShipperRsyslog(t *testing.T) {
	t.Parallel()
	rsyslogd := findUnpacked(t, "rsyslogd")
	for name, tenant := range map[string]bool{"server": false, "tenant": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShipperSite(t, "rsyslog", tenant)
			host, port, _ := net.SplitHostPort(s.relp)
			config := fmt.Sprintf("module(load=\"imuxsock\" SysSock.Use=\"off\")\ninput(type=\"imuxsock\" Socket=%q)\n", s.file("log.sock")) +
				fmt.Sprintf(`input(type="imuxsock" Socket=%q UseSpecialParser="off" IgnoreTimestamp="off" UseSysTimeStamp="off")`+"\n", s.file("rfc5424.sock")) +
				s.block("text", 0, `target="graven.example.com" port="2514"`, fmt.Sprintf("target=%q port=%q", host, port),
					"/etc/graven", s.dir, "/var/spool/rsyslog", s.dir, `resumeInterval="5"`, `resumeInterval="1"`)
			p := s.startSyslog(rsyslogd, "-n", "-i", "NONE", "-f", s.write("rsyslog.conf", config))
			p.down = "error opening connection to remote peer"
			s.disturb(p)
			s.checkSyslogContent(p)
		})
	}
}

func TestShipperSyslogNG(t *testing.T) {
	t.Parallel()
	syslogNG := findUnpacked(t, "syslog-ng")
	s := newShipperSite(t, "syslog-ng", false)
	config := fmt.Sprintf("@version: current\nsource s_src { unix-dgram(%q); unix-dgram(%q flags(syslog-protocol)); };\n", s.file("log.sock"), s.file("rfc5424.sock")) +
		s.httpBlock("text", "/var/lib/syslog-ng", s.dir, "time-reopen(5)", "time-reopen(1)")
	p := s.startSyslog(syslogNG, "--foreground", "--stderr", "--no-caps", "--cfgfile", s.write("syslog-ng.conf", config),
		"--persist-file", s.file("persist"), "--pidfile", s.file("pid"), "--control", s.file("control"))
	p.full, p.down = "status_code='503'", "error sending HTTP request"
	s.disturb(p)
	s.checkSyslogContent(p)
}

const kubernetesAuditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{level: Metadata, users: [ann]}]
`

// Each event is a request for a secret that does not exist.
func TestShipperKubernetes(t *testing.T) {
	tally.FromRelease(t)
	t.Parallel()
	installed := s3Generation{bin: "../../../tools/.kubernetes/bin", installer: ".ci/install-kubernetes"}
	etcd, apiserver := installed.find(t, "etcd"), installed.find(t, "kube-apiserver")
	s := newShipperSite(t, "kube-apiserver", false)

	database, peers, address := proctest.Address(t), "http://"+proctest.Address(t), proctest.Address(t)
	proctest.Start(t, s.command(etcd, "--data-dir", "etcd", "--listen-client-urls", "http://"+database, "--advertise-client-urls", "http://"+database,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)).Await(t, proctest.Listening(database))
	s.write("graven.yaml", s.httpBlock("yaml"))
	s.write("audit-policy.yaml", kubernetesAuditPolicy)
	s.write("users.csv", "a-dummy-token,ann,1,system:masters\n")
	host, port, _ := net.SplitHostPort(address)
	p := &shipper{Process: proctest.Start(t, s.command(apiserver, append(strings.Fields(s.block("text", 0, "/etc/kubernetes", s.dir, "backoff=10s", "backoff=1s")),
		"--etcd-servers=http://"+database, "--bind-address="+host, "--secure-port="+port, "--advertise-address="+host, "--endpoint-reconciler-type=none",
		"--tls-cert-file=server.pem", "--tls-private-key-file=server.key", "--token-auth-file=users.csv", "--service-cluster-ip-range=10.0.0.0/24",
		"--service-account-issuer=test", "--service-account-key-file=web1.pem", "--service-account-signing-key-file=web1.key",
		"--vmodule=round_trippers=6", // logs the outcome of every request to the webhook
	)...))}

	secure := &tls.Config{RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM(readFile(t, s.file("ca.pem")))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: secure}, Timeout: proctest.Limit}
	defer client.CloseIdleConnections()
	get := func(path string, status int) error {
		request := sure(http.NewRequest(http.MethodGet, "https://"+address+path, nil))
		request.Header.Set("Authorization", "Bearer a-dummy-token")
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		if response.StatusCode != status {
			err = fmt.Errorf("GET %s: %s", path, response.Status)
		}
		_ = response.Body.Close() // only the status matters
		return err
	}
	p.Await(t, func() error { return get("/readyz", http.StatusOK) })
	p.emit = func(n int) error {
		return get(fmt.Sprint("/api/v1/namespaces/default/secrets/event-", n), http.StatusNotFound)
	}
	p.full, p.down = `/events/main/.* status="503`, `/events/main/.* status=""`
	p.owed = func() (owed []int) {
		dropped := eventNumbers(p.Logged()) // it logs the events that it gives up on
		for n := range s.sent {
			if !dropped[n] {
				owed = append(owed, n)
			}
		}
		return owed
	}
	s.disturb(p)
}
