package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v3"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/serve"
	"graven/internal/client/audit"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/ingest/postgres"
	"graven/internal/local"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/mirror"
	"graven/internal/server"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/tally"
)

func deployed(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// unit finds the values of a setting of graven.service, unitOf those of another unit.
func unit(t *testing.T, name string) []string { return unitOf(t, "graven.service", name) }

func unitOf(t *testing.T, file, name string) (values []string) {
	t.Helper()
	for line := range strings.Lines(deployed(t, file)) {
		if value, ok := strings.CutPrefix(line, name+"="); ok {
			values = append(values, strings.TrimSpace(value))
		}
	}
	if len(values) == 0 {
		t.Fatalf("%s has no %s", file, name)
	}
	return values
}

// unitCommand returns the command of a unit.
func unitCommand(t *testing.T, file string) string {
	t.Helper()
	_, rest, _ := strings.Cut(deployed(t, file), "\nExecStart=")
	return strings.TrimSpace(strings.Split(rest, "\n")[0])
}

// dockerfile finds the arguments of an instruction, and decodes those of CMD.
func dockerfile(t *testing.T, instruction string) (lines []string) {
	t.Helper()
	for line := range strings.Lines(deployed(t, "Dockerfile")) {
		if rest, ok := strings.CutPrefix(line, instruction+" "); ok {
			lines = append(lines, strings.TrimSpace(rest))
		}
	}
	if len(lines) == 0 {
		t.Fatalf("the Dockerfile has no %s", instruction)
	}
	return lines
}

// TestDeployedCommands starts a server as the unit and the image do, in other places.
func TestDeployedCommands(t *testing.T) {
	t.Parallel()
	var image []string
	if err := json.Unmarshal([]byte(dockerfile(t, "CMD")[0]), &image); err != nil {
		t.Fatal(err)
	}
	service := strings.Fields(unitCommand(t, "graven.service"))
	for name, args := range map[string][]string{"graven.service": service[1:], "Dockerfile": image} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			store := filepath.Join(dir, "store")
			mustRun(t, store, "init")
			setEnv(t, "GRAVEN_STORE", store)
			pool := secrets(t, dir)
			places := strings.NewReplacer("/etc/graven", dir, "/var/lib/graven", store, ":7410", "127.0.0.1:0", ":7411", ":0")
			if err := os.WriteFile(filepath.Join(dir, "graven.toml"), []byte(places.Replace(deployed(t, "graven.toml"))), 0o600); err != nil {
				t.Fatal(err)
			}
			var moved []string
			for _, arg := range args {
				moved = append(moved, places.Replace(arg))
			}
			ctx, end := context.WithCancel(t.Context())
			from, to := io.Pipe()
			ended := make(chan int, 1)
			go func() {
				ended <- runFor(ctx, t, append(moved, "-o", "json"), strings.NewReader(""), to, os.Stderr)
				to.Close()
			}()
			line, err := bufio.NewReader(from).ReadString('\n')
			var said struct{ URL, Debug string }
			if err != nil || json.Unmarshal([]byte(line), &said) != nil || said.Debug == "" {
				t.Fatalf("%v says %q: %v", moved, line, err)
			}
			client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
			a, err := client.Get(said.URL + "/readyz")
			if err != nil {
				t.Fatal(err)
			}
			a.Body.Close()
			client.CloseIdleConnections()
			end()
			if code := <-ended; a.StatusCode != http.StatusOK || code != cli.ExitOK {
				t.Errorf("%s, and the exit code %d", a.Status, code)
			}
		})
	}
}

// secrets writes a token, a certificate and its key to a folder.
func secrets(t *testing.T, dir string) *x509.CertPool {
	t.Helper()
	s := httptest.NewTLSServer(nil) // it has a certificate for 127.0.0.1
	defer s.Close()
	pair := s.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"token":   []byte("a-token-of-the-tests\n"),
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pool := x509.NewCertPool()
	pool.AddCert(s.Certificate())
	return pool
}

