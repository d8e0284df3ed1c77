package interop

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"graven/internal/testkit/deploy"
)

// TestDeployments runs a few of the suites against a cluster and a tenant. make test-deployments runs them all.
func TestDeployments(t *testing.T) {
	t.Parallel()
	suites := []string{"TestPQ", "TestGORM", "TestGoose", "TestMigrate", "TestCancel", "TestDatabaseName", "TestS3LockedVersion"}
	for _, kind := range []deploy.Kind{deploy.Cluster, deploy.Tenant} {
		t.Run(string(kind), func(t *testing.T) {
			if err := deploy.FindNginx(); err != nil && kind == deploy.Cluster {
				oldClients.missing(t, err) // they have the same installer
			}
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), sure(os.Executable()), "-test.v", "-test.run", "^("+strings.Join(suites, "|")+")$", "-transactions", "0")
			cmd.Env = append(os.Environ(), deploy.Variable+"="+string(kind), "GRAVEN_BINARY="+program)
			out, err := cmd.CombinedOutput()
			if passed := regexp.MustCompile(`(?m)^--- PASS`).FindAll(out, -1); err != nil || len(passed) != len(suites) {
				t.Errorf("%d of %d tests passed: %v\n%s", len(passed), len(suites), err, out)
			}
		})
	}
}
