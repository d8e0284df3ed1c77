package charttest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const (
	repository = "../../.."
	chart      = "../graven"
	namespace  = "ledger"
)

// A release is what the chart renders. Objects that it leaves out are nil.
type release struct {
	servers          *apps.StatefulSet
	client, headless *core.Service
	budget           *policy.PodDisruptionBudget
	backup           *batch.CronJob
	creation         *batch.Job
	maintenance      *batch.Job
	claims           []*core.PersistentVolumeClaim
	notes            string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// helm runs a subcommand that needs no Kubernetes cluster. Each of values is a YAML document.
func helm(t *testing.T, values []string, args ...string) (string, error) {
	t.Helper()
	dir, err := os.MkdirTemp("", "graven-helm-") // t.TempDir may have commas, at which --values splits
	must(t, err)
	defer os.RemoveAll(dir)
	for i, text := range values {
		name := filepath.Join(dir, fmt.Sprint(i, ".yaml"))
		must(t, os.WriteFile(name, []byte(text), 0o600))
		args = append(args, "--values", name)
	}
	cmd := exec.CommandContext(t.Context(), "helm", append(args, "--namespace", namespace)...)
	cmd.Env = []string{"HOME=" + dir}
	var errOut strings.Builder
	cmd.Stderr = &errOut
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("helm %s: %w\n%s%s", args[0], err, out, &errOut)
	}
	return string(out), nil
}

// render renders the release "graven". Like the API server's strict validation, it refuses unknown,
// repeated and wrongly typed fields.
func render(t *testing.T, values ...string) *release {
	t.Helper()
	return renderAs(t, false, values...)
}

// renderAs is render for the first install, or for an upgrade.
func renderAs(t *testing.T, upgrade bool, values ...string) *release {
	t.Helper()
	// helm template leaves out the notes, so a copy of the chart has them in a ConfigMap.
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(chart)))
	const notes = `{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: {{ include "graven/templates/NOTES.txt" . | toJson }} }}`
	must(t, os.WriteFile(filepath.Join(dir, "templates", "notes.yaml"), []byte(notes), 0o600))
	out, err := helm(t, values, "template", "graven", dir, fmt.Sprint("--is-upgrade=", upgrade))
	must(t, err)

	r := &release{}
	for document := range strings.SplitSeq(strings.TrimPrefix(out, "---\n"), "\n---\n") {
		var head meta.PartialObjectMetadata
		must(t, yaml.Unmarshal([]byte(document), &head))
		if problems := validation.IsDNS1035Label(head.Name); len(problems) > 0 {
			t.Errorf("%s %q: %v", head.Kind, head.Name, problems)
		}
		switch head.APIVersion + " " + head.Kind {
		case "apps/v1 StatefulSet":
			r.servers = decode[apps.StatefulSet](t, document)
		case "policy/v1 PodDisruptionBudget":
			r.budget = decode[policy.PodDisruptionBudget](t, document)
		case "batch/v1 CronJob":
			r.backup = decode[batch.CronJob](t, document)
		case "batch/v1 Job":
			if job := decode[batch.Job](t, document); strings.HasSuffix(job.Name, "-init") {
				r.creation = job
			} else {
				r.maintenance = job
			}
		case "v1 PersistentVolumeClaim":
			r.claims = append(r.claims, decode[core.PersistentVolumeClaim](t, document))
		case "v1 ConfigMap":
			r.notes = decode[core.ConfigMap](t, document).Data["text"]
		case "v1 Service":
			if s := decode[core.Service](t, document); s.Spec.ClusterIP == core.ClusterIPNone {
				r.headless = s
			} else {
				r.client = s
			}
		default:
			t.Fatalf("unexpected manifest:\n%s", document)
		}
	}
	return r
}

func decode[T any](t *testing.T, document string) *T {
	t.Helper()
	text, err := yaml.YAMLToJSONStrict([]byte(document))
	must(t, err)
	object := new(T)
	if problems, err := strictjson.UnmarshalStrict(text, object); err != nil || len(problems) > 0 {
		t.Fatalf("%v %v in:\n%s", err, problems, document)
	}
	return object
}
