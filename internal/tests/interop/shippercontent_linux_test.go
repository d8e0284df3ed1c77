package interop

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// checkSyslogContent sends a long message of RFC 5424 to a daemon's socket rfc5424.sock, and compares the event's fields.
func (s *shipperSite) checkSyslogContent(p *shipper) {
	const data = `[auth@32473 user="u-17" note="a\"b"][origin ip="192.0.2.1"]`
	message := `Zoë said "yes" \ ` + strings.Repeat("x", 20_000) + " end"
	socket := sure(net.Dial("unixgram", s.file("rfc5424.sock")))
	defer socket.Close()
	sure(fmt.Fprintf(socket, "<84>1 2026-03-02T09:14:00.123456+01:00 web1 sudo 4711 ID47 %s %s", data, message))
	var got map[string]string
	p.Await(s.t, func() error {
		return json.Unmarshal([]byte(s.shell("graven events search "+s.stream+" --since 2026-03-02 --until 2026-03-02 --unique msgid")), &got)
	})
	for field, expected := range map[string]string{
		"time": "2026-03-02T09:14:00.123456+01:00", "program": "sudo", "pid": "4711", "facility": "authpriv", "severity": "warning",
		"msgid": "ID47", "message": message,
	} {
		if got[field] != expected {
			s.t.Errorf("%s is %.100q with %d bytes, expected %.100q", field, got[field], len(got[field]), expected)
		}
	}
	if !strings.HasPrefix(got["structured_data"], data) { // syslog-ng adds an element
		s.t.Errorf("structured_data is %q, expected %q", got["structured_data"], data)
	}
}

// Each place that advises a journalctl command must advise one that keeps long messages.
func TestShipperJournal(t *testing.T) {
	t.Parallel()
	importer, journalctl := findUnpacked(t, "systemd-journal-remote"), findUnpacked(t, "journalctl")
	s := &shipperSite{t: t, dir: t.TempDir()}
	message := "Zoë " + strings.Repeat("x", 10_000) + " end"
	entry := "__REALTIME_TIMESTAMP=1772442840000000\n__MONOTONIC_TIMESTAMP=1\n_BOOT_ID=" + strings.Repeat("1", 32) + "\nMESSAGE=" + message + "\n\n"
	execute(t, importer, "--output", s.file("test.journal"), s.write("export", entry))
	s.shell("graven init")

	advice := map[string]string{
		"refusal": s.shell("graven events add binary test.journal 2>&1 || true"),
		"help":    string(sure(exec.Command(program, "events", "--help").Output())),
		"add":     string(sure(exec.Command(program, "events", "add", "--help").Output())),
	}
	for _, page := range []string{"events.md", "events-shippers.md"} {
		advice[page] = string(readFile(t, filepath.Join("../../../docs/build", page)))
	}
	command := regexp.MustCompile(`journalctl (?:-f|--file FILE) ([ a-z-]+)`)
	for place, text := range advice {
		found := command.FindStringSubmatch(text)
		if found == nil {
			t.Fatalf("%s has no journalctl command: %.200s", place, text)
		}
		s.shell(journalctl + " --file test.journal " + found[1] + " | graven events add " + place + " -")
		var got struct{ Message string }
		err := json.Unmarshal([]byte(s.shell("graven events search "+place+" --since 2026-03-02 --until 2026-03-02")), &got)
		if err != nil || got.Message != message {
			t.Errorf("%s: %q stores the message %.40q: %v", place, found[0], got.Message, err)
		}
	}
}
