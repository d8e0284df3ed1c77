package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/server/safeguards"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

const scrapeEvery = 4 * time.Minute

// notGuarded are the safeguards that a [guarded] server does not use. The tests of cmd/graven break them.
var notGuarded = []string{"anchor", "drill", "eviction", "sign_in", "peers"}

// scrapes are a server's metrics over time, with the alerts that they should cause.
type scrapes struct {
	series   map[string][]string
	count    int
	expected []map[string]any
}

// watch lets time pass, and scrapes the server meanwhile.
func (s *scrapes) watch(g *guarded, d time.Duration) {
	for range d / scrapeEvery {
		time.Sleep(scrapeEvery)
		synctest.Wait()
		w := httptest.NewRecorder()
		g.server.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for line := range strings.Lines(w.Body.String()) {
			if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); strings.HasPrefix(name, "graven_safeguard_") {
				gap := slices.Repeat([]string{"_"}, s.count-len(s.series[name]))
				s.series[name] = slices.Concat(s.series[name], gap, []string{value})
			}
		}
		s.count++
	}
}

// expect requires that exactly the given kinds are failing and stale, in the status, in the metrics and in the alerts.
func (s *scrapes) expect(g *guarded, failing, stale []string) {
	g.T.Helper()
	alerts, checks := []map[string]any{}, g.status(unattendedToken).Safeguards.Checks
	if len(checks) != len(safeguards.Kinds()) {
		g.T.Fatalf("the safeguards are %v", checks)
	}
	for _, c := range slices.DeleteFunc(checks, func(c *ledgerpb.Safeguard) bool { return slices.Contains(notGuarded, c.Kind) && c.State == "off" }) {
		fails, late := slices.Contains(failing, c.Kind), slices.Contains(stale, c.Kind)
		fine := !fails && !late
		if (c.State == "failing") != fails || c.Stale != late || (c.State == "ok") != fine || (c.Failure == "") != fine {
			g.T.Errorf("expected failing %q and stale %q, but the status has %v", failing, stale, c)
		}
		for name, set := range map[string]bool{"Failing": fails, "Stale": late} {
			metric := fmt.Sprintf(`graven_safeguard_%s{safeguard=%q,vault="main"}`, strings.ToLower(name), c.Kind)
			if got := s.series[metric][s.count-1]; (got == "1") != set {
				g.T.Errorf("expected failing %q and stale %q, but %s is %s", failing, stale, metric, got)
			}
			if set {
				alerts = append(alerts, map[string]any{"labels": fmt.Sprintf(`{alertname="GravenSafeguard%s",safeguard=%q}`, name, c.Kind), "value": 1})
			}
		}
	}
	s.expected = append(s.expected, map[string]any{
		"expr":      `count by (alertname, safeguard) (ALERTS{alertstate="firing",safeguard!=""})`,
		"eval_time": (time.Duration(s.count-1) * scrapeEvery).String(), "exp_samples": alerts,
	})
}

// testRules gives the scrapes to the rules that are shipped.
func (s *scrapes) testRules(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Log("the rules were not tried: there is no promtool on this machine")
		return
	}
	var input []map[string]string
	for name, values := range s.series {
		input = append(input, map[string]string{"series": name, "values": strings.Join(values, " ")})
	}
	rules, err := filepath.Abs("../../deploy/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(map[string]any{
		"rule_files": []string{rules}, "evaluation_interval": scrapeEvery.String(),
		"tests": []any{map[string]any{"interval": scrapeEvery.String(), "input_series": input, "promql_expr_test": s.expected}},
	})
	file := filepath.Join(t.TempDir(), "scrapes.yml")
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func checkOf(report *ledgerpb.Safeguards, kind string) *ledgerpb.Safeguard {
	return report.Checks[slices.IndexFunc(report.Checks, func(c *ledgerpb.Safeguard) bool { return c.Kind == kind })]
}

