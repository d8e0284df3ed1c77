//go:build unix

package eventlibs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven"
	"graven/eventlog"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	streams "graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const kills = 5

func openVault(t testing.TB, dir string) (*store.Store, *vault.Vault) {
	t.Helper()
	store, err := local.OpenOrCreate(context.Background(), dir, base.CreateOptions{}, base.Options{})
	must(t, err)
	v, err := store.Vault(context.Background(), "main")
	must(t, err)
	return store, v
}

// checkOnce fails unless the store has each acknowledged event, and no event twice.
func checkOnce(t *testing.T, dir string, acknowledged []string) {
	t.Helper()
	store, v := openVault(t, dir)
	defer store.Close()
	times := map[string]int{}
	for _, line := range stored(t, v) {
		var event struct{ N string }
		must(t, json.Unmarshal([]byte(line), &event))
		if times[event.N]++; times[event.N] > 1 {
			t.Fatalf("event %s is stored twice", event.N)
		}
	}
	for _, n := range acknowledged {
		if times[n] == 0 {
			t.Fatalf("event %s is lost", n)
		}
	}
	t.Logf("%d events are stored, and %d were acknowledged", len(times), len(acknowledged))
}

// remote is a real server.
type remote struct {
	program, dir, address, vkey string
	*proctest.Process
}

func newRemote(t *testing.T, program string) *remote {
	r := &remote{program: program, dir: t.TempDir(), address: proctest.Address(t)}
	must(t, os.WriteFile(filepath.Join(r.dir, "token"), []byte(token), 0o600))
	out, err := r.command("init").Output()
	must(t, err)
	r.vkey = strings.Fields(string(out))[0]
	r.start(t)
	return r
}

func (r *remote) command(args ...string) *exec.Cmd {
	cmd := exec.Command(r.program, append(args, "--store", "store")...)
	cmd.Dir, cmd.Env = r.dir, []string{"HOME=" + r.dir}
	return cmd
}

func (r *remote) start(t *testing.T) {
	r.Process = proctest.Start(t, r.command("serve", "--listen", r.address, "--token-file", "token"))
	r.Fields(t, "url")
}

func (r *remote) dial(t *testing.T, patience time.Duration) *client.Client {
	c, err := client.New(client.Options{URL: "http://" + r.address, Vault: "main", State: client.NoState, VKey: r.vkey, Token: token, Patience: patience})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestAKilledServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	server := newRemote(t, proctest.Program(t))
	c := server.dial(t, time.Nanosecond) // so that the retries are those of the caller and of the writer
	var r reports
	o := r.options(events.Block)
	o.BatchBytes = 1000
	w := newWriter(t, c, o)

	var mu sync.Mutex
	var acknowledged []string
	var progress [2]atomic.Int64 // of calls, and of the writer
	var stop atomic.Bool
	var group sync.WaitGroup
	defer group.Wait()
	defer stop.Store(true)
	for worker := range 6 {
		send := func(id string, list []any) error {
			for deadline := time.Now().Add(proctest.Limit); ; time.Sleep(10 * time.Millisecond) {
				_, err := c.AppendEvents(t.Context(), "app", list, events.AppendOptions{ID: id})
				if err == nil || errors.Is(err, client.ErrLie) || errors.As(err, new(*events.UsedIDError)) || time.Now().After(deadline) {
					return err
				}
			}
		}
		if worker%2 == 1 {
			send = func(_ string, list []any) error {
				return errors.Join(w.Write(t.Context(), list[0]), w.Write(t.Context(), list[1]), w.Flush(t.Context()))
			}
		}
		group.Go(func() {
			for i := 0; !stop.Load(); i++ {
				id := fmt.Sprint(worker, "-", i)
				if err := send(id, []any{object{"n": id + "a"}, object{"n": id + "b"}}); err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				acknowledged = append(acknowledged, id+"a", id+"b")
				mu.Unlock()
				progress[worker%2].Add(1)
			}
		})
	}
	for range kills {
		calls, flushes := progress[0].Load(), progress[1].Load()
		server.Await(t, func() error {
			if !t.Failed() && (progress[0].Load() < calls+20 || progress[1].Load() < flushes+20) {
				return errors.New("no progress")
			}
			return nil
		})
		server.Kill()
		server.start(t)
	}
	stop.Store(true)
	group.Wait()
	must(t, w.Close(t.Context()))
	server.Kill()
	checkOnce(t, filepath.Join(server.dir, "store"), acknowledged)
	tally.Add(t, tally.Kills, kills)
}

// The test binary is the writing process if these are set.
const storeVariable, firstVariable = "EVENTLIBS_STORE", "EVENTLIBS_FIRST"

// writeUntilKilled prints each acknowledged event. It begins with calls that an earlier run may have made.
func writeUntilKilled(t *testing.T, dir string) {
	_, v := openVault(t, dir)
	log := &eventlog.Log{Vault: (*graven.Vault)(v), Actor: "shop"}
	logged := newWriter(t, log, events.WriterOptions{WhenFull: events.Block})
	go func() {
		for i, logger := 0, slog.New(logged.Handler(nil)); ; i++ {
			n := fmt.Sprint("log-", os.Getpid(), "-", i)
			if logger.Info("logged", "n", n); logged.Flush(t.Context()) != nil {
				return
			}
			fmt.Println("stored", n)
		}
	}()
	first, _ := strconv.Atoi(os.Getenv(firstVariable))
	for i := first; i < first+1_000_000; i++ {
		n := fmt.Sprint(i)
		_, err := log.AppendEvents(t.Context(), "app", []any{object{"n": n}}, events.AppendOptions{ID: n})
		must(t, err)
		fmt.Println("stored", n)
	}
}

