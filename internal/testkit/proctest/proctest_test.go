//go:build unix

package proctest

import (
	"net"
	"os/exec"
	"strings"
	"testing"
)

func TestLinesOfAProcessThatFails(t *testing.T) {
	t.Parallel()
	p := Start(t, exec.Command("sh", "-c", `printf 'one\n{"url":'; echo '"two"}'; echo reason >&2; exit 3`))
	var second struct{ URL string }
	first := p.Line(t)
	if p.Decode(t, &second); first != "one" || second.URL != "two" {
		t.Errorf("read %q and %+v", first, second)
	}
	_, readErr := p.ReadLine()
	for _, err := range []error{readErr, p.Stop()} {
		if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.HasSuffix(err.Error(), "\nreason\n") {
			t.Errorf("expected the exit code and standard error, got %v", err)
		}
	}
}

func TestProcessEndsWithItsTest(t *testing.T) {
	t.Parallel()
	var p *Process
	t.Run("owner", func(t *testing.T) { p = Start(t, exec.Command("sleep", "3600")) })
	if !p.Ended() || p.Wait() == nil {
		t.Error("the process was not killed")
	}
}

func TestAddressIsReserved(t *testing.T) {
	first := Address(t)
	ports.tried = 0 // as in another process that starts at the same port
	if second := Address(t); second == first {
		t.Errorf("%s was given twice", first)
	}
	l, err := net.Listen("tcp", first)
	must(t, err)
	defer l.Close()
	Eventually(t, Listening(first))
	if canBind(l.Addr().(*net.TCPAddr).Port) {
		t.Error("a port in use counts as free")
	}
}
