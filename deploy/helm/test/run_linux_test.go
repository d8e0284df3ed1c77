package charttest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

const execInPod = "kubectl -n " + namespace + " exec graven-0 -c graven -- /graven"

// A client uses the vault main from inside a pod, through the client Service.
type client struct {
	*site
	logKey string
}

// newClient runs the commands that the notes give for pod 0. The first one prints the verifier key.
func (s *site) newClient() client {
	s.t.Helper()
	var first string
	for i, command := range s.noted(execInPod) {
		if out := s.pods[0].run("", command...); i == 0 {
			first = out
		}
	}
	for word := range strings.FieldsSeq(first) {
		if strings.Count(word, "+") >= 2 {
			return client{s, word}
		}
	}
	s.t.Fatalf("no verifier key in %q", first)
	return client{}
}

func (s *site) url() string {
	return fmt.Sprintf("https://%s.%s.svc:%d", s.release.client.Name, namespace, s.release.client.Spec.Ports[0].Port)
}

func (c client) ask(input string, args ...string) string {
	c.t.Helper()
	return c.pods[0].run(input, append([]string{"--server", c.url(), "--vkey", c.logKey}, args...)...)
}

func (c client) put(key string, flags ...string) {
	c.t.Helper()
	c.ask("value of "+key, append([]string{"put", key}, flags...)...)
}

func (c client) expect(keys ...string) {
	c.t.Helper()
	for _, key := range keys {
		if got := c.ask("", "get", key); got != "value of "+key {
			c.t.Errorf("%s is %q", key, got)
		}
	}
}

// createTickets follows the notes of a cluster.
func (s *site) createTickets() {
	s.t.Helper()
	s.local(append([]string{"cluster", "new"}, s.noted("graven cluster new")[0]...)...)
	for _, words := range s.noted("kubectl -n " + namespace + " create secret generic") {
		s.createSecret(words[0], strings.TrimPrefix(words[1], "--from-file="))
	}
}

func (s *site) startAll() {
	s.t.Helper()
	for i := range int(*s.release.servers.Spec.Replicas) {
		s.start(i)
	}
	for i := range int(*s.release.servers.Spec.Replicas) {
		s.pods[i].awaitReady()
	}
}

func (s *site) loseVolume(ordinal int) {
	must(s.t, os.RemoveAll(s.claimDir(fmt.Sprint("store-graven-", ordinal))))
}

func (s *site) backUp() { s.runJob(s.release.backup.Spec.JobTemplate.Spec.Template) }

// maintain runs the maintenance Job.
func (s *site) maintain(values ...string) {
	s.t.Helper()
	s.install(values...)
	if *s.release.servers.Spec.Replicas != 0 || !*s.release.backup.Spec.Suspend {
		s.t.Fatal("the servers or the backup would run during maintenance")
	}
	s.runJob(s.release.maintenance.Spec.Template)
}

// documentedRestore returns the values that the manual gives for a restore.
func documentedRestore(t *testing.T) string {
	page, err := os.ReadFile(repository + "/docs/operate/kubernetes.md")
	must(t, err)
	_, rest, found := strings.Cut(string(page), "```yaml\n# restore.yaml\n")
	if !found {
		t.Fatal("docs/operate/kubernetes.md has no restore.yaml")
	}
	values, _, _ := strings.Cut(rest, "```")
	return values
}

func TestOneNode(t *testing.T) {
	s := newSite(t)
	s.install("sql: {enabled: true}")
	s.startAll()
	c := s.newClient()
	c.put("first")
	s.backUp()
	s.pods[0].stop()

	s.startAll()
	key := filepath.Join(s.claimDir("store-graven-0"), "data/vaults/main/meta/keys/priv/log.skey")
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o660 {
		t.Fatalf("expected fsGroup to give the signing key the mode 0660: %v, %v", info, err)
	}
	c.put("second")
	s.backUp()
	s.pods[0].stop()

	untrusting := *s.pods[0].container
	untrusting.spec.Env = append(slices.Clip(untrusting.spec.Env), core.EnvVar{Name: "GRAVEN_TRUSTED_GROUP"})
	if _, err := untrusting.try("value", "put", "third"); err == nil || !strings.Contains(err.Error(), "set GRAVEN_TRUSTED_GROUP") {
		t.Errorf("without a trusted group, expected a refusal with advice, got: %v", err)
	}

	s.loseVolume(0)
	s.start(0).expectFailure("graven init")
	s.maintain("maintenance: {commands: [[restore, /backup/ledger, --ledger-only]]}")
	s.install()
	s.startAll()
	c.expect("first", "second")
}

