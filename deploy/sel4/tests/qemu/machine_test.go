//go:build sel4

// Package qemu runs the appliance under QEMU: make test-sel4. It uses the programs and images in bin, and has no code
// of its own. Emulation is slow, so checks share a boot, and one machine runs at a time.
package qemu

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

const (
	top          = "../../../../"
	gravenCmd    = top + "bin/graven"
	envelopeCmd  = top + "bin/graven-envelope"
	bootCmd      = top + "deploy/sel4/boot"
	productImage = top + "bin/sel4/appliance.img"
	rogueImage   = top + "bin/sel4/rogue/appliance.img"
)

// machine is an appliance with its disks, over all its boots.
type machine struct {
	image, folder string
	qemu          *proctest.Process // of the last boot
	vkey          string            // from the console; empty until the signer has printed it
	promises      promises
}

func newMachine(t *testing.T, image, diskSize string) *machine {
	m := &machine{image: image, folder: t.TempDir()}
	run(t, 0, envelopeCmd, "init", m.folder, "--appliance", "--size", diskSize)
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.folder, name) }

// powerOn starts QEMU, and does not wait for the appliance.
func (m *machine) powerOn(t *testing.T, args ...string) {
	cmd := exec.Command(bootCmd, m.folder, "-qmp", "unix:"+m.path("monitor.sock")+",server=on,wait=off")
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(os.Environ(), "SEL4_IMAGE="+m.image, "SEL4_SOCKET=")
	qemu := proctest.Start(t, cmd)
	m.qemu = qemu
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the console:\n" + qemu.Printed())
		}
	})
}

const diskOpen = "storage: the disk is open"

func (m *machine) boot(t *testing.T, args ...string) {
	t.Helper()
	m.powerOn(t, args...)
	m.awaitConsole(t, diskOpen)
	m.checkConsole(t)
}

func (m *machine) kill(t *testing.T) {
	t.Helper()
	if m.qemu.Ended() {
		t.Fatalf("QEMU ended by itself: %v", m.qemu.ProcessState)
	}
	m.qemu.Kill()
	m.checkConsole(t)
}

func (m *machine) awaitConsole(t *testing.T, text string) {
	t.Helper()
	m.qemu.Await(t, func() error {
		m.checkConsole(t)
		if !strings.Contains(m.qemu.Printed(), text) {
			return fmt.Errorf("the console does not show %q", text)
		}
		return nil
	})
}

var (
	keyLine    = regexp.MustCompile(`(?m)^signer: verifier key (\S+)\n`)
	haltedLine = regexp.MustCompile(`(?m)^[a-z-]+: halted: .*\n`)
)

// checkConsole learns the verifier key. It fails if the key ever changes, or if a trusted domain has halted.
func (m *machine) checkConsole(t *testing.T) {
	t.Helper()
	console := m.qemu.Printed()
	if line := haltedLine.FindString(console); line != "" {
		t.Fatal(line)
	}
	for _, match := range keyLine.FindAllStringSubmatch(console, -1) {
		if m.vkey != "" && m.vkey != match[1] {
			t.Fatalf("the verifier key changed from %s to %s", m.vkey, match[1])
		}
		m.vkey = match[1]
	}
}

// run checks a program's exit code, and returns both its output streams.
func run(t *testing.T, code int, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proctest.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%v: %v, expected exit code %d\n%s", cmd, err, code, out)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mentions(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("expected %q in %q", part, text)
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	must(t, err)
	return string(content)
}

func tempFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}
