package matrix

import (
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestSoak runs a cluster with every feature on, under load and with a fault in each cycle, for the time in GRAVEN_SOAK.
// Node a is paused but never restarted, so that a leak adds up there.
func TestSoak(t *testing.T) {
	tally.FromCI(t)
	if os.Getenv("GRAVEN_SOAK") == "" {
		t.Skip("skipped: make test-soak runs it")
	}
	length, err := time.ParseDuration(os.Getenv("GRAVEN_SOAK"))
	must(t, err)
	s := newSoak(t)
	var loads []*load
	for _, n := range s.nodes {
		through, fixed := *s.cell, *n // a restart writes to the node
		through.entry = &fixed
		loads = append(loads, startPacedLoad(&through, s.as, n.name, 500*time.Millisecond))
	}
	var samples []usage
	const cycle = 20 * time.Second
	for i, end := 0, time.Now().Add(length); time.Now().Before(end) || i < 6; i++ {
		next := time.After(cycle)
		s.withPgbench(func() {
			s.fault(i)
			for _, l := range loads {
				l.await()
			}
			s.chores(i)
			<-next
		})
		samples = append(samples, s.measure())
		t.Logf("cycle %d: %+v", i, samples[i])
	}
	var written []round
	for _, l := range loads {
		written = append(written, l.stop()...)
		if l.lie != nil {
			t.Errorf("a client has caught node %s lying: %v", l.entry.name, l.lie)
		}
	}
	s.levelsOff(samples)
	s.hasRounds(s.as, written, s.put(s.entry, "last", "v").Checkpoint.Size)
	for i, name := range s.large {
		s.has(s.nodes[i%len(s.nodes)], name, largeValue(name))
	}
	for _, n := range s.nodes {
		s.awaitTransfers(n, 0)
		s.contains(s.at(n, "check"), "ok")
	}
}

// soak is the cluster of TestSoak.
type soak struct {
	*operator
	as     login
	edges  []edge
	script string   // for pgbench
	large  []string // the keys of large values

	witness *process
	logKeys string // the lines of its policy
}

func newSoak(t *testing.T) *soak {
	program := proctest.Program(t)
	bucket := newSite(t, program, deployment{listeners: []string{"--s3-listen"}})
	site := layOutSite(t, program, deployment{
		replicated: true, listeners: []string{"--listen", "--s3-listen", "--sql-listen", "--debug-listen"},
		env: append(bucket.credentials(), "GRAVEN_SQL_READ_COMMITTED=true"),
	})
	s := &soak{operator: &operator{cell: &cell{site: site, t: t, vault: "main", entry: site.nodes[0]}}, edges: site.newEdges(t, 3)}
	s.write(t, "recovery.pub", s.local(t, "keygen", "--type", "recovery", "--out", "recovery.key"))
	for _, n := range s.nodes { // a small cache is full early, and so hides no leak
		n.flags = append(n.flags, "--archive", "s3://main/ledger", "--archive-every", "10s", "--evict-above", "8MiB",
			"--key-backup", s.path("keys"), "--recovery-key", "recovery.pub", "--dispose-every", "5m", "--cache-bytes", "4194304")
	}
	s.start(t, s.nodes...)
	s.as = s.switchEverythingOn()
	s.admin("retention", "set", "files", "--keep", "6y", "--mode", "compliance")

	w := s.startWitness(s.vkey, proctest.Address(t))
	s.admin("witnesses", "set", s.write(t, "policy", fmt.Sprintf("log %s\nwitness w %s %s\nquorum w\n", s.vkey, w.VKeys[0], w.URL)), "--wait=20s")
	authority := tsatest.New(time.Now)
	stamper := httptest.NewServer(authority)
	t.Cleanup(stamper.Close)
	s.admin("timestamp", "set", "--tsa", stamper.URL, "--tsa-root", s.write(t, "root", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Root.Raw}))))

	_, err := s.sqlValue(s.entry, pgbenchTables)
	must(t, err)
	s.script = s.write(t, "transfer", fmt.Sprintf(pgbenchScript, "UPDATE pgbench_branches SET bbalance = bbalance + :d WHERE bid = 1"))
	return s
}

// startWitness starts a witness that knows the log by one more key. It reads the keys only at startup.
func (s *soak) startWitness(vkey, address string) *process {
	s.logKeys += "log " + vkey + "\n"
	logs := s.write(s.t, "logs", s.logKeys+"quorum none\n")
	s.witness = s.spawn(s.t, "witness", "witness", "--dir", "witness", "--logs", logs, "--name", "witness.example/w", "--listen", address)
	return s.witness
}

// withPgbench runs transfers through every node. A client ends when its node dies.
func (s *soak) withPgbench(do func()) {
	for _, n := range s.nodes {
		p, err := proctest.Launch(exec.Command("pgbench", "--no-vacuum", "--rate", "1", "--time", "600", "--file", s.script, s.postgresURL(n)))
		must(s.t, err)
		defer p.Kill()
	}
	do()
}

