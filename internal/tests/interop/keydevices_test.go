package interop

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/testkit/proctest"
)

const keyDeviceBin = "/opt/graven-key-devices/bin"

// deviceSite is a folder in which docs/operate/key-devices.md is played with one real device.
type deviceSite struct {
	t            *testing.T
	dir, page    string
	env          []string
	signer       *proctest.Process
	stop, resume func() // the device
}

func TestKeyDevices(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*deviceSite){"softhsm": (*deviceSite).startSoftHSM, "transit": (*deviceSite).startTransit} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &deviceSite{t: t, dir: t.TempDir(), page: string(sure(os.ReadFile("../../../docs/operate/key-devices.md")))}
			s.env = []string{"HOME=" + s.dir, "PATH=" + filepath.Dir(program) + ":" + keyDeviceBin + ":" + os.Getenv("PATH")}
			start(s)
			s.play("Key references", "The log's key")
			s.env = append(s.env, "GRAVEN_SIGNER_SOCKET=signer.socket") // as the page exports it
			s.play("The authority key", "Rotate")
			s.run("cp -a graven-data rolled-back")
			acknowledged := s.outage()
			out, _ := s.shell("echo fork | graven --store rolled-back put trades/1; echo exit $?").CombinedOutput()
			if !bytes.Contains(out, []byte("not proven consistent")) || !bytes.HasSuffix(out, []byte("exit 4\n")) {
				t.Errorf("a rolled-back store: %s", out)
			}
			s.requireNoLogKey()
			s.signer.Kill()
			s.play("Restore", "Under a new origin")
			listed := s.run("graven --store continued list -o json")
			for _, key := range acknowledged {
				if !strings.Contains(listed, `"`+key+`"`) {
					t.Errorf("%s was acknowledged, and is lost", key)
				}
			}
			s.run(`graven check; graven prove trades/2 --out a.proof; graven verify a.proof --vkey @log-2.vkey
				export GRAVEN_STORE=continued
				graven check; graven prove trades/1 --out b.proof; graven verify b.proof --vkey @log-3.vkey`)
			s.requireNoLogKey()
		})
	}
}

// need skips the test without a program. In CI, which installs them, it fails the test.
func (s *deviceSite) need(programs ...string) {
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil && os.Getenv("GRAVEN_KEY_DEVICES") == "required" {
			s.t.Fatalf("%v; .ci/install installs it", err)
		} else if err != nil {
			s.t.Skipf("%v; .ci/install installs it", err)
		}
	}
}