func TestAKilledProgram(t *testing.T) {
	tally.FromCI(t)
	if dir := os.Getenv(storeVariable); dir != "" {
		writeUntilKilled(t, dir)
		return
	}
	t.Parallel()
	dir, last := t.TempDir(), 0
	var acknowledged []string
	for range kills {
		cmd := exec.Command(os.Args[0], "-test.run=^TestAKilledProgram$")
		cmd.Env = append(os.Environ(), storeVariable+"="+dir, fmt.Sprint(firstVariable, "=", max(last-3, 0)))
		p := proctest.Start(t, cmd)
		for logs, target := 0, last+30; logs < 10 || last < target; {
			n := p.Fields(t, "stored")["stored"]
			if i, err := strconv.Atoi(n); err == nil {
				last = i
			} else {
				logs++
			}
		}
		p.Kill()
		for line := range strings.Lines(p.Printed()) {
			acknowledged = append(acknowledged, strings.Fields(line)[1])
		}
	}
	checkOnce(t, dir, acknowledged)
	tally.Add(t, tally.Kills, kills)
}

func TestAServerOfRelease050(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program, err := proctest.BuildRelease(t.TempDir(), "0.5.0")
	if errors.Is(err, proctest.ErrNoHistory) {
		t.Skip(err)
	}
	must(t, err)
	server := newRemote(t, program)
	c := server.dial(t, 0)
	addHours(t, c)
	list := []any{object{"n": 6}, "2026-03-01 09:14:00 p.m. GMT+8 a time of version 3"}
	for i := range 2 {
		if done, err := server.dial(t, 0).AppendEvents(t.Context(), "app", list, events.AppendOptions{ID: "1"}); err != nil || done.Replayed != (i == 1) {
			t.Fatalf("call %d gave %+v, %v", i, done, err)
		}
	}
	if _, err := c.AppendEvents(t.Context(), "app", list[:1], events.AppendOptions{ID: "1"}); !errors.As(err, new(*events.UsedIDError)) {
		t.Errorf("other events gave %v", err)
	}
	w := newWriter(t, c, events.WriterOptions{WhenFull: events.Block})
	slog.New(w.Handler(nil)).Info("logged", "n", 7)
	must(t, w.Close(t.Context()))
	var newest *events.Match
	q := events.Query{Stream: "app", From: noon, Where: []string{"n!=6"}}
	r, err := c.SearchEvents(t.Context(), q, events.SearchOptions{NewestFirst: true, Limit: 1}, func(m *events.Match) error { newest = m; return nil })
	if err != nil || !r.Limited || string(newest.JSON("n")) != "7" {
		t.Fatalf("the search gave %+v, %v", r, err)
	}
	if a, err := c.Authorship(t.Context(), newest.Seq); err != nil || a.Actor == "" {
		t.Errorf("its authorship is %+v, %v", a, err)
	}
}

func sizeOnDisk(t *testing.T, dir string) (size int64) {
	must(t, filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	}))
	return size
}

// auditEvent is like the record of an API gateway, with a random request id.
func auditEvent(random *rand.Rand, i int) object {
	user := random.IntN(500)
	return object{
		"time": noon.Add(time.Duration(i)*10*time.Millisecond + time.Duration(random.IntN(1e4))*time.Microsecond), "level": "INFO",
		"action": []string{"login", "logout", "export", "read", "update"}[random.IntN(5)], "user": fmt.Sprint("u-", user),
		"ip": fmt.Sprintf("10.0.%d.%d", user/250, user%250), "resource": fmt.Sprint("/orders/", random.IntN(100_000)),
		"outcome": []string{"allowed", "allowed", "allowed", "denied"}[random.IntN(4)], "service": "shop",
		"request_id": fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()),
	}
}

// TestSizeOnDisk logs the figures of docs/build/clients.md.
func TestSizeOnDisk(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	ratio := func(count, perCall int) float64 {
		dir := t.TempDir()
		store, v := openVault(t, dir)
		_, err := streams.Open(t.Context(), v, "app", func(s *events.Stream, _ bool) { s.Version, s.Compress = events.Version, true }, retention.Change{})
		must(t, errors.Join(err, store.Close()))
		empty := sizeOnDisk(t, dir)
		store, v = openVault(t, dir)
		log, random, size := &eventlog.Log{Vault: (*graven.Vault)(v), Actor: "shop"}, rand.New(rand.NewPCG(1, 2)), 0
		w := newWriter(t, log, events.WriterOptions{WhenFull: events.Block, MaxDelay: time.Hour})
		for i := range count {
			line, _ := json.Marshal(auditEvent(random, i))
			size += len(line) + 1
			if perCall == 1 {
				_, err = log.AppendEvents(t.Context(), "app", []any{line}, events.AppendOptions{})
			} else if err = w.Write(t.Context(), line); err == nil && (i+1)%perCall == 0 {
				err = w.Flush(t.Context())
			}
			must(t, err)
		}
		must(t, errors.Join(w.Close(t.Context()), store.Close()))
		ratio := float64(sizeOnDisk(t, dir)-empty) / float64(size)
		t.Logf("%d events of %d bytes, up to %d in a transaction: %.2f times their size", count, size/count, perCall, ratio)
		return ratio
	}
	single, _, _, batched := ratio(1000, 1), ratio(5000, 10), ratio(20_000, 100), ratio(50_000, 50_000)
	if batched > 0.3 || single < 10*batched {
		t.Errorf("the writer takes %.2f times the size of the events, and single calls take %.2f times", batched, single)
	}
}