// fault kills, stops or pauses a node, and waits until all are ready again.
func (s *soak) fault(cycle int) {
	const lasts = 3 * time.Second // longer than an election
	n := s.nodes[cycle%len(s.nodes)]
	switch kind := cycle / len(s.nodes) % 3; {
	case n == s.nodes[0] || kind == 2:
		must(s.t, n.server.Cmd.Process.Signal(syscall.SIGSTOP))
		time.Sleep(lasts)
		must(s.t, n.server.Cmd.Process.Signal(syscall.SIGCONT))
	case kind == 0:
		n.server.Kill()
		time.Sleep(lasts)
		s.start(s.t, n)
	default:
		must(s.t, n.server.stop())
		s.start(s.t, n)
	}
	for _, n := range s.nodes {
		n.awaitReady(s.t)
	}
}

func largeValue(name string) string { return strings.Repeat(name, (1<<20)/len(name)) }

// chores uses the features that the steady load does not.
func (s *soak) chores(cycle int) {
	n, name := s.nodes[cycle%len(s.nodes)], fmt.Sprint("cycle-", cycle)
	for i := range 4 {
		key := fmt.Sprint("files/", name, "/", i)
		s.at(n, "put", key, s.write(s.t, "large", largeValue(key)), "--class", "files")
		s.large = append(s.large, key)
	}
	s.fillRaftLog(n, name)
	s.pushAll(s.t, s.edges)
	switch cycle % 5 {
	case 0:
		s.at(n, "put", name, "log.vkey", "--class", "people", "--data-subject", name)
		s.at(n, "hold", "place", name, "--key", name, "--reason", "lawsuit")
		s.failsAt(n, exitDenied, "shred", "--data-subject", name, "--reason", "asked")
		s.at(n, "hold", "release", name, "--reason", "settled")
		s.at(n, "shred", "--data-subject", name, "--reason", "asked")
	case 1:
		s.at(n, "timestamp", "now")
	case 2:
		s.at(n, "snapshot", "drop", regexp.MustCompile(`"number":(\d+)`).FindStringSubmatch(s.at(n, "snapshot", "make", "-o", "json"))[1])
	case 3:
		vkey := firstLine(s.at(n, "key", "rotate"))
		must(s.t, s.witness.stop())
		s.startWitness(vkey, strings.TrimPrefix(s.witness.URL, "http://"))
	case 4:
		s.at(n, "backup", "--ledger-only", "copy")
	}
}

// fillRaftLog writes 8 MiB of values that are small enough to travel in the log. That log reuses its files only when it
// has five of 64 MiB, which the steady load would not reach.
func (s *soak) fillRaftLog(n *node, name string) {
	for i := range 8 {
		tx := &client.Tx{}
		for j := range 32 {
			tx.Put(fmt.Appendf(nil, "medium/%s/%d/%d", name, i, j), client.Bytes([]byte(randomText(32<<10))), client.PutOptions{})
		}
		_, err := s.commit(n, tx)
		must(s.t, err)
	}
}

// usage is what node a needs at the end of a cycle.
type usage struct{ HeapKiB, Descriptors, Goroutines, RaftLogKiB int }

func (s *soak) measure() (u usage) {
	n := s.nodes[0]
	get := func(path string) string {
		_, text, err := exchange(s.requestAs(s.as, http.MethodGet, "http://"+n.flag("--debug-listen")+path, ""), http.StatusOK)
		must(s.t, err)
		return text
	}
	s.write(s.t, "heap", get("/debug/pprof/heap?gc=1"))
	metrics := get("/metrics")
	metric := func(name string) int {
		value, err := strconv.ParseFloat(regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindStringSubmatch(metrics)[1], 64)
		must(s.t, err)
		return int(value)
	}
	u = usage{HeapKiB: metric("go_memstats_heap_alloc_bytes") >> 10, Descriptors: metric("process_open_fds"), Goroutines: metric("go_goroutines")}
	must(s.t, filepath.WalkDir(filepath.Join(n.store, "cluster", "log"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := e.Info(); err == nil { // otherwise it was just removed
			u.RaftLogKiB += int(info.Size() >> 10)
		}
		return nil
	}))
	return u
}

// levelsOff compares the lower quartile of the last third of the run with that of the middle third. A leak raises that
// floor, and a backup that happens to run during a sample does not.
func (s *soak) levelsOff(samples []usage) {
	third := len(samples) / 3
	for _, q := range []struct {
		name  string
		of    func(usage) int
		slack int // the step by which it varies
	}{
		{"the live heap in KiB", func(u usage) int { return u.HeapKiB }, 4 << 10},
		{"descriptors", func(u usage) int { return u.Descriptors }, 8},
		{"goroutines", func(u usage) int { return u.Goroutines }, 32}, // a leader has about 25 more than a follower
		{"the Raft log in KiB", func(u usage) int { return u.RaftLogKiB }, 64 << 10},
	} {
		var floors []int
		for part := range slices.Chunk(samples[len(samples)-3*third:], third) {
			values := make([]int, len(part))
			for i, u := range part {
				values[i] = q.of(u)
			}
			slices.Sort(values)
			floors = append(floors, values[len(values)/4])
		}
		if s.t.Logf("%s, by thirds: %v", q.name, floors); floors[2] > floors[1]+floors[1]/10+q.slack {
			s.t.Errorf("%s: still growing, by thirds %v", q.name, floors)
		}
	}
}
