package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

func TestEveryServerCommandHasARowForANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	for _, cmd := range runnableCommands() {
		use, _ := flagUseOf(cmd)
		hasRow := slices.ContainsFunc(behindRows, func(r behindRow) bool { return r.command == commandName(cmd) })
		if listsFlag(use.always+" "+use.remote, "server") && !hasRow {
			t.Errorf("%s takes --server, and needs a row in behindRows", cmd.CommandPath())
		}
	}
}

// TestCommandsOnANodeThatIsBehind runs every row against node c, first while it is cut off, and then while it catches
// up. The expected answers come from node a, before and after the writes that c misses.
func TestCommandsOnANodeThatIsBehind(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	l := newBehindLab(t)
	c := l.nodes["c"]
	old := l.answers(behindRow.readsOldState)
	l.awaitReplicas("main", "c")
	l.stop(c, syscall.SIGTERM)
	l.writeMissed()
	current := l.answers(func(r behindRow) bool { return !r.writes })

	l.signalPeers(syscall.SIGSTOP)
	defer l.signalPeers(syscall.SIGCONT)
	c.cmd = proctest.Start(t, l.command(c))
	c.cmd.Await(t, func() error {
		return l.run(t.Context(), "c", behindRow{command: "list", vault: "main"}, eventualEnv).err()
	})
	l.expectWeakerAnswers(old, current)
	l.expectEventualSQL()
	l.expectErrors()
	l.expectCompleteAnswers(current)
}

var eventualEnv = cli.Env{"GRAVEN_CONSISTENCY": "eventual"}

// readsOldState reports whether the node has an old answer to the row.
func (r behindRow) readsOldState() bool { return !r.writes && cmp.Or(r.vault, "main") == "main" }

func (r behindRow) String() string {
	return fmt.Sprintf("graven %s %s (vault %q)", r.command, r.args, r.vault)
}

// expectWeakerAnswers asks the cut-off node for what it has. That also shows that each row can tell old from current.
func (l *behindLab) expectWeakerAnswers(old, current map[behindRow]behindAnswer) {
	for _, r := range behindRows {
		if !r.readsOldState() {
			continue
		}
		got := l.run(l.t.Context(), "c", r, eventualEnv)
		isOld := r.shows != "" || got.out == old[r].out
		if got.code != old[r].code || !isOld || l.isComplete(r, got, current) {
			l.t.Errorf("eventual: %v: %+v\nexpected the old answer: %+v", r, got, old[r])
		}
	}
}

// expectEventualSQL sends a query as a POST, which the command does not.
func (l *behindLab) expectEventualSQL() {
	r, err := http.NewRequestWithContext(l.t.Context(), http.MethodPost, l.expand("$URL/sql/main", "c"), strings.NewReader(`{"sql":"SELECT * FROM t"}`))
	cli.Must(err)
	r.Header = http.Header{"Authorization": {"Bearer " + clusterToken}, "Content-Type": {"application/json"}, "Graven-Consistency": {"eventual"}}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		l.t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		l.t.Errorf("eventual: POST /sql: %s", answer.Status)
	}
}

// expectErrors runs all rows at once, so that their waits for the cut-off node overlap.
func (l *behindLab) expectErrors() {
	var running sync.WaitGroup
	expect := func(how string, r behindRow, env cli.Env) {
		running.Go(func() {
			got := l.run(l.t.Context(), "c", r, env)
			settled := r.settled && got.code == r.ends
			if got.code != cli.ExitUnavailable && !got.admits(r) && !settled {
				l.t.Errorf("cut off, %s: %v: %+v", how, r, got)
			}
		})
	}
	for _, r := range behindRows {
		expect("by default", r, nil)
		if !r.writes && r.vault == "" {
			r.admits = ""
			expect("linearizable", r, cli.Env{"GRAVEN_CONSISTENCY": "linearizable"})
			expect("bounded", r, cli.Env{"GRAVEN_CONSISTENCY": "bounded=1ms"})
		}
		if r.command == "get" || r.command == "backup" {
			expect("with a new grant", r, cli.Env{"GRAVEN_TOKEN": l.newToken})
		}
	}
	expect("linearizable", behindRow{command: "check", vault: "main"}, cli.Env{"GRAVEN_CONSISTENCY": "linearizable"})
	expect("eventual", behindRow{command: "put", args: "a $D/old", vault: "main"}, eventualEnv)
	expect("eventual", behindRow{command: "sql", args: "$INSERT", vault: "main"}, eventualEnv)
	running.Wait()
}

