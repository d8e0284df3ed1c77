package faults

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/tally"
)

// place is a network namespace, and the thread that lives in it. It has no name anywhere, and
// no wire to this machine's own network: the kernel takes it down with the last process, thread
// and socket in it, however they end.
type place struct {
	path  string // of the namespace, while this process lives
	tasks chan func()
	over  chan struct{}
}

func newPlace() (*place, error) {
	p := &place{tasks: make(chan func()), over: make(chan struct{})}
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // for ever: no other goroutine may get a thread that is elsewhere
		err := unix.Unshare(unix.CLONE_NEWNET)
		p.path = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid())
		made <- err
		for {
			select {
			case task := <-p.tasks:
				task()
			case <-p.over:
				return
			}
		}
	}()
	return p, <-made
}

// do runs a task in this place. A socket that it opens stays there, and so does a process that
// it starts.
func (p *place) do(task func()) error {
	done := make(chan struct{})
	select {
	case p.tasks <- func() { defer close(done); task() }:
		<-done
		return nil
	case <-p.over:
		return net.ErrClosed
	}
}

// start starts a process in this place. It ends with this one.
func (p *place) start(cmd *exec.Cmd) (err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // the thread lives as long as the place
	return errors.Join(p.do(func() { err = cmd.Start() }), err)
}

// dial connects to a port of the machine in this place, from there.
func (p *place) dial(ctx context.Context, port string) (c net.Conn, err error) {
	closed := p.do(func() { c, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", port)) })
	return c, errors.Join(closed, err)
}

// ip gives commands to ip(8).
func (p *place) ip(commands ...string) error {
	var said strings.Builder
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(strings.Join(commands, "\n")), &said, &said
	err := p.start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("ip: %w: %s", err, said.String())
	}
	return nil
}

// wires is a network of machines that are all on one switch. Machine i has the address
// addressOf(i), and knows by heart which card each of the others has:
//
//	place 0 ── eth0 ┐
//	place 1 ── eth0 ┼ hub
//	place 2 ── eth0 ┘
//
// A direction is cut by giving the sender a card for the receiver that nobody has: then what it
// sends is lost on the way, and nobody is told.
type wires struct {
	hub    *place
	places []*place

	mu  sync.Mutex // guards cut
	cut map[[2]int]bool
}

func addressOf(i int) string { return fmt.Sprintf("10.0.0.%d", i+1) }

func cardOf(i int) string { return fmt.Sprintf("02:00:00:00:00:%02x", i+1) }

// newWires makes a network of n machines, or skips the test, which was to try so many cases.
func newWires(t *testing.T, n int, kind tally.Kind, cases int) *wires {
	t.Helper()
	w := &wires{cut: map[[2]int]bool{}}
	err := w.make(n)
	t.Cleanup(func() {
		for _, p := range append(w.places, w.hub) {
			if p != nil {
				close(p.over)
			}
		}
	})
	for _, missing := range []error{fs.ErrPermission, exec.ErrNotFound, errors.ErrUnsupported, syscall.EINVAL} {
		if errors.Is(err, missing) {
			tally.Skip(t, kind, cases, "a network of our own needs root, network namespaces and ip(8): "+err.Error())
		}
	}
	if err != nil && strings.Contains(err.Error(), "not supported") {
		tally.Skip(t, kind, cases, "a network of our own needs bridges and veth: "+err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *wires) make(n int) (err error) {
	if w.hub, err = newPlace(); err != nil {
		return err
	}
	if err := w.hub.ip("link add hub type bridge", "link set hub up"); err != nil {
		return err
	}
	for i := range n {
		p, err := newPlace()
		w.places = append(w.places, p)
		if err != nil {
			return err
		}
		wire := fmt.Sprint("wire", i)
		err = w.hub.ip(
			fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s", wire, cardOf(i), p.path),
			fmt.Sprintf("link set %s master hub up", wire))
		if err != nil {
			return err
		}
		own := []string{"link set lo up", fmt.Sprintf("address add %s/24 dev eth0", addressOf(i)), "link set eth0 up"}
		for other := range n {
			if other != i {
				own = append(own, neighbour(other, cardOf(other)))
			}
		}
		if err := p.ip(own...); err != nil {
			return err
		}
	}
	return nil
}

func neighbour(i int, card string) string {
	return fmt.Sprintf("neighbour replace %s lladdr %s dev eth0 nud permanent", addressOf(i), card)
}

// lose lets everything be lost that goes from one machine to another, or arrive again.
func (w *wires) lose(from, to int, lost bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	way := [2]int{from, to}
	if from == to || w.cut[way] == lost {
		return nil
	}
	card := cardOf(to)
	if lost {
		card = cardOf(0xfe)
	}
	w.cut[way] = lost
	return w.places[from].ip(neighbour(to, card))
}

// heal mends all wires.
func (w *wires) heal() (err error) {
	for from := range w.places {
		for to := range w.places {
			err = errors.Join(err, w.lose(from, to, false))
		}
	}
	return err
}

// TestWires sends through such a network: what is cut in one direction is lost in that alone.
func TestWires(t *testing.T) {
	w := newWires(t, 2, tally.Histories, 0)
	socket := func(i int) (c net.PacketConn) {
		var err error
		if closed := w.places[i].do(func() { c, err = net.ListenPacket("udp4", addressOf(i)+":7000") }); closed != nil || err != nil {
			t.Fatal(closed, err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	ends := []net.PacketConn{socket(0), socket(1)}
	arrives := func(from int, text string, tries int) bool { // a wire may take a moment to come up
		to, buf := 1-from, make([]byte, 100)
		for range tries {
			if _, err := ends[from].WriteTo([]byte(text), &net.UDPAddr{IP: net.ParseIP(addressOf(to)), Port: 7000}); err != nil {
				t.Fatal(err)
			}
			if err := ends[to].SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			for err := error(nil); err == nil; {
				var n int
				if n, _, err = ends[to].ReadFrom(buf); err == nil && string(buf[:n]) == text {
					return true
				}
			}
		}
		return false
	}
	const long, short = 200, 2
	if !arrives(0, "a", long) || !arrives(1, "b", long) {
		t.Fatal("nothing arrives")
	}
	if err := w.lose(0, 1, true); err != nil {
		t.Fatal(err)
	}
	if arrives(0, "c", short) || !arrives(1, "d", long) {
		t.Error("one direction is cut, and it is not that one alone")
	}
	if err := w.heal(); err != nil {
		t.Fatal(err)
	}
	if !arrives(0, "e", long) {
		t.Error("a wire that was mended carries nothing")
	}
}
