package admin

import (
	"errors"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
)

// TestAdviceForDerivedData: what can be made again is not to be brought back from a copy.
func TestAdviceForDerivedData(t *testing.T) {
	a := &cli.App{}
	derived := errors.Join(base.ErrDamaged, base.ErrDerived)
	if hint := a.Hint(derived); cli.Code(derived) != cli.ExitDamage || hint.Text != "" {
		t.Errorf("code %d, %q", cli.Code(derived), hint)
	}
	for want, findings := range map[string][]base.Finding{
		"repair":  {{File: "tile/0/000"}, {File: "log/log-0000000000000000.jsonl"}},
		"rebuild": {{File: "tile/0/000"}, {File: "blocks/open/main-00000000.blk", Mended: true}},
	} {
		if hint := checkAdvice(&cli.App{}, findings, false); !strings.Contains(hint.Text, "graven "+want) {
			t.Errorf("wanted %s: %q", want, hint)
		}
	}
}

// TestAdviceWithoutRoom: what is said of a transaction is not said of a sync.
func TestAdviceWithoutRoom(t *testing.T) {
	a := &cli.App{}
	for what, err := range map[string]error{
		"sync": adviseSync(base.ErrFull), "repair": repairAdvice(&cli.App{}, base.ErrFull), "restore": restoreAdvice(base.ErrFull),
		"backup": backupAdvice(base.ErrFull, nil),
	} {
		if hint := a.Hint(err); cli.Code(err) != cli.ExitUnavailable || strings.Contains(hint.Text, "transaction") || strings.Contains(hint.Text, "still good") {
			t.Errorf("%s: code %d, %q", what, cli.Code(err), hint)
		}
	}
}
