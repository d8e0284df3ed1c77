package charttest

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// everyOption sets the values that add to the manifests.
const everyOption = `
fullnameOverride: a234567890123456789012345678901234567890
image: {digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}
imagePullSecrets: [{name: pull}]
secrets: {token: "1", tls: "true", tlsCAKey: tls.crt, passphrase: p, masterKey: m, recoveryKey: r}
serviceAccountName: ledger
sql: {enabled: true}
debug: {enabled: true}
url: https://ledger.example.com
service: {type: LoadBalancer, annotations: {a: b}}
store: {storageClass: fast}
backup: {verify: true, storageClass: slow, deadlineSeconds: 2000000}
antiAffinity: preferred
podSecurityContext: {fsGroup: 1000650000}
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {nodeAffinity: {}}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]
priorityClassName: high
podAnnotations: {a: b}
podLabels: {team: audit}
extraArgs: [--rate=100]
extraEnv: [{name: GOMEMLIMIT, value: 1GiB}]
extraVolumes: [{name: extra, emptyDir: {}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
sidecars: [{name: scraper, image: scraper, securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}}]
`

func TestManifests(t *testing.T) {
	for name, values := range map[string][]string{
		"one":             nil,
		"three":           {"replicas: 3"},
		"one, all set":    {everyOption, "store: {origin: example.com/main}"},
		"five, all set":   {everyOption, "{replicas: 5, podDisruptionBudget: {maxUnavailable: 2}}"},
		"maintenance":     {everyOption, "{replicas: 3, maintenance: {pod: 2, createClaim: true, commands: [[check], [status], [key]]}}"},
		"public CA":       {"{secrets: {tlsCAKey: ''}, backup: {existingClaim: b, tokenSecret: auditor, ledgerOnly: true}}"},
		"only the server": {"{backup: {enabled: false}, podDisruptionBudget: {enabled: false}, store: {create: false}}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := helm(t, values, "lint", "--strict", chart)
			must(t, err)
			r := render(t, values...)
			selectors := []map[string]string{r.servers.Spec.Selector.MatchLabels, r.client.Spec.Selector, r.headless.Spec.Selector}
			if r.budget != nil {
				selectors = append(selectors, r.budget.Spec.Selector.MatchLabels)
			}
			pods := []core.PodTemplateSpec{r.servers.Spec.Template}
			if r.backup != nil {
				pods = append(pods, r.backup.Spec.JobTemplate.Spec.Template)
			}
			if r.creation != nil {
				pods = append(pods, r.creation.Spec.Template)
			}
			if r.maintenance != nil {
				pods = append(pods, r.maintenance.Spec.Template)
			}
			for i, pod := range pods {
				isServer := i == 0
				for _, selector := range selectors {
					if labels.SelectorFromSet(selector).Matches(labels.Set(pod.Labels)) != isServer {
						t.Errorf("the selector %v must match the servers and no other pod; this one has %v", selector, pod.Labels)
					}
				}
				if isServer {
					pod.Spec.Volumes = append(pod.Spec.Volumes, core.Volume{Name: r.servers.Spec.VolumeClaimTemplates[0].Name})
				}
				checkPod(t, pod.Spec)
			}
			ports := r.servers.Spec.Template.Spec.Containers[0].Ports
			for _, port := range slices.Concat(r.client.Spec.Ports, r.headless.Spec.Ports) {
				if !slices.Contains(ports, core.ContainerPort{Name: port.TargetPort.StrVal, ContainerPort: port.Port}) {
					t.Errorf("no container has the Service's port %v", port)
				}
			}
		})
	}
}

func checkPod(t *testing.T, pod core.PodSpec) {
	t.Helper()
	if *pod.EnableServiceLinks || *pod.AutomountServiceAccountToken || !*pod.SecurityContext.RunAsNonRoot {
		t.Error("a pod gets Service variables or an API token, or may run as root")
	}
	var volumes, mounted []string
	for _, v := range pod.Volumes {
		volumes = append(volumes, v.Name)
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		if s := c.SecurityContext; !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation {
			t.Errorf("container %s is not restricted", c.Name)
		}
		for _, m := range c.VolumeMounts {
			mounted = append(mounted, m.Name)
		}
		for _, e := range c.Env {
			if e.Name == "GRAVEN_TRUSTED_GROUP" && e.Value != strconv.FormatInt(*pod.SecurityContext.FSGroup, 10) {
				t.Errorf("container %s trusts group %s, but fsGroup is %d", c.Name, e.Value, *pod.SecurityContext.FSGroup)
			}
		}
	}
	slices.Sort(volumes)
	slices.Sort(mounted)
	if mounted = slices.Compact(mounted); !slices.Equal(volumes, mounted) {
		t.Errorf("the volumes are %v, but the mounts are %v", volumes, mounted)
	}
}

