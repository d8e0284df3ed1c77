package charttest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	core "k8s.io/api/core/v1"
)

// patience limits every wait. It is reached only if something is broken.
const patience = 2 * time.Minute

// A container runs Graven with the user, the environment and the volumes of a rendered container.
type container struct {
	*site
	spec     core.Container
	security *core.PodSecurityContext
	pod, ip  string
	root     string
}

// containers prepares a pod's volumes, and returns its containers in the order in which they run.
func (s *site) containers(pod core.PodSpec, name, ip string) (all []*container) {
	s.t.Helper()
	volumes := map[string]string{}
	for _, v := range pod.Volumes {
		volumes[v.Name] = s.volume(v, int(*pod.SecurityContext.FSGroup))
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		all = append(all, &container{site: s, spec: c, security: pod.SecurityContext, pod: name, ip: ip, root: s.mount(c, name, volumes)})
	}
	return all
}

var absolutePath = regexp.MustCompile(`^([-\w]+=)?/`)

// localize changes the only things that differ from Kubernetes in an argument or a variable: paths
// move into the container's root, and addresses to the loopback network.
func (c *container) localize(word string) string {
	word = absolutePath.ReplaceAllString(word, "${1}"+c.root+"/")
	return c.resolve(strings.Replace(word, "-listen=:", "-listen="+c.ip+":", 1))
}

func (c *container) command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program)
	cmd.Dir = c.root
	for _, arg := range args {
		cmd.Args = append(cmd.Args, c.localize(arg))
	}
	env := append(slices.Clone(imageEnv), "HOME=/", "KUBERNETES_SERVICE_HOST=127.0.0.1")
	for _, e := range c.spec.Env {
		if e.ValueFrom != nil && e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			e.Value = c.pod
		}
		env = append(env, e.Name+"="+e.Value)
	}
	for _, entry := range env {
		cmd.Env = append(cmd.Env, c.localize(entry))
	}
	if os.Geteuid() == 0 {
		user := &syscall.Credential{Uid: uint32(*c.security.RunAsUser), Gid: uint32(*c.security.RunAsGroup), Groups: []uint32{uint32(*c.security.FSGroup)}}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	}
	return cmd
}

// try runs a command in the container, like kubectl exec, and returns its standard output.
func (c *container) try(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	return output(c.command(ctx, args), input)
}

func (c *container) run(input string, args ...string) string {
	c.t.Helper()
	return c.retry(func() (string, error) { return c.try(input, args...) })
}

// retry runs a command that must succeed. Exit code 5 means "try again": a node that was ready a
// moment ago may since have lost its leader, or learned of a vault that it must copy first.
func (s *site) retry(command func() (string, error)) string {
	s.t.Helper()
	for limit := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		out, err := command()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 5 || time.Now().After(limit) {
			must(s.t, err)
			return out
		}
		s.t.Log(err)
	}
}

func output(cmd *exec.Cmd, input string) (string, error) {
	var errOut strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errOut
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("graven %s: %w\n%s%s", strings.Join(cmd.Args[1:], " "), err, out, &errOut)
	}
	return string(out), err
}

// runJob runs the containers of a Job's pod.
func (s *site) runJob(pod core.PodTemplateSpec) {
	s.t.Helper()
	for _, c := range s.containers(pod.Spec, "job", "") {
		c.run("", c.spec.Args...)
	}
}

// A server is a running pod of the StatefulSet.
type server struct {
	*container
	process *os.Process
	logFile string
	ended   chan struct{}
	err     error // set before ended is closed
}

// start starts a pod of the StatefulSet, and does not wait until it is ready.
func (s *site) start(ordinal int) *server {
	s.t.Helper()
	set := s.release.servers
	name, pod := fmt.Sprint(set.Name, "-", ordinal), set.Spec.Template.Spec.DeepCopy()
	for _, template := range set.Spec.VolumeClaimTemplates {
		claim := &core.PersistentVolumeClaimVolumeSource{ClaimName: template.Name + "-" + name}
		s.provision(claim.ClaimName)
		pod.Volumes = append(pod.Volumes, core.Volume{Name: template.Name, VolumeSource: core.VolumeSource{PersistentVolumeClaim: claim}})
	}
	all := s.containers(*pod, name, podIP(ordinal))
	for _, c := range all[:len(pod.InitContainers)] {
		c.run("", c.spec.Args...)
	}
	p := &server{container: all[len(pod.InitContainers)], logFile: filepath.Join(s.newDir(), "log"), ended: make(chan struct{})}
	log, err := os.Create(p.logFile)
	must(s.t, err)
	defer log.Close()
	cmd := p.command(s.t.Context(), p.spec.Args)
	cmd.Stdout, cmd.Stderr = log, log
	must(s.t, cmd.Start())
	p.process = cmd.Process
	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	s.t.Cleanup(func() {
		<-p.ended
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", name, p.log())
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods[ordinal] = p
	return p
}

func (p *server) log() string {
	text, _ := os.ReadFile(p.logFile) // the test created it
	return string(text)
}

// address returns the address of a named port.
func (p *server) address(port string) string {
	i := slices.IndexFunc(p.spec.Ports, func(c core.ContainerPort) bool { return c.Name == port })
	return fmt.Sprint(p.ip, ":", p.spec.Ports[i].ContainerPort)
}

// passes runs a probe. Like the kubelet, it has no token and does not verify the certificate.
func (p *server) passes(probe *core.Probe) bool {
	get := probe.HTTPGet
	client := http.Client{
		Timeout:   time.Duration(probe.TimeoutSeconds) * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
	}
	answer, err := client.Get(strings.ToLower(string(get.Scheme)) + "://" + p.address(get.Port.StrVal) + get.Path)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// await waits until a probe gives the expected result.
func (p *server) await(probe *core.Probe, expected bool) {
	p.t.Helper()
	for limit := time.After(patience); p.passes(probe) != expected; {
		select {
		case <-p.ended:
			p.t.Fatalf("%s has ended: %v", p.pod, p.err)
		case <-limit:
			p.t.Fatalf("%s: the probe of %s did not become %v", p.pod, probe.HTTPGet.Path, expected)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (p *server) awaitReady() *server {
	p.t.Helper()
	for _, probe := range []*core.Probe{p.spec.StartupProbe, p.spec.LivenessProbe, p.spec.ReadinessProbe} {
		p.await(probe, true)
	}
	return p
}

// awaitExit waits for the pod's grace period, and returns how the process has ended.
func (p *server) awaitExit() error {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(time.Duration(*p.release.servers.Spec.Template.Spec.TerminationGracePeriodSeconds) * time.Second):
		p.t.Fatalf("%s is still running after its grace period", p.pod)
	}
	return p.err
}

// stop deletes the pod.
func (p *server) stop() {
	p.t.Helper()
	must(p.t, p.process.Signal(syscall.SIGTERM))
	must(p.t, p.awaitExit())
	if strings.Contains(p.log(), "chmod 600") {
		p.t.Errorf("%s refused a key file", p.pod)
	}
}

// expectFailure waits until the server refuses to start with a message.
func (p *server) expectFailure(message string) {
	p.t.Helper()
	if err := p.awaitExit(); err == nil || !strings.Contains(p.log(), message) {
		p.t.Fatalf("expected %s to fail with %q, got: %v", p.pod, message, err)
	}
}