// expectCompleteAnswers lets the node catch up only when every command has sent its first request.
func (l *behindLab) expectCompleteAnswers(current map[behindRow]behindAnswer) {
	var asking, running sync.WaitGroup
	expect := func(r behindRow, env cli.Env) {
		asking.Add(1)
		asked := sync.OnceFunc(asking.Done)
		running.Go(func() {
			defer asked()
			ctx := httptrace.WithClientTrace(l.t.Context(), &httptrace.ClientTrace{WroteHeaders: asked})
			got := l.run(ctx, "c", r, env)
			lostRace := r.writes && got.code == cli.ExitConflict
			lacksClocks := r.writes && got.code == cli.ExitDenied && strings.Contains(got.talked, retention.ErrClock.Error()) // peers answered late
			switch {
			case l.isComplete(r, got, current), got.admits(r):
			case got.code == cli.ExitUnavailable, lostRace, lacksClocks:
				l.t.Logf("lagging: %v has failed, as it may: %s", r, got.talked)
			default:
				l.t.Errorf("lagging: %v: %+v\nexpected: %+v", r, got, current[r])
			}
		})
	}
	for _, r := range behindRows {
		expect(r, nil)
		if r.command == "get" {
			expect(r, cli.Env{"GRAVEN_TOKEN": l.newToken})
		}
	}
	asking.Wait()
	l.signalPeers(syscall.SIGCONT)
	running.Wait()
}

func (l *behindLab) isComplete(r behindRow, got behindAnswer, current map[behindRow]behindAnswer) bool {
	if r.writes || r.shows != "" {
		return got.code == r.ends && strings.Contains(got.out, l.expand(r.shows, "c"))
	}
	return got.code == current[r].code && got.out == current[r].out
}

type behindAnswer struct {
	code        int
	out, talked string
}

func (a behindAnswer) admits(r behindRow) bool {
	return r.admits != "" && strings.Contains(a.out+a.talked, r.admits)
}

func (a behindAnswer) err() error {
	if a.code == cli.ExitOK {
		return nil
	}
	return errors.New(a.talked)
}

// behindLab is a cluster of three nodes, with the files and services that the rows name.
type behindLab struct {
	*machines
	words    []string // pairs of a placeholder and its value
	newToken string   // of a grant that node c has missed
}

func newBehindLab(t *testing.T) *behindLab {
	l := &behindLab{machines: newMachines(t, "a", "b", "c")}
	authority, log, deaf := newStampAuthority(t), anchortest.New(t), httptest.NewUnstartedServer(nil)
	deaf.Config.ReadTimeout, deaf.Config.Handler = 1, http.NotFoundHandler() // it hangs up at once
	deaf.Start()
	t.Cleanup(deaf.Close)
	l.words = []string{
		"$TSA", authority.url, "$ROOT", authority.root, "$LOG", log.URL, "$KEY", log.Key, "$DEAF", deaf.Listener.Addr().String(), "$D", l.dir,
		"$CREATE", "CREATE TABLE t (id int PRIMARY KEY)", "$INSERT", "INSERT INTO t VALUES (7)", "$SELECT", "SELECT * FROM t",
	}
	for name, text := range map[string]string{
		"old": "old\n", "new": "new\n", "tree/file": "file\n", "ops": `{"op":"append","text":""}`, "rows.csv": "name\nann\n",
		"main.vkey": l.vkey, "ann.vkey": mustRun(t, "", "keygen", "ann", "--out", l.path("ann.skey")),
	} {
		l.save(name, text)
	}
	l.awaitReplicas("main", "b", "c")
	for _, line := range knownToNode {
		l.do("a", "main", line)
	}
	return l
}

// awaitReplicas waits until nodes have all of a vault. A change of retention needs the clocks of a majority of its replicas.
func (l *behindLab) awaitReplicas(vault string, nodes ...string) {
	for _, node := range nodes {
		l.nodes[node].cmd.Await(l.t, func() error {
			return l.run(l.t.Context(), node, behindRow{command: "checkpoint", vault: vault}, nil).err()
		})
	}
}

