package matrix

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestTotalLoss runs every command for a server in docs/operate/restore.md as it is printed there: first the preparation,
// and then the procedure.
func TestTotalLoss(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	page, err := os.ReadFile("../../../../docs/operate/restore.md")
	must(t, err)
	var steps string
	for _, heading := range []string{"Prepare for a loss", "The procedure"} {
		_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		steps += section
	}
	for _, d := range deployments[:tally.RareCases(1, 3, 4, 4)] {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			bucket := newSite(t, program, deployment{listeners: []string{"--s3-listen"}})
			d.listeners = []string{"--s3-listen"}
			d.env = bucket.credentials()
			s := layOutSite(t, program, d)
			o := &operator{cell: &cell{site: s, t: t, vault: "main", entry: s.nodes[0]}}
			for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(steps, -1) {
				o.blocks = append(o.blocks, block[1])
			}
			o.loseEverything()
			if len(o.blocks) > 0 {
				t.Errorf("these commands of the page were not run: %q", o.blocks)
			}
		})
	}
}

// credentials returns the variables with which a command uses a site as its object store.
func (s *site) credentials() []string {
	return []string{
		"AWS_ENDPOINT_URL=http://" + s.nodes[0].flag("--s3-listen"), "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + bucketOwner.s3.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + bucketOwner.s3.SecretAccessKey,
	}
}

// operator follows the page.
type operator struct {
	*cell
	blocks []string // that are still to be run
}

func (o *operator) loseEverything() {
	o.follow("keygen")
	serve := o.next("graven serve")
	o.serve(serve)
	as := o.switchEverythingOn()
	load := startLoad(o.cell, as, "first")
	o.awaitRecoveryPoint(load.await())
	o.admin("prove", "held", "--out", "old.proof")
	o.admin("key", "rotate")
	o.admin("shred", "--data-subject", "forgotten", "--reason", "asked")
	o.awaitRecoveryPoint(load.await())
	o.contains(o.follow("status"), "recovery point")
	o.follow("--drill")
	point := o.awaitRecoveryPoint(load.await())
	load.await()
	o.killAll()
	written := load.stop()
	o.write(o.t, "newest", string(written[len(written)-1].receipt.Proof))

	for _, n := range o.nodes {
		must(o.t, removeAll(o.path(n.name)))
	}
	must(o.t, os.RemoveAll(o.path("tickets")))
	o.provision(o.t)
	o.entry = o.nodes[0]

	o.follow("graven restore")
	o.follow("--new-origin")
	o.follow("--take-over")
	o.serve(o.next("graven serve"))
	o.awaitVault()
	if _, err := o.commit(o.entry, putOf("unaware", "v")); err == nil {
		o.t.Error("a client has followed to the new origin by itself")
	}
	o.contains(o.follow("hold confirm"), "case-7")
	o.follow("put notice")
	o.local(o.t, "verify", "old.proof", "--vkey", "@log.vkey", "--subject", "held")
	o.vkey = firstLine(o.read(o.path("new.vkey")))
	o.allHave("notice", "back in service\n")
	o.failsAt(o.entry, exitGone, "get", "unaware")
	o.contains(o.failsAt(o.entry, exitGone, "get", "forgotten"), "erased")
	o.contains(o.failsAt(o.entry, exitDenied, "shred", "--data-subject", "held", "--reason", "asked"), "case-7")
	o.hasRounds(as, written, point)
	o.survivesCrash(serve, as)
}

func (o *operator) switchEverythingOn() login {
	if o.replicated {
		o.local(o.t, "--server", o.entry.url, "--token-file", "token", "vault", "create", o.vault)
	}
	o.awaitVault()
	o.vkey = firstLine(o.read(o.inVault(o.entry, "meta/keys/pub/log.vkey")))
	o.write(o.t, "log.vkey", o.vkey)
	o.admin("retention", "set", "trades", "--encrypt", "--keep", "6y", "--mode", "compliance")
	o.admin("retention", "bind", "trades", "--prefix", "trades/")
	o.admin("retention", "set", "people", "--encrypt")
	o.admin("sql", "CREATE TABLE visits (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who')")
	for _, name := range []string{"held", "forgotten"} {
		o.admin("put", name, "log.vkey", "--class", "people", "--data-subject", name)
	}
	o.admin("hold", "place", "case-7", "--key", "held", "--reason", "lawsuit")
	o.admin("policy", "set", "--reads", "bounded")
	return o.login("app", "read", "append")
}