// TestRestoreWithKeysAndGrow loses the only volume of a vault with encrypted values, and ends with
// that vault on three nodes.
func TestRestoreWithKeysAndGrow(t *testing.T) {
	s := newSite(t)
	s.secrets["keys"] = map[string][]byte{"passphrase": []byte("correct horse\n"), "master-key": []byte(strings.Repeat("ab", 32))}
	const values = "{secrets: {passphrase: keys, masterKey: keys}}"
	s.install(values)
	s.startAll()
	c := s.newClient()
	c.ask("", "retention", "set", "people", "--encrypt")
	c.put("name", "--class", "people")
	s.backUp()
	s.pods[0].stop()
	s.backUp() // onto a backup that fsGroup has changed, and now with every write

	s.loseVolume(0)
	s.maintain(values, documentedRestore(t))
	s.install(values, "replicas: 3")
	s.createTickets()
	s.startAll()
	c.put("another name", "--class", "people")
	c.expect("name", "another name")
}

func TestThreeNodes(t *testing.T) {
	s := newSite(t)
	s.install("{replicas: 3, backup: {ledgerOnly: true}}")
	s.createTickets()
	s.startAll()
	for _, p := range s.pods {
		seen, err := os.ReadFile(filepath.Join(p.root, "etc/graven/ticket/node.key"))
		if err != nil || string(seen) != string(s.secrets[p.pod+"-ticket"]["node.key"]) {
			t.Errorf("%s does not have its own key: %v", p.pod, err)
		}
		for _, m := range p.spec.VolumeMounts {
			if m.Name == "tickets" && m.SubPathExpr == "" {
				t.Errorf("%s sees the tickets of other nodes", p.pod)
			}
		}
	}
	c := s.newClient()
	c.ask("", "retention", "set", "people", "--encrypt")
	c.put("name", "--class", "people")

	for i := 2; i >= 0; i-- { // a rolling update
		s.pods[i].stop()
		c.put(fmt.Sprint("without ", i))
		s.start(i).awaitReady()
	}
	s.backUp()

	// A node that has lost its volume is replaced under the same name.
	s.pods[0].stop()
	s.loseVolume(0)
	s.start(0).expectFailure("graven cluster remove")
	must(t, os.WriteFile(filepath.Join(s.dir, "token"), s.secrets["graven-token"]["token"], 0o600))
	must(t, os.WriteFile(filepath.Join(s.dir, "ca.crt"), s.secrets["graven-tls"]["ca.crt"], 0o600))
	cluster := []string{"--server", s.url(), "--token-file", "token", "--server-ca", "ca.crt", "cluster"}
	address := fmt.Sprint("graven-0.graven-headless.ledger.svc.cluster.local:", s.release.headless.Spec.Ports[1].Port)
	s.local(append(cluster, "remove", "graven-0", "--authority", "tickets/authority")...)
	s.local(append(cluster, "add", "graven-0", "--authority", "tickets/authority", "--address", address, "--out", "new-ticket")...)
	s.createSecret("graven-0-ticket", "new-ticket")
	s.loseVolume(0) // the refused start has left the old identity there
	s.start(0).awaitReady()
	c.expect("name", "without 0", "without 1", "without 2")

	// A node without a majority must leave the Service, but must not be restarted.
	s.pods[2].stop()
	s.pods[1].stop()
	last := s.pods[0]
	last.await(last.spec.ReadinessProbe, false)
	last.await(last.spec.LivenessProbe, true)
	must(t, last.process.Kill())
	<-last.ended

	for i := range 3 {
		s.loseVolume(i)
	}
	s.maintain("maintenance: {createClaim: true, commands: [[restore, /backup/ledger, --ledger-only], [check]]}")
	s.install()
	s.startAll()
	c.expect("without 1", "without 2")
}