// TestDockerfile: what it copies from the source is there, and the Go that it takes is new
// enough.
func TestDockerfile(t *testing.T) {
	t.Parallel()
	root := docsRoot(t)
	copied := 0
	for _, line := range dockerfile(t, "COPY") {
		words := strings.Fields(line)
		if strings.HasPrefix(words[0], "--from=") {
			continue
		}
		for _, path := range words[:len(words)-1] {
			copied++
			if _, err := os.Stat(filepath.Join(root, path)); err != nil {
				t.Error(err)
			}
		}
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	version := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(string(mod))
	from := dockerfile(t, "FROM")
	if copied == 0 || from[0] != "golang:"+version[1]+" AS build" || from[len(from)-1] != "scratch" {
		t.Errorf("%d paths are copied, from %v; go.mod wants Go %s", copied, from, version[1])
	}
	if user := dockerfile(t, "USER")[0]; strings.HasPrefix(user, "0") || strings.HasPrefix(user, "root") {
		t.Errorf("it runs as %s", user)
	}
}

// TestUnit: systemd understands the units, and gives the server the time to end that it takes.
func TestUnit(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	if patience, err := time.ParseDuration(unit(t, "TimeoutStopSec")[0] + "s"); err != nil || patience < 2*serve.EndWithin {
		t.Errorf("systemd waits %v for a server that may take %v, and then closes its store: %v", patience, serve.EndWithin, err)
	}
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("there is no systemd-analyze on this machine")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"graven.service", "graven-witness.service", "graven-mirror.service"} {
		file := filepath.Join(t.TempDir(), name)
		text := strings.ReplaceAll(deployed(t, name), strings.Fields(unitCommand(t, name))[0], program)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("systemd-analyze", "verify", "--man=no", file).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v: %s", name, err, out)
		}
		if out, err := exec.Command("systemd-analyze", "security", "--offline=true", "--threshold=15", file).CombinedOutput(); err != nil {
			t.Errorf("%s: more than 1.5 of 10 is exposed: %v\n%s", name, err, out)
		}
	}
}

// healthy is a node of a cluster that has something to tell of everything.
type healthy struct{ server.Cluster }

func (healthy) Name() string                                          { return "a" }
func (healthy) RegisterService(string, http.Handler)                  {}
func (healthy) Peers(string) map[string]http.RoundTripper             { return nil }
func (healthy) Incomplete() bool                                      { return false }
func (healthy) CatchUpAll(context.Context) (map[string]string, error) { return nil, nil }

func (healthy) Health() (server.Health, error) {
	return server.Health{Vaults: map[string]bool{"main": true}, Groups: []server.GroupHealth{{Name: "1", Behind: map[string]int64{"b": 0}}}}, nil
}