// survivesCrash kills all processes under load, and starts them with a vault that takes longer to open than an election.
func (o *operator) survivesCrash(serve string, as login) {
	load := startLoad(o.cell, as, "second")
	load.await()
	o.killAll()
	written := load.stop()
	for _, n := range o.nodes {
		delayOpening(o.t, o.inVault(n, logKey), 4*time.Second)
	}
	o.serve(serve)
	o.awaitVault()
	var last uint64
	for _, n := range o.nodes {
		last = o.put(n, "after/"+n.name, "v").Checkpoint.Size
	}
	o.hasRounds(as, written, last)
	o.awaitRecoveryPoint(last)
	o.contains(o.admin("check"), "ok")
}

// delayOpening makes other processes wait when they open a file, with a lease as in fcntl(2).
func delayOpening(t *testing.T, name string, delay time.Duration) {
	f, err := os.Open(name)
	must(t, err)
	eventually(t, func() error { // a killed worker may still have it open
		_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
		return err
	})
	time.AfterFunc(delay, func() { _ = f.Close() })
}

// next returns the page's next block, which must be the expected one.
func (o *operator) next(expected string) (block string) {
	o.t.Helper()
	if len(o.blocks) > 0 {
		block, o.blocks = o.blocks[0], o.blocks[1:]
	}
	o.contains(block, expected)
	return block
}

// shell has the variables of the page for a node.
func (o *operator) shell(n *node, script string) *exec.Cmd {
	cmd := exec.Command("sh", "-euc", script)
	cmd.Dir = o.dir
	cmd.Env = append(o.command().Env,
		"PATH="+filepath.Dir(o.program)+":"+os.Getenv("PATH"), "GRAVEN_TOKEN_FILE="+o.path("token"),
		"ARCHIVE=s3://main/ledger", "KEYS="+o.path("keys"), "STORE="+n.store, "URL="+n.url,
		"TENANT="+map[bool]string{true: "/" + tenant}[o.tenant],
		"FLAGS=--listen 127.0.0.1:0 --token-file token --drain 0s --archive-every 500ms -o json "+strings.Join(n.flags, " "))
	return cmd
}

func (o *operator) follow(expected string) string {
	o.t.Helper()
	p, err := proctest.Launch(o.shell(o.entry, o.next(expected)))
	must(o.t, err)
	if err := p.Wait(); err != nil {
		o.t.Fatalf("%v\n%s%s", err, p.Printed(), p.Report())
	}
	o.t.Logf("%s:\n%s%s", expected, p.Printed(), p.Logged())
	return p.Printed()
}

func (o *operator) serve(block string) {
	for _, n := range o.nodes {
		cmd := o.shell(n, "exec "+block)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		started, err := proctest.Launch(cmd)
		must(o.t, err)
		n.server = &process{Process: started}
		o.started = append(o.started, n.server)
	}
	o.awaitStarted(o.t, o.nodes...)
}

// awaitVault waits until every node serves the vault, which a cluster must first import.
func (o *operator) awaitVault() {
	for _, n := range o.nodes {
		n.server.Await(o.t, func() error {
			if a, text := n.requestOnce(o.t, http.MethodGet, "/policy/"+o.vault, ""); a.StatusCode != http.StatusOK {
				return fmt.Errorf("node %s: %s", n.name, text)
			}
			return nil
		})
	}
}

// killAll also kills the workers of tenants, which would otherwise shut down in order.
func (o *operator) killAll() {
	var all []int
	for _, n := range o.nodes {
		all = append(all, processTree(n.server.Cmd.Process.Pid)...)
	}
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		for _, pid := range all {
			_ = syscall.Kill(pid, signal) // a child may have died with its parent
		}
	}
	for _, n := range o.nodes {
		n.server.Kill()
	}
}

func processTree(pid int) []int {
	tree := []int{pid}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, name := range stats {
		text, _ := os.ReadFile(name)
		var child, parent int
		var command, state string
		if _, err := fmt.Sscan(string(text), &child, &command, &state, &parent); err == nil && parent == pid {
			tree = append(tree, processTree(child)...)
		}
	}
	return tree
}

// awaitRecoveryPoint returns the reported recovery point, once it has reached a size.
func (o *operator) awaitRecoveryPoint(size uint64) uint64 {
	o.t.Helper()
	var status struct{ RecoveryPoint struct{ Size uint64 } }
	eventually(o.t, func() error {
		text := o.admin("status", "-o", "json")
		if o.decode(text, &status); status.RecoveryPoint.Size < size {
			time.Sleep(200 * time.Millisecond) // each look starts a process
			return fmt.Errorf("the recovery point has not reached size %d: %s", size, text)
		}
		return nil
	})
	return status.RecoveryPoint.Size
}
