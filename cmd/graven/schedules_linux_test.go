package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestServeDisposesOnSchedule(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	settings := filepath.Join(store, "graven.toml")
	mustRun(t, store, "init")
	cli.Must(os.WriteFile(settings, []byte(`dispose-every = "1s"`), 0o600))
	mustRun(t, store, "retention", "set", "brief", "--keep", "1s", "--encrypt")
	mustRun(t, store, "sql", "CREATE TABLE visits (id int PRIMARY KEY, page text) WITH (class = 'brief'); INSERT INTO visits VALUES (1, 'a')")
	mustRun(t, store, "put", "value", settings, "--class", "brief")
	server, _ := startServer(t, store, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	server.Await(t, func() error {
		if log := server.Logged(); !strings.Contains(log, "disposed of blocks") {
			return fmt.Errorf("nothing was disposed of: %s", log)
		}
		return nil
	})
	if err := server.Stop(); err != nil {
		t.Error(err)
	}
	mustRun(t, store, "sql", "INSERT INTO visits VALUES (1, 'the primary key is free again')")
	mustRun(t, store, "check")
}

func TestTenantsShredOnSchedule(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := startTenants(t, []string{"a"}, nil, "--shred-every", "1s")
	m.await(t, "/t/a/readyz", 200)
	token := filepath.Join(t.TempDir(), "token")
	cli.Must(os.WriteFile(token, []byte(tenantsToken), 0o600))
	remote := []string{"--server", m.URL + "/t/a", "--token-file", token, "--vkey", m.vkeys["a"]}
	mustRun(t, "", append(remote, "retention", "set", "brief", "--keep", "1s", "--encrypt")...)
	mustRun(t, "", append(remote, "put", "value", token, "--class", "brief")...)
	m.awaitLog(t, "shredded expired data keys")
}
