//go:build sel4

package qemu

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"graven/internal/envelope/wire"
	"graven/internal/testkit/tally"
)

var kills = flag.Int("kills", 20, "how often QEMU is killed under writes")

// One server runs throughout, and has to reconnect after each kill.
func TestKillsUnderWrites(t *testing.T) {
	m := newMachine(t, productImage, "512M")
	m.boot(t)
	s := m.serve(t)
	for round := range *kills {
		killUnderWrites(t, m, s, round)
		m.boot(t)
		s.Await(t, s.fetchCheckpoint)
	}
	m.audit(t, s)
	tally.Add(t, tally.Kills, *kills)
}

// killUnderWrites kills QEMU at a random moment, after some writes were acknowledged and while others are under way.
func killUnderWrites(t *testing.T, m *machine, s *server, round int) {
	const writers = 8
	enough := len(m.promises.acknowledged()) + 2*writers
	clients, failed := errgroup.WithContext(t.Context())
	for writer := range writers {
		clients.Go(func() error { return writeUntilCutOff(s, fmt.Sprintf("%d/%d/", round, writer)) })
	}
	s.Await(t, func() error {
		must(t, context.Cause(failed))
		if n := len(m.promises.acknowledged()); n < enough {
			return fmt.Errorf("%d writes were acknowledged, expected %d", n, enough)
		}
		return nil
	})
	time.Sleep(rand.N(2 * time.Second)) // the vault publishes once a second
	must(t, context.Cause(failed))
	m.kill(t)
	if err := clients.Wait(); !hasStatus(err, http.StatusServiceUnavailable, http.StatusGatewayTimeout) {
		t.Fatalf("after the kill: %v, expected status 503 or 504", err)
	}
}

func writeUntilCutOff(s *server, prefix string) (err error) {
	for i := 0; err == nil; i++ {
		key := fmt.Sprint(prefix, i)
		err = s.put(key, strings.Repeat(key, 1<<rand.N(15)))
		if err == nil && rand.N(4) == 0 {
			err = s.fetchCheckpoint()
		}
	}
	return err
}

// slowDisks stretches a few writes over seconds, so that a kill falls between them.
var slowDisks = []string{"-set", "drive.store.throttling.iops-write=10", "-set", "drive.keys.throttling.iops-write=10"}

func TestKillsAtStartup(t *testing.T) {
	m := newMachine(t, productImage, "128M")
	// The signer founds the vault on its own disk, and then the storage domain copies it.
	founding := []string{"keys", "keys", "store"}
	for _, disk := range founding {
		flushes := 6 + rand.N(20)
		m.powerOn(t, slowDisks...)
		m.awaitFlushes(t, disk, flushes)
		m.kill(t)
		if strings.Contains(m.qemu.Printed(), diskOpen) {
			t.Fatalf("the kill after %d flushes of the disk %s missed the founding", flushes, disk)
		}
	}

	m.boot(t)
	s := m.serve(t)
	killUnderWrites(t, m, s, 0)
	s.Kill()
	recovery := []int{1, 3}
	for _, flushes := range recovery {
		m.boot(t, slowDisks...)
		before := m.flushes(t)["store"]
		c := m.startEngine(t)
		m.awaitFlushes(t, "store", before+flushes)
		m.kill(t)
		if _, reply, err := wire.Read(c); err == nil {
			t.Fatalf("the kill after %d flushes missed the recovery, which ended with %+v", flushes, reply)
		}
	}
	m.boot(t)
	m.audit(t, m.serve(t))
	tally.Add(t, tally.Kills, len(founding)+1+len(recovery))
}
