package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/server/safeguards"
	"graven/internal/testkit/tally"
)

// A breakage is one way to make a safeguard fail.
type breakage struct {
	name   string
	sites  string // on which it is tried
	signal string // the metric and the alert: "failing" or "stale"
	spoil  func(*watchedSite) (repair func())
}

var watchedSites = map[string]func(*testing.T) *watchedSite{
	"server": startEquipped, "disk": startOnSmallDisk, "node": startWatchedNode, "tenant": startWatchedTenant,
}

// breakages has the rows for each of [safeguards.Kinds].
var breakages = map[string][]breakage{
	"backup": {
		{"the bucket refuses", "server", "failing", cutting("bucket")},
		{"its note cannot be read", "server", "failing", obstructing("meta/host/last-backup")},
	},
	"key_backup": {{"its disk is gone", "server", "failing", func(s *watchedSite) func() {
		s.require(os.Rename(s.path("disk"), s.path("unmounted")))
		return func() { s.require(os.Rename(s.path("unmounted"), s.path("disk"))) }
	}}},
	"witness":   {{"the witness is away", "server", "failing", cutting("witness")}},
	"timestamp": {{"the authority is away", "server", "failing", cutting("authority")}},
	"scrub": {{"a value is damaged", "server", "failing", func(s *watchedSite) func() {
		s.must("put", "dose", saveFile(s.t, "dose", "dose: 5 mg"))
		s.alter("dose: 5", "dose: 9", cli.ExitDamage)
		return func() { s.alter("dose: 9", "dose: 5", cli.ExitOK) }
	}}},
	"schedules": {{"a shred gets no time stamp", "server", "failing", cutting("authority")}},
	"anchor":    {{"the other log is away", "server", "failing", cutting("anchor")}},
	"writes": {
		{"the signer is away", "server", "failing", func(s *watchedSite) func() {
			s.require(s.signer.Stop())
			return func() { s.signer = startSigner(s.t, s.path("signer"), s.path("signer.sock")) }
		}},
		{"the disk is full", "disk", "failing", func(s *watchedSite) func() {
			if err := os.WriteFile(s.path("store/ballast"), make([]byte, 256<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
				s.t.Fatalf("the disk is not full: %v", err)
			}
			return func() { s.require(os.Remove(s.path("store/ballast"))) }
		}},
	},
	"certificates": {
		{"it expires soon", "server tenant", "stale", func(s *watchedSite) func() {
			s.replaceCertificate(29 * aDay)
			return func() { s.replaceCertificate(365 * aDay) }
		}},
		{"a reload fails", "server tenant", "failing", func(s *watchedSite) func() {
			s.require(os.Truncate(s.path("tls.pem"), 100))
			return func() { s.replaceCertificate(365 * aDay) }
		}},
	},
	"drill": {{"the backup is incomplete", "disk", "failing", func(s *watchedSite) func() {
		mustRun(s.t, s.path("store"), "backup", "--ledger-only", s.path("copy"))
		drill := []string{"restore", "--ledger-only", s.path("copy"), "--drill", "--store", s.path("store")}
		s.require(os.Rename(s.path("copy/other-vaults/"+brokenVault), s.path("lost")))
		expectRun(s.t, cli.ExitDamage, "FAILED", drill...)
		return func() {
			s.require(os.Rename(s.path("lost"), s.path("copy/other-vaults/"+brokenVault)))
			expectRun(s.t, cli.ExitOK, "the drill passed", drill...)
		}
	}}},
	"grants": {{"a grant in use expires soon", "server", "stale", func(s *watchedSite) func() {
		token := s.path("ann")
		s.require(os.WriteFile(token, []byte(s.oldGrant), 0o600))
		mustRun(s.t, "", append(slices.Clone(s.remote), "--token-file", token, "--vault", brokenVault, "get", "name")...)
		return func() { s.must("grant", "revoke", "ann") }
	}}},
	"eviction": {{"its reserve cannot be written", "server", "failing", obstructing("blocks/evicted/reserve")}},
	"sign_in":  {{"the provider is away", "server tenant", "failing", cutting("provider")}},
	"peers": {{"a node is down", "node", "failing", func(s *watchedSite) func() {
		s.cluster.stop(s.cluster.nodes["c"], syscall.SIGTERM)
		return func() { s.cluster.start(s.cluster.nodes["c"]) }
	}}},
}

// cutting cuts the way to an outside service, and gives that service work.
func cutting(way string) func(*watchedSite) func() {
	return func(s *watchedSite) func() {
		s.cut.Store(way, true)
		s.must("put", "k", saveFile(s.t, "value", way))
		return func() { s.cut.Delete(way) }
	}
}

// obstructing puts a folder in the place of a file of the vault, which stops root too.
func obstructing(file string) func(*watchedSite) func() {
	return func(s *watchedSite) func() {
		name := s.path("store/vaults/" + brokenVault + "/" + file)
		s.server.Await(s.t, func() error { return errors.Join(os.Remove(name), os.Mkdir(name, 0o700)) }) // the server may write it again
		return func() { s.require(os.Remove(name)) }
	}
}

// alter changes stored bytes, and lets the server check the vault.
func (s *watchedSite) alter(from, to string, code int) {
	blocks, err := filepath.Glob(s.path("store/vaults/" + brokenVault + "/blocks/open/*.blk"))
	s.require(err)
	i := slices.IndexFunc(blocks, func(name string) bool { return bytes.Contains(readFile(s.t, name), []byte(from)) })
	if i < 0 {
		s.t.Fatalf("none of the blocks %q has %q", blocks, from)
	}
	name := blocks[i]
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	s.require(err)
	_, err = f.WriteAt([]byte(to), int64(bytes.Index(readFile(s.t, name), []byte(from))))
	s.require(errors.Join(err, f.Close()))
	if out, got := s.ask("check", "--vault", brokenVault); got != code {
		s.t.Fatalf("the check ends with %d, expected %d: %s", got, code, out)
	}
}

// scrape returns the values of the safeguards' metrics, by series.
func (s *watchedSite) scrape() map[string]string {
	series := map[string]string{}
	for line := range strings.Lines(s.get(s.metrics)) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); strings.HasPrefix(name, "graven_safeguard_") {
			series[name] = value
		}
	}
	return series
}