func (s *deviceSite) shell(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

func (s *deviceSite) run(script string) string {
	s.t.Helper()
	p := proctest.Start(s.t, s.shell("set -eux\n"+script))
	if err := p.Wait(); err != nil {
		s.t.Fatalf("%v\n%s", err, p.Report())
	}
	return p.Printed()
}

func (s *deviceSite) blocks(heading string) (blocks []string) {
	_, section, _ := strings.Cut(s.page, "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, m := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		s.t.Fatalf("the page has no commands under %q", heading)
	}
	return blocks
}

func (s *deviceSite) play(headings ...string) {
	for _, heading := range headings {
		for _, block := range s.blocks(heading) {
			if strings.HasPrefix(block, "graven signer --dir") {
				s.signer = proctest.Start(s.t, s.shell("exec "+block))
				s.signer.Fields(s.t, "socket")
			} else {
				s.run(block)
			}
		}
	}
}

func (s *deviceSite) startSoftHSM() {
	s.need("softhsm2-util", "pkcs11-tool", keyDeviceBin+"/ssh-agent")
	s.env = append(s.env, "SOFTHSM2_CONF="+s.dir+"/softhsm.conf", "SSH_ASKPASS="+s.dir+"/pin", "SSH_ASKPASS_REQUIRE=force")
	s.run(`mkdir tokens; echo "directories.tokendir = $PWD/tokens" >softhsm.conf; printf '#!/bin/sh\necho 1234\n' >pin; chmod +x pin`)
	blocks := s.blocks("A PKCS#11 token")
	s.run(blocks[0])
	s.resume = func() {
		agent := proctest.Start(s.t, s.shell("rm -f agent.socket; exec "+blocks[1]))
		agent.Line(s.t) // it listens
		s.run(blocks[2])
		s.stop = agent.Kill
	}
	s.resume()
}

func (s *deviceSite) startTransit() {
	s.need(keyDeviceBin + "/vault")
	address := proctest.Address(s.t)
	s.env = append(s.env, "VAULT_ADDR=http://"+address, "VAULT_TOKEN=dummy", "AWS_EC2_METADATA_DISABLED=true", "DBUS_SESSION_BUS_ADDRESS=disabled:")
	server := proctest.Start(s.t, s.shell("exec vault server -dev -dev-no-store-token -dev-root-token-id=dummy -dev-listen-address="+address))
	unseal, found := "", false
	for !found {
		unseal, found = strings.CutPrefix(server.Line(s.t), "Unseal Key: ")
	}
	s.play("Transit")
	s.page = regexp.MustCompile(`--from ssh-agent:agent.socket --agent-key (\S+)`).
		ReplaceAllString(s.page, "--from $$VAULT_ADDR/v1/transit/keys/$1 --transit-token-file transit.token")
	s.stop = func() { s.run("vault operator seal") } // in dev mode the keys would not survive a kill
	s.resume = func() {
		// The signer must keep using the pinned version, and later references must name it.
		s.run("vault operator unseal " + strings.TrimSpace(unseal) + "; vault write -f transit/keys/log-2/rotate")
		s.page = strings.ReplaceAll(s.page, "keys/log-2 ", "keys/log-2 --transit-version 1 ")
	}
}

// outage stops the device under load, and returns the keys whose writes were acknowledged.
func (s *deviceSite) outage() (acknowledged []string) {
	t := s.t
	server := proctest.Start(t, s.shell("exec graven serve --listen 127.0.0.1:0 --drain 0s -o json"))
	var at struct{ URL, Token string }
	server.Decode(t, &at)
	c := (&serving{token: at.Token}).client()
	var mu sync.Mutex
	var started, succeeded, failed atomic.Int64
	var done atomic.Bool
	var writers sync.WaitGroup
	finish := func() { done.Store(true); writers.Wait() }
	defer finish()
	for range 8 {
		writers.Go(func() {
			for !done.Load() {
				key := fmt.Sprint("load/", started.Add(1))
				answer, err := c.Do(sure(http.NewRequest(http.MethodPut, at.URL+"/values/main/"+key, strings.NewReader("v"))))
				if err != nil {
					t.Error(err)
					return
				}
				if _ = answer.Body.Close(); answer.StatusCode != http.StatusOK {
					failed.Add(1)
					continue
				}
				mu.Lock()
				acknowledged = append(acknowledged, key)
				mu.Unlock()
				succeeded.Add(1)
			}
		})
	}
	await := func(counter *atomic.Int64, more int64, warned bool) {
		want := counter.Load() + more
		server.Await(t, func() error {
			answer := sure(http.Get(at.URL + "/readyz"))
			defer answer.Body.Close()
			if text := sure(io.ReadAll(answer.Body)); counter.Load() < want || bytes.Contains(text, []byte("cannot sign")) != warned {
				return fmt.Errorf("%d of %d writes, and /readyz says %s", counter.Load(), want, text)
			}
			return nil
		})
	}
	await(&succeeded, 40, false)
	s.stop()
	await(&failed, 1, true)
	s.resume()
	await(&succeeded, 40, false)
	finish()
	if err := server.Stop(); err != nil {
		t.Fatal(err)
	}
	return acknowledged
}

// requireNoLogKey reads every file. The only signing keys may be encrypted ML-DSA-44 keys.
func (s *deviceSite) requireNoLogKey() {
	passphrase, wrapped := local.Passphrase(strings.TrimSpace(s.run("cat passphrase"))), map[string]string{}
	plainKey := regexp.MustCompile(`PRIVATE\+KEY\+\S+\+[0-9a-f]{8}\+`)
	err := filepath.WalkDir(s.dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		if plainKey.Match(text) || strings.Contains(name, "/keys/priv/") {
			s.t.Errorf("%s holds a signing key", name)
		} else if bytes.HasPrefix(text, []byte("-----BEGIN AGE")) {
			wrapped[string(text)] = name
		}
		return err
	})
	if err != nil || len(wrapped) == 0 {
		s.t.Fatalf("found %d encrypted keys: %v", len(wrapped), err)
	}
	for file, name := range wrapped {
		if _, err := proof.NewCosigner(string(bytes.TrimSpace(sure(passphrase.OpenKey(name, []byte(file)))))); err != nil {
			s.t.Errorf("%s is not the cosigner's key: %v", name, err)
		}
	}
}