func (l *behindLab) save(name, text string) {
	cli.Must(os.MkdirAll(filepath.Dir(l.path(name)), 0o700))
	cli.Must(os.WriteFile(l.path(name), []byte(text), 0o600))
}

// writeMissed makes the changes that node c misses.
func (l *behindLab) writeMissed() {
	l.newToken = strings.TrimSpace(l.do("a", "main", "grant newcomer --role audit"))
	keys := map[string]string{}
	for vault, lines := range missedByNode {
		if vault != "main" {
			keys[vault] = l.ask("a", "vault", "create", vault)
		}
		l.awaitReplicas(vault, "a", "b")
		for _, line := range lines {
			l.do("a", vault, line)
		}
	}
	b := l.nodes["b"]
	l.ask("a", "cluster", "address", "b", b.peers, "--api", "http://"+b.api+"/moved", "--authority", l.path("tickets/authority"))
	l.save("trust", "log "+keys["late"]+"quorum none\n")
	mustRun(l.t, l.path("lane"), "lane", "init", "--home", "http://"+b.api, "--vault", "late", "--token-file", l.path("token"), "--vkey", strings.TrimSpace(keys["late"]))
	var head struct {
		Size uint64
		Root string
	}
	cli.Must(json.Unmarshal([]byte(l.do("a", "main", "status -o json")), &head))
	l.words = append(l.words, "$SIZE", fmt.Sprintf("\n%d\n", head.Size), "$HASH", head.Root)
}

// answers asks node a for those rows that chosen accepts and that have no text to look for.
func (l *behindLab) answers(chosen func(behindRow) bool) map[behindRow]behindAnswer {
	all := map[behindRow]behindAnswer{}
	for _, r := range behindRows {
		if !chosen(r) || r.shows != "" {
			continue
		}
		all[r] = l.run(l.t.Context(), "a", r, nil)
		if code := all[r].code; code != cli.ExitOK && code != cli.ExitNotFound {
			l.t.Errorf("current node: %v: %+v", r, all[r])
		}
	}
	return all
}

func (l *behindLab) signalPeers(signal syscall.Signal) {
	for _, name := range []string{"a", "b"} {
		if err := l.nodes[name].cmd.Process.Signal(signal); err != nil {
			l.t.Errorf("node %s: %v", name, err)
		}
	}
}

func (l *behindLab) expand(word, node string) string {
	own := []string{"$URL", "http://" + l.nodes[node].api, "$NEW", l.path(rand.Text())}
	return strings.NewReplacer(append(own, l.words...)...).Replace(word)
}

// do runs a line that must succeed.
func (l *behindLab) do(node, vault, line string) string {
	l.t.Helper()
	got := l.run(l.t.Context(), node, behindRow{command: line, vault: vault}, nil)
	if err := got.err(); err != nil {
		l.t.Fatalf("graven %s: %v", line, err)
	}
	return got.out
}

// run runs a row as a client that has seen no checkpoint, and so cannot notice an old answer by itself.
func (l *behindLab) run(ctx context.Context, node string, r behindRow, more cli.Env) behindAnswer {
	env := cli.Env{
		"XDG_STATE_HOME": l.expand("$NEW", node), "GRAVEN_VAULT": r.vault,
		"GRAVEN_TOKEN": cmp.Or(more["GRAVEN_TOKEN"], clusterToken), "GRAVEN_CONSISTENCY": more["GRAVEN_CONSISTENCY"],
	}
	if r.vault == "main" { // the keys of the others come from the node, through its list of vaults
		env["GRAVEN_LOG_KEY"] = l.vkey
	}
	if !r.direct {
		env["GRAVEN_SERVER"] = l.expand("$URL", node)
	}
	words := strings.Fields(r.command + " --trust-first-key " + r.args)
	for i := range words {
		words[i] = l.expand(words[i], node)
	}
	var out, talked watchedOutput
	code := runApp(ctx, &cli.App{In: strings.NewReader(""), Out: &out, Err: &talked, Conf: cli.Config{Env: env}}, words)
	return behindAnswer{code, out.String(), talked.String()}
}
