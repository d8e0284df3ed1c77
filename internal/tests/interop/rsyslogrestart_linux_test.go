package interop

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

// restartWhileDown queues events while the server is down, and restarts rsyslog cleanly. It returns how many never arrive.
func (s *shipperSite) restartWhileDown(start func() *shipper, noticed func(*shipper) func() bool) (lost int) {
	p := start()
	s.flow(p)
	s.awaitNewest()
	down := noticed(p)
	sure(0, s.server.Stop())
	s.emit(p, 250)
	p.Await(s.t, func() error {
		copied, _ := os.ReadFile(s.file("copy")) // it may not exist yet
		if !down() || !eventNumbers(string(copied))[s.sent-1] {
			return fmt.Errorf("expected that rsyslog has taken all events, and that the outage is noticed")
		}
		return nil
	})
	sure(0, p.Stop())
	p = start()
	s.start()
	s.emit(p, 1)
	s.awaitNewest()
	proctest.Eventually(s.t, func() error { // the queue on disk may come after newer events
		if present := s.stored(); !present[s.sent-2] {
			return fmt.Errorf("the last queued event is missing, and %d of %d are stored", len(present), s.sent)
		}
		return nil
	})
	return s.sent - len(s.stored())
}

func (s *shipperSite) awaitNewest() {
	proctest.Eventually(s.t, func() error {
		if !s.stored()[s.sent-1] {
			return fmt.Errorf("event %d is missing", s.sent-1)
		}
		return nil
	})
}

// rsyslogWith returns a function that starts rsyslog with a configuration. Its last action copies each message to a file.
func (s *shipperSite) rsyslogWith(rsyslogd, config string) func() *shipper {
	input := fmt.Sprintf("module(load=\"imuxsock\" SysSock.Use=\"off\")\ninput(type=\"imuxsock\" Socket=%q)\n", s.file("log.sock"))
	file := s.write("rsyslog.conf", input+config+fmt.Sprintf("action(type=\"omfile\" file=%q)\n", s.file("copy")))
	return func() *shipper { return s.startSyslog(rsyslogd, "-n", "-i", "NONE", "-f", file) }
}

func TestShipperRsyslogThroughAFile(t *testing.T) {
	t.Parallel()
	rsyslogd := findUnpacked(t, "rsyslogd")
	s := newShipperSite(t, "rsyslog through a file", false)
	s.write("graven.jsonl", "")
	s.write("web1.token", s.token)
	line := s.block("text", 1, "/var/log", s.dir, "/etc/graven", s.dir, "graven.example.com:7410", s.address)
	follower := proctest.Start(t, s.command(program, strings.Fields(line)[1:]...))
	start := s.rsyslogWith(rsyslogd, s.block("text", 0, "/var/log", s.dir))
	if lost := s.restartWhileDown(start, func(*shipper) func() bool { return logs(follower, "trying again") }); lost > 0 {
		t.Errorf("%d of %d events are lost", lost, s.sent)
	}
	if lines := strings.Count(s.shell(s.block("sh", 1)), "\n"); lines != s.sent {
		t.Errorf("the stream has %d events, expected %d", lines, s.sent)
	}
}

func TestShipperRsyslogLosesOnlyWhatWasInFlight(t *testing.T) {
	t.Parallel()
	rsyslogd := findUnpacked(t, "rsyslogd")
	s := newShipperSite(t, "rsyslog", false)
	host, port, _ := net.SplitHostPort(s.relp)
	start := s.rsyslogWith(rsyslogd, s.block("text", 0, `target="graven.example.com" port="2514"`, fmt.Sprintf("target=%q port=%q", host, port),
		"/etc/graven", s.dir, "/var/spool/rsyslog", s.dir, `resumeInterval="5"`, `resumeInterval="1"`))
	// The manual's two are usual. More are written to the closed connection if its reset is slow.
	const window = 128
	lost := s.restartWhileDown(start, func(p *shipper) func() bool { return logs(p.Process, "error opening connection to remote peer") })
	if t.Logf("%d of %d events are lost", lost, s.sent); lost > window {
		t.Errorf("expected at most the window of %d", window)
	}
}