// TestClusterCanFormAndGrow checks what only Kubernetes itself would act on.
func TestClusterCanFormAndGrow(t *testing.T) {
	t.Parallel()
	one, three := render(t).servers.Spec, render(t, "replicas: 3")
	set := three.servers.Spec
	if set.PodManagementPolicy != apps.ParallelPodManagement || !three.headless.Spec.PublishNotReadyAddresses || set.ServiceName != three.headless.Name {
		t.Error("the founders must start together, and find each other before they are ready")
	}
	if three.client.Spec.PublishNotReadyAddresses {
		t.Error("clients would be sent to pods that are not ready")
	}
	if got := three.budget.Spec.MaxUnavailable.IntValue(); got != 1 {
		t.Errorf("the budget allows %d of three nodes to be down", got)
	}
	apart := set.Template.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if want := (&meta.LabelSelector{MatchLabels: set.Template.Labels}); len(apart) != 1 || !reflect.DeepEqual(apart[0].LabelSelector, want) {
		t.Errorf("the nodes may share a machine: %v", apart)
	}
	one.Replicas, one.Template = set.Replicas, set.Template
	if !reflect.DeepEqual(one, set) {
		t.Error("going from one node to three changes a field that Kubernetes does not let an upgrade change")
	}
}

func TestOnlyTheFirstInstallCreatesAStore(t *testing.T) {
	t.Parallel()
	first := render(t, "serviceAccountName: ledger")
	if pod := first.servers.Spec.Template.Spec; first.creation == nil || len(pod.InitContainers) > 0 || pod.ServiceAccountName != "ledger" {
		t.Errorf("the first install has the Job %v and the pod %v", first.creation, pod)
	}
	for name, r := range map[string]*release{
		"an upgrade": renderAs(t, true), "a cluster": render(t, "replicas: 3"), "a restore": render(t, "maintenance: {commands: [[check]]}"),
	} {
		if r.creation != nil {
			t.Errorf("%s creates a store", name)
		}
	}
}

func TestSettings(t *testing.T) {
	t.Parallel()
	r := render(t, "settings: {archive: 's3://records/a b', console: false, key-backup: /k, queue: 20000000, rate: 0.5, recovery-key: [/a, /b]}")
	want := []string{"--archive=s3://records/a b", "--console=false", "--key-backup=/k", "--queue=20000000", "--rate=0.5", "--recovery-key=/a", "--recovery-key=/b"}
	args := r.servers.Spec.Template.Spec.Containers[0].Args
	if !slices.Equal(args[len(args)-len(want):], want) {
		t.Errorf("the arguments are %q", args)
	}
}

func TestBadValues(t *testing.T) {
	for values, want := range map[string]string{
		"replicas: 2":                             "replicas",
		"settings: {listen: x}":                   "set by the chart",
		"replicaCount: 3":                         "replicaCount",
		"fullnameOverride: 3nodes":                "fullnameOverride",
		"store: {size: 20}":                       "size",
		"url: http://ledger":                      "url",
		"ports: {api: 443}":                       "api",
		"ports: {peer: 7410}":                     "ports.api and ports.peer are both 7410",
		"backup: {schedule: daily}":               "schedule",
		"secrets: {tlsCAKey: tls.key}":            "tlsCAKey",
		"podSecurityContext: {fsGroup: null}":     "fsGroup",
		"maintenance: {commands: [check]}":        "commands",
		"maintenance: {pod: 1}":                   "numbered 0 to 0",
		"settings: {archive: 's3://records'}":     "holds no keys",
		"podLabels: {app.kubernetes.io/name: db}": "podLabels must not set",

		"backup: {tokenSecret: t}":                                "saves no keys",
		"{replicas: 3, store: {origin: o}}":                       "only to a single server",
		"{replicas: 4, podDisruptionBudget: {maxUnavailable: 2}}": "at most 1 are down",
	} {
		t.Run(values, func(t *testing.T) {
			t.Parallel()
			if _, err := helm(t, []string{values}, "template", "graven", chart); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("expected an error with %q, got: %v", want, err)
			}
		})
	}
	if _, err := helm(t, nil, "template", "3nodes", chart); err == nil || !strings.Contains(err.Error(), "set fullnameOverride") {
		t.Errorf("a release name that no node can have: %v", err)
	}
}

func TestChartHasTheVersionOfTheProgram(t *testing.T) {
	source, err := os.ReadFile(repository + "/cmd/graven/version.go")
	must(t, err)
	want := "graven:" + string(regexp.MustCompile(`const release = "(.*)"`).FindSubmatch(source)[1])
	if got := render(t).servers.Spec.Template.Spec.Containers[0].Image; got != want {
		t.Errorf("the default image is %s, expected %s; update Chart.yaml", got, want)
	}
}
