package data

import (
	"context"
	"errors"
	"testing"

	"connectrpc.com/connect"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
)

// refusingLedger refuses every commit with an error.
type refusingLedger struct {
	*target.Remote
	err error
}

func (r refusingLedger) Commit(context.Context, target.Transaction) (*graven.Receipt, error) {
	return nil, r.err
}

// TestImportKnowsRefusalsOfOldServers uses the texts of 0.1.0.
func TestImportKnowsRefusalsOfOldServers(t *testing.T) {
	for text, want := range map[string]struct{ oneKey, writeOnce bool }{
		`op 0: denied: key "t/a" was written by record 4: by the policy, what begins with "t/" is written once`: {true, true},
		`ops[0]: denied: "robot" may do this in vault "main" only to keys that begin with "t/"`:                 {true, false},
		`denied: "robot" has the roles ["read"] in vault "main", and this wants append or admin`:                {false, false},
	} {
		a := &cli.App{}
		refusal := target.Answered(connect.NewError(connect.CodePermissionDenied, errors.New(text)))
		v := treeVault{a: a, v: refusingLedger{&target.Remote{App: a}, refusal}, ctx: t.Context()}
		_, oneKey := errors.AsType[*filetree.RefusedError](v.Commit(t.Context(), nil))
		if writeOnce := v.WriteOnce([]byte("t/a")); oneKey != want.oneKey || writeOnce != want.writeOnce {
			t.Errorf("%s: about one key %v, write-once %v", text, oneKey, writeOnce)
		}
	}
}
