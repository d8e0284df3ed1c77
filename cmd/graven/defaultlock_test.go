package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server/s3/object"
)

func TestSignedWritesThatGetNoDefaultLockAreRefused(t *testing.T) {
	t.Parallel()
	v := newSigningVault(t)
	v.must("policy set --others allow")
	store, err := local.Open(t.Context(), v.dir, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	opened, err := store.Vault(t.Context(), "main")
	if err == nil {
		tx := &vault.Tx{}
		object.SetDefault(tx, object.Default{Mode: retention.Compliance, Days: 1})
		_, err = opened.Commit(t.Context(), tx)
	}
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	v.must("policy set --others refuse")
	v.vars["TREE"] = filepath.Dir(v.vars["FILE"])
	for _, way := range []string{"store", "server"} {
		if way == "server" {
			v.serve()
		}
		v.vars["WAY"] = way
		for _, line := range []string{"put $WAY $FILE", "import $TREE --prefix $WAY/"} {
			code, _, stderr := v.try(line + asOfficer)
			if code != cli.ExitDenied || !strings.Contains(stderr, "cannot lock this write") {
				t.Errorf("%s, on the %s: exit code %d, expected a refusal: %s", line, way, code, stderr)
			}
		}
	}
}