func TestEachSafeguardBreaksAndRecovers(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := &scrapes{series: map[string][]string{}}
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		s.watch(g, 2*scrapeEvery)
		s.expect(g, nil, nil)
		for _, c := range []struct {
			spoil                 func(kind string) (repair func())
			kinds, failing, stale string
			minutes               int
		}{
			{g.fail, "backup", "backup", "backup", 24},
			{g.fail, "key_backup", "key_backup", "key_backup", 24},
			{g.fail, "witness", "witness", "witness", 24},
			{g.fail, "timestamp", "timestamp schedules", "timestamp", 24}, // a shred needs a new stamp
			{g.fail, "schedules", "schedules", "", 24},
			{g.fail, "scrub", "scrub", "", 24},
			{g.hang, "backup witness", "witness", "backup witness", 24},
			{g.hang, "key_backup timestamp scrub schedules", "timestamp", "key_backup timestamp scrub schedules", 88},
			{g.fail, "writes", "writes", "", 24},
			{g.fail, "certificates", "certificates", "", 24},
		} {
			repairs := map[string]func(){}
			for kind := range strings.FieldsSeq(c.kinds) {
				repairs[kind] = c.spoil(kind)
			}
			broken := time.Now()
			g.Put("k", []byte(c.kinds), "brief", "")
			s.watch(g, time.Duration(c.minutes)*time.Minute)
			s.expect(g, strings.Fields(c.failing), strings.Fields(c.stale))
			for kind := range strings.FieldsSeq(c.stale) {
				if got := checkOf(g.status(unattendedToken).Safeguards, kind); got.LastSuccess == nil || got.LastSuccess.AsTime().After(broken.Add(2*guardEvery)) { // the scrub ends its pass
					t.Errorf("since %v it is broken, but the status has %v", broken, got)
				}
			}
			for _, repair := range repairs {
				repair()
			}
			s.watch(g, scrapeEvery)
			s.expect(g, nil, nil)
			delete(repairs, "writes") // these two have no rounds
			delete(repairs, "certificates")
			for kind := range repairs {
				if got := checkOf(g.status(unattendedToken).Safeguards, kind); !got.LastSuccess.AsTime().After(broken) {
					t.Errorf("after the repair, the status has %v", got)
				}
			}
		}
	})
	s.testRules(t)
}

func TestSafeguardsAfterARestart(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, s := newGuarded(t), &scrapes{series: map[string][]string{}}
		s.watch(g, scrapeEvery)
		kinds, before := []string{"backup", "key_backup", "timestamp", "witness"}, g.status(unattendedToken).Safeguards
		for _, kind := range kinds {
			g.fail(kind)
		}
		g.Put("k", []byte("v"), "brief", "")
		s.watch(g, 2*scrapeEvery)
		g.stop()
		g.start()
		s.watch(g, scrapeEvery)
		s.expect(g, append(kinds, "schedules"), kinds) // a shred needs a new stamp
		for _, kind := range kinds[:3] {
			if got, want := checkOf(g.status(unattendedToken).Safeguards, kind), checkOf(before, kind); !got.LastSuccess.AsTime().Equal(want.LastSuccess.AsTime()) {
				t.Errorf("the status has %v, and had %v", got, want)
			}
		}
		fromFiles := safeguards.Assess(g.Vault, safeguards.Situation{Now: time.Now(), Served: true})
		for _, kind := range kinds[:2] {
			if got := checkOf(fromFiles, kind); !strings.Contains(got.Cause, errOutage.Error()) {
				t.Errorf("a command on the store sees %v", got)
			}
		}
	})
}

func TestWhatEachRoleLearnsOfSafeguards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		synctest.Wait()
		g.fail("witness")
		tokenOf := func(role string) string {
			var granted struct{ Token string }
			request := fmt.Sprintf(`{"vault":"main","grant":{"actor":"an-%s","roles":[%[1]q]}}`, role)
			g.Must(json.Unmarshal(g.post(unattendedToken, "/graven.v1.AdminService/CreateGrant", request), &granted))
			return granted.Token
		}
		tokens := []string{tokenOf("append"), tokenOf("audit"), tokenOf("admin"), unattendedToken} // the log is public
		time.Sleep(time.Minute)
		for rank, token := range tokens {
			status := g.status(token)
			learns := []bool{
				checkOf(status.Safeguards, "witness").State == "failing", status.NewestStamp != nil,
				strings.Contains(status.String(), errOutage.Error()),
			}
			if want := []bool{true, rank > 0, rank > 1}; !slices.Equal(learns, want) {
				t.Errorf("caller %d learns the failure, the stamp and the cause: %v, expected %v", rank, learns, want)
			}
		}
	})
}