// awaitVerdict waits until status --check and the metrics both show a problem with a safeguard of the broken vault, or
// for an empty kind until neither shows any. It returns those metrics.
func (s *watchedSite) awaitVerdict(kind, signal string) (series map[string]string) {
	s.t.Helper()
	s.server.Await(s.t, func() error {
		out, code := s.ask("status", "--check", "-o", "json")
		var status struct{ Problems []target.Problem }
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		series = s.scrape()
		var raised []string
		for name, value := range series {
			if value == "1" && (strings.Contains(name, "_failing{") || strings.Contains(name, "_stale{")) {
				raised = append(raised, name)
			}
		}
		shown := code == cli.ExitOK && len(raised) == 0 && len(series) > 0
		if kind != "" {
			wanted := map[bool]int{false: cli.ExitUnavailable, true: cli.ExitDamage}[kind == "scrub"]
			shown = code == wanted && slices.Contains(raised, fmt.Sprintf("graven_safeguard_%s{safeguard=%q,vault=%q}", signal, kind, brokenVault)) &&
				slices.ContainsFunc(status.Problems, func(p target.Problem) bool {
					return p.Kind == kind && !p.Unknown && (p.Vault == brokenVault || safeguards.KindOf(kind).Shared)
				})
		}
		if !shown {
			return fmt.Errorf("expected a problem of the kind %q, but got exit code %d, %+v, and the metrics %q", kind, code, status.Problems, raised)
		}
		return nil
	})
	return series
}