// exported asks a server that has answered something for the names of its metrics.
func exported(t *testing.T) map[string]bool {
	t.Helper()
	store, err := local.Create(t.Context(), filepath.Join(t.TempDir(), "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	receiveEvent(t, store)
	v, err := store.Vault(t.Context(), "main")
	if err == nil {
		_, err = v.SetWitnesses(t.Context(), record.Witnesses{Policy: []string{"witness w " + v.VKeys()[1] + " https://w.example", "quorum w"}}, 0)
	}
	if err == nil {
		_, err = anchors.New(v, anchors.Options{}).Set(t.Context(), &anchoring.Settings{Log: anchortest.New(t).Log}, retention.Change{})
	}
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.New(store, server.Options{Token: "a-token-of-the-tests", Cluster: healthy{}, MaxGrantAge: server.NoGrantAge, Timestamps: stampedOnce(t, v), Schedules: server.Schedules{Shred: time.Hour}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.AddMetrics(savedKeysOnce(t, store))
	r := httptest.NewRequest("GET", "/log/main/checkpoint", nil)
	r.Header.Set("Graven-Consistency", "eventual")
	r.Header.Set("Authorization", "Bearer a-token-of-the-tests")
	s.ServeHTTP(httptest.NewRecorder(), r)
	w := httptest.NewRecorder()
	s.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	names := map[string]bool{"up": true} // Prometheus makes it
	for _, found := range regexp.MustCompile(`(?m)^([a-z]\w*)[{ ]`).FindAllStringSubmatch(w.Body.String(), -1) {
		names[found[1]] = true
	}
	for _, name := range exportedByWatchers(t, v.VKeys()[0]) {
		names[name] = true
	}
	if len(names) < 20 {
		t.Fatalf("there are only the metrics %v", names)
	}
	return names
}

var (
	// besides are the parts of an expression in which names are those of labels, or none.
	besides = regexp.MustCompile(`"[^"]*"|\{[^}]*\}|\[[^\]]*\]|\b(by|on|ignoring|without) *\([^)]*\)`)
	named   = regexp.MustCompile(`[a-zA-Z_:][\w:]*\b *\(?`)
)

// metricsOf finds the metrics in an expression of Prometheus.
func metricsOf(expr string) (names []string) {
	for _, name := range named.FindAllString(besides.ReplaceAllString(expr, " "), -1) {
		name = strings.TrimSpace(name)
		if !strings.HasSuffix(name, "(") && name != "or" && name != "and" && name != "unless" {
			names = append(names, name)
		}
	}
	return names
}

// TestWatching: alerts and dashboard ask for metrics that there are.
func TestWatching(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	var alerts struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	d := yaml.NewDecoder(strings.NewReader(deployed(t, "alerts.yml")))
	d.KnownFields(true)
	if err := d.Decode(&alerts); err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(deployed(t, "grafana.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	asked := map[string]string{}
	for _, g := range alerts.Groups {
		for _, r := range g.Rules {
			if asked[r.Alert] = r.Expr; !strings.Contains(deployed(t, "alerts_test.yml"), `"`+r.Alert+`"`) {
				t.Errorf("alerts_test.yml never lets %s fire", r.Alert)
			}
			if _, err := time.ParseDuration(r.For + "0s"); err != nil || r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
				t.Errorf("%s lacks something: %+v, %v", r.Alert, r, err)
			}
		}
	}
	if len(asked) < 5 || len(dashboard.Panels) < 5 {
		t.Fatalf("there are %d alerts and %d panels", len(asked), len(dashboard.Panels))
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			asked[p.Title] += target.Expr + " "
		}
	}
	codes := map[string]bool{"ok": true}
	for code := range connect.Code(17) {
		codes[code.String()] = true
	}
	for status := range 600 {
		codes[http.StatusText(status)] = true
	}
	names := exported(t)
	for title, expr := range asked {
		for _, found := range regexp.MustCompile(`code[!=]~?"([^"]*)"`).FindAllStringSubmatch(expr, -1) {
			for code := range strings.SplitSeq(found[1], "|") {
				if !codes[code] {
					t.Errorf("%s asks for the code %q, which no request has", title, code)
				}
			}
		}
		metrics := metricsOf(expr)
		if len(metrics) == 0 {
			t.Errorf("%s asks for nothing: %s", title, expr)
		}
		for _, name := range metrics {
			if !names[name] {
				t.Errorf("%s asks for %s, which nobody has", title, name)
			}
		}
	}
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("the rules were not tried: there is no promtool on this machine")
	}
	if out, err := exec.Command("promtool", "test", "rules", filepath.Join("..", "..", "deploy", "alerts_test.yml")).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// exportedByWatchers are the metrics of an auditor and a mirror of a log; a mirror has those of a witness too.
func exportedByWatchers(t *testing.T, vkey string) (names []string) {
	t.Helper()
	key, err1 := proof.ParseVKey(vkey)
	host, err2 := local.Host(t.TempDir())
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	logs := []proof.PolicyLog{{Key: key, URL: "https://ledger.example/log/main"}}
	m, err1 := mirror.Open(host, mirror.Options{Name: "mirror.example", Logs: logs})
	a, err2 := audit.Open(audit.Options{Dir: t.TempDir(), Logs: logs})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	all := prometheus.NewRegistry()
	all.MustRegister(m, a)
	postgres.NewMetrics(all, "p")
	families, err := all.Gather()
	if err := errors.Join(err, m.Close(), a.Close()); err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		names = append(names, f.GetName())
	}
	return names
}
