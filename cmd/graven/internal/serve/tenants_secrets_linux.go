package serve

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/tenants"
)

// commandSettings stay in the supervisor, because a command's arguments may be credentials.
var commandSettings = []string{"passphrase-command", "master-key-command"}

// partVariables are the variables that Graven, Go or the system's loader reads in a started process.
const partVariables = "GRAVEN_TRUSTED_GROUP PATH PWD HOME TMPDIR TERM NO_COLOR TZ ZONEINFO KUBERNETES_SERVICE_HOST " +
	"HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy SSL_CERT_FILE SSL_CERT_DIR LD_LIBRARY_PATH " +
	"GOGC GOMAXPROCS GOMEMLIMIT GODEBUG GOTRACEBACK GORACE GOCOVERDIR"

// partEnv returns the environment of the processes that the supervisor starts. It keeps only known variables, because the
// credentials of a key service or a credential_process can have any name.
func partEnv(all []string) []string {
	known, kept := strings.Fields(partVariables), []string{} // nil would mean all
	for _, entry := range all {
		name, _, _ := strings.Cut(entry, "=")
		if slices.Contains(known, name) {
			kept = append(kept, entry)
		}
	}
	return kept
}

// partArgs returns a command line without the secret commands.
func partArgs(all []string) (kept []string) {
	for i := 0; i < len(all); i++ {
		flag, _, hasValue := strings.Cut(all[i], "=")
		if name, isFlag := strings.CutPrefix(flag, "--"); !isFlag || !slices.Contains(commandSettings, name) {
			kept = append(kept, all[i])
		} else if !hasValue {
			i++
		}
	}
	return kept
}

// tenantSecrets runs the secret commands in the supervisor.
type tenantSecrets struct {
	app    *cli.App
	owners sync.Map // the first tenant of each secret, by its hash
}

func (s *tenantSecrets) fetch(ctx context.Context, tenant string) (map[tenants.Setting][]byte, error) {
	secrets := map[tenants.Setting][]byte{}
	for setting, source := range map[tenants.Setting]cli.SecretSource{tenants.Passphrase: s.app.Conf.Passphrase(), tenants.MasterKey: s.app.Conf.MasterKey()} {
		if source.Command == "" {
			continue
		}
		secret, err := source.Command.Run(ctx, "GRAVEN_TENANT="+tenant)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", source, err)
		}
		if len(secret) == 0 { // a worker without its secret would leave new keys unprotected
			return nil, fmt.Errorf("%v: the program printed nothing for GRAVEN_TENANT=%s", source, tenant)
		}
		if first, _ := s.owners.LoadOrStore(sha256.Sum256(secret), tenant); first != tenant {
			s.app.Talk("warning: %v printed the same secret for the tenants %s and %s; let it choose one by GRAVEN_TENANT", source, first, tenant)
		}
		secrets[setting] = secret
	}
	return secrets, nil
}