// requireAlert lets the shipped rules see each of three scrapes for 20 minutes. The alert must fire only for the second.
func requireAlert(t *testing.T, kind, signal string, scrapes ...map[string]string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		tally.SkipCheck(t, "the alerts were not tried: there is no promtool on this machine")
		return
	}
	var input, expected []map[string]any
	for name := range scrapes[1] {
		var values []string
		for _, scrape := range scrapes {
			if value, present := scrape[name]; present {
				values = append(values, value+"x19")
			} else {
				values = append(values, "stale _x19")
			}
		}
		input = append(input, map[string]any{"series": name, "values": strings.Join(values, " ")})
	}
	alert := "GravenSafeguard" + strings.ToUpper(signal[:1]) + signal[1:]
	for i := range scrapes {
		expr, samples := `count(ALERTS{alertstate="firing",safeguard!=""})`, []any{}
		if i == 1 {
			expr = fmt.Sprintf(`count(ALERTS{alertstate="firing",alertname=%q,safeguard=%q,vault=%q})`, alert, kind, brokenVault)
			samples = append(samples, map[string]any{"labels": "{}", "value": 1})
		}
		expected = append(expected, map[string]any{"expr": expr, "eval_time": fmt.Sprint(20*i+19, "m"), "exp_samples": samples})
	}
	rules, err := filepath.Abs("../../deploy/alerts.yml")
	cli.Must(err)
	text, err := json.Marshal(map[string]any{
		"rule_files": []string{rules}, "evaluation_interval": "1m",
		"tests": []any{map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": expected}},
	})
	cli.Must(err)
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", saveFile(t, "scrapes.yml", string(text))).CombinedOutput(); err != nil {
		t.Errorf("the alert for %s: %v: %s", kind, err, out)
	}
}

var (
	goroutineID = regexp.MustCompile(`^goroutine (\d+) `)
	ownFrame    = regexp.MustCompile(`(?m)^(?:graven|main\.).*\n\t(\S+):(\d+)`) // a line "created by" does not match
)

// jobs returns the outermost place in this repository of each goroutine, except for those that answer a request.
func (s *watchedSite) jobs() map[string][2]string {
	places := map[string][2]string{}
	root, err := filepath.Abs("../..")
	s.require(err)
	for stack := range strings.SplitSeq(s.get(strings.TrimSuffix(s.metrics, "metrics")+"debug/pprof/goroutine?debug=2"), "\n\n") {
		frames := ownFrame.FindAllStringSubmatch(stack, -1)
		if len(frames) == 0 || strings.Contains(stack, "\ncreated by net/http") || !strings.Contains(stack, "\ncreated by ") {
			continue
		}
		outermost := frames[len(frames)-1]
		file := strings.TrimPrefix(strings.TrimPrefix(outermost[1], root+"/"), "graven/") // with and without -trimpath
		places[goroutineID.FindStringSubmatch(stack)[1]] = [2]string{file, outermost[2]}
	}
	return places
}

// requireCoveredJobs takes every goroutine that has outlasted all breakages for a background job.
func (s *watchedSite) requireCoveredJobs(before map[string][2]string) {
	var named []string
	seen := map[[2]string]bool{}
	for id, place := range s.jobs() {
		if _, lasted := before[id]; lasted && !seen[place] {
			seen[place] = true
			line, err := strconv.Atoi(place[1])
			s.require(err)
			named = append(named, parseSource(place[0]).requireCoverage(s.t, line, "runs in the background")...)
		}
	}
	if !slices.Contains(named, "writes") {
		s.t.Errorf("the search has missed known jobs; it found only those of %q", named)
	}
}

func TestEverySafeguardHasABreakage(t *testing.T) {
	for _, k := range safeguards.Kinds() {
		if len(breakages[k.Name]) == 0 {
			t.Errorf("nothing breaks the safeguard %s; add a row to breakages", k.Name)
		}
		for _, b := range breakages[k.Name] {
			if slices.ContainsFunc(strings.Split(b.sites, " "), func(name string) bool { return watchedSites[name] == nil }) {
				t.Errorf("%s: %q names an unknown site: %q", k.Name, b.name, b.sites)
			}
		}
	}
}

// TestEverySafeguardBreaks breaks what real servers depend on, in a vault other than main. The exit code of
// status --check, a metric and a shipped alert must show it, and clear after the repair.
func TestEverySafeguardBreaks(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for site, start := range watchedSites {
		t.Run(site, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			healthy := s.awaitVerdict("", "")
			if site != "tenant" { // a worker has no profiles
				defer s.requireCoveredJobs(s.jobs())
			}
			for _, k := range safeguards.Kinds() {
				for _, b := range breakages[k.Name] {
					if !slices.Contains(strings.Fields(b.sites), site) {
						continue
					}
					t.Logf("%s: %s", k.Name, b.name)
					repair := b.spoil(s)
					broken := s.awaitVerdict(k.Name, b.signal)
					repair()
					repaired := s.awaitVerdict("", "")
					requireAlert(t, k.Name, b.signal, healthy, broken, repaired)
					healthy = repaired
				}
			}
		})
	}
}
